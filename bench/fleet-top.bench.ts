import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { parseCollectConfig } from "../conf/collect/parse-config.ts";
import { watermarkKey } from "../conf/fleet/keys.ts";
import { encodeTopResponse, noVolume, readTopQuery, type Volume } from "../conf/fleet/top-query.ts";
import { earliestOf, readStoredWatermarks, readWatermarkQuery } from "../conf/fleet/watermark.ts";
import type { TopReport } from "../ctl/fleet/top/top-report.ts";
import { windowOf } from "../logagent/control/queries/measure-volume.ts";
import { run } from "../test/support/process.ts";
import { endpointOf, entriesOf } from "./fleet/agent-processes.ts";
import { startWatermarks } from "./fleet/simulated-watermarks.ts";
import { scaleOf, startLeanAgents } from "./fleet/status-load.ts";
import type { BenchContext, Benchmark } from "./runner/benchmark.ts";
import { interleave, median } from "./runner/interleave.ts";
import { type Cluster, ourStore } from "./store/cluster.ts";
import { fewAtATime } from "./store/fleet-load.ts";
import type { SimulatedAgent } from "./store/simulated-agent.ts";

const RUNS = 5;
const REST_MS = 3_000;
const FILES_PER_HOST = 20;
const FLUSH_INTERVAL_MS = 1_000;
/** On a busy machine, a request can outlast the default timeout. That should be a slow run, not a failed benchmark. */
const FLAGS = ["--command-timeout", "60s", "-w", "json"];
const FLOOD = "/var/log/shop/flood.log";

interface Cost {
  readonly ms: number;
  readonly storeCpuMs: number;
  readonly historyMb: number;
}

/** Measures `logctl top` and `logctl watermark` in turn, from start to exit. The agents, the store and `logctl` share the CPU. */
export const benchmark: Benchmark = async (context) => {
  const store = await ourStore(context, { members: 1 }, (cluster) => runCommands(cluster, context));
  const { ours } = await interleave({ ours: store }, context);
  const agents = `${scaleOf(context).size.toLocaleString("en-US")} agents with ${FILES_PER_HOST} busy files each`;
  const time = { unit: "ms", better: "less" } as const;
  const size = { unit: "MB", better: "less" } as const;
  const top = (value: number) => ({ name: "`logctl top`", value });
  return [
    { work: `${agents}: \`logctl top\``, ...time, ours: ours.topMs, goal: { value: 5_000 } },
    { work: "slowest of these runs", ...time, ours: ours.topSlowestMs },
    { work: "store CPU for one run", ...time, ours: ours.topCpuMs },
    { work: "history that one run adds", ...size, ours: ours.topMb },
    { work: "the same agents: `logctl watermark`", ...time, ours: ours.watermarkMs, peer: top(ours.topMs) },
    { work: "slowest of these runs", ...time, ours: ours.watermarkSlowestMs, peer: top(ours.topSlowestMs) },
    {
      work: "store CPU until the command exits",
      ...time,
      ours: ours.watermarkCpuMs,
      peer: top(ours.topCpuMs),
    },
    {
      work: "history that one run adds, with the stored watermarks",
      ...size,
      ours: ours.watermarkMb,
      peer: top(ours.topMb),
    },
  ];
};

async function runCommands(cluster: Cluster, context: BenchContext) {
  const { size } = scaleOf(context);
  using stack = new DisposableStack();
  const fleet = await startFleet(cluster, { size, stack });
  const [node, ...logctl] = await context.command("logctl");
  const member = await cluster.leader();
  const measure = async (command: string) => {
    const sizeBefore = (await member.status()).dbSizeInUse;
    const [startMs, cpuSeconds] = [performance.now(), cluster.cpuSeconds];
    const args = [...logctl, "--endpoints", endpointOf(cluster), command, ...FLAGS];
    const { code, stdout, stderr } = await run(node, args, { timeoutMs: 120_000 });
    const ms = performance.now() - startMs;
    const storeCpuMs = (cluster.cpuSeconds - cpuSeconds) * 1000;
    console.error(`  logctl ${command}: ${Math.round(ms)} ms`);
    assert.equal(code, 0, stderr + stdout.slice(0, 2_000));
    await fleet.settled();
    const historyMb = ((await member.status()).dbSizeInUse - sizeBefore) / 1e6;
    return { ms, storeCpuMs, historyMb, report: JSON.parse(stdout) };
  };

  const tops: Cost[] = [];
  const watermarks: Cost[] = [];
  await fleet.settled();
  while (tops.length < RUNS) {
    const top = await measure("top");
    const { rows, hosts }: TopReport = top.report;
    assert.deepEqual([rows[0]?.name, hosts.responded], [FLOOD, size]);
    tops.push(top);
    const watermark = await measure("watermark");
    assert.partialDeepStrictEqual(watermark.report, { result: "complete", hostCount: size });
    watermarks.push(watermark);
    if (tops.length === RUNS) await assertStored(fleet.agents, Date.parse(watermark.report.until));
  }
  return {
    topMs: median(tops.map(({ ms }) => ms)),
    topSlowestMs: Math.max(...tops.map(({ ms }) => ms)),
    topCpuMs: median(tops.map(({ storeCpuMs }) => storeCpuMs)),
    topMb: median(tops.map(({ historyMb }) => historyMb)),
    watermarkMs: median(watermarks.map(({ ms }) => ms)),
    watermarkSlowestMs: Math.max(...watermarks.map(({ ms }) => ms)),
    watermarkCpuMs: median(watermarks.map(({ storeCpuMs }) => storeCpuMs)),
    watermarkMb: median(watermarks.map(({ historyMb }) => historyMb)),
  };
}

async function startFleet(
  cluster: Cluster,
  { size, stack }: { readonly size: number; readonly stack: DisposableStack },
) {
  const { agents, status } = await startLeanAgents(cluster, { size, stack });
  const { digest } = JSON.parse(status.toString()).config;
  const { entries } = parseCollectConfig(Buffer.from(JSON.stringify(entriesOf(cluster, "light"))));
  const busy = new Map(
    Array.from({ length: FILES_PER_HOST }, (_, n) => [`/var/log/shop/app-${n}.log`, linesOf(n + 1)]),
  );
  const flooding = new Map([...busy, [FLOOD, linesOf(50_000)]]);
  const [ofBusy, ofFlooding] = [responder(busy), responder(flooding)];
  let storedAtMs = 0;
  await fewAtATime(agents, async (agent) => {
    const respondToTop = agent === agents.at(-1) ? ofFlooding : ofBusy;
    const respondToWatermark = await startWatermarks(agent, { entries, digest, stack });
    agent.respondToQueries(async (value) => {
      const query = value.includes('"watermark"') ? readWatermarkQuery(value) : undefined;
      if (query === undefined) return respondToTop(value);
      const response = await respondToWatermark(query);
      storedAtMs = performance.now() + query.spreadMs;
      return response;
    });
  });
  // The agents store their watermarks after the command has exited, which must not slow down the next run.
  return { agents, settled: () => sleep(Math.max(0, storedAtMs - performance.now()) + REST_MS) };
}

function assertStored(agents: readonly SimulatedAgent[], untilMs: number): Promise<void> {
  return fewAtATime(agents, async (agent) => {
    const key = watermarkKey(agent.keys);
    const [response] = (await agent.txn({ success: [{ kind: "range", key }] })).responses;
    const kv = response?.kind === "range" ? response.kvs[0] : undefined;
    const stored = kv && readStoredWatermarks(kv.value);
    assert.ok((earliestOf(stored?.topics ?? [])?.throughMs ?? 0) >= untilMs, `${key} is outdated`);
  });
}

/** Waits as long as a real agent, whose flush times have a random phase. The response is encoded once, to leave the CPU to the store. */
function responder(sources: ReadonlyMap<string, Volume>): (query: Uint8Array) => Promise<string> {
  let response: string | undefined;
  return async (value) => {
    const query = readTopQuery(value) ?? assert.fail("the query is invalid");
    const nowMs = Math.random() * FLUSH_INTERVAL_MS;
    const { delayMs, windowMs } = windowOf(query, { flushIntervalMs: FLUSH_INTERVAL_MS, nowMs });
    await sleep(delayMs + windowMs);
    response ??= encodeTopResponse(sources, query);
    return response;
  };
}

function linesOf(lines: number): Volume {
  const bytes = lines * 120.25;
  return {
    ...noVolume(),
    writtenBytes: bytes,
    readBytes: bytes,
    readLines: lines,
    shippedBytes: bytes,
    shippedLines: lines,
  };
}
