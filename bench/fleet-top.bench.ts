import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { encodeTopResponse, noVolume, readTopQuery, type Volume } from "../conf/fleet/top-query.ts";
import type { TopReport } from "../ctl/fleet/top/top-report.ts";
import { windowOf } from "../logagent/control/queries/measure-volume.ts";
import { run } from "../test/support/process.ts";
import { endpointOf } from "./fleet/agent-processes.ts";
import { scaleOf, startLeanAgents } from "./fleet/status-load.ts";
import type { BenchContext, Benchmark } from "./runner/benchmark.ts";
import { interleave, median } from "./runner/interleave.ts";
import { type Cluster, ourStore } from "./store/cluster.ts";

const RUNS = 5;
const REST_MS = 3_000;
const FILES_PER_HOST = 20;
const FLUSH_INTERVAL_MS = 1_000;
const FLOOD = "/var/log/shop/flood.log";

/** Measures `logctl top` from its start to its exit. The agents, the store and `logctl` share the CPU. */
export const benchmark: Benchmark = async (context) => {
  const store = await ourStore(context, { members: 1 }, (cluster) => runTop(cluster, context));
  const { ours } = await interleave({ ours: store }, context);
  const agents = `${scaleOf(context).size.toLocaleString("en-US")} agents with ${FILES_PER_HOST} busy files each`;
  const time = { unit: "ms", better: "less" } as const;
  return [
    { work: `${agents}: \`logctl top\``, ...time, ours: ours.medianMs, goal: { value: 5_000 } },
    { work: "slowest of these runs", ...time, ours: ours.slowestMs },
    { work: "store CPU for one run", ...time, ours: ours.storeCpuMs },
    { work: "history that one run adds", unit: "MB", better: "less", ours: ours.historyMb },
  ];
};

async function runTop(cluster: Cluster, context: BenchContext) {
  const { size } = scaleOf(context);
  using stack = new DisposableStack();
  const { agents } = await startLeanAgents(cluster, { size, stack });
  const busy = new Map(
    Array.from({ length: FILES_PER_HOST }, (_, n) => [`/var/log/shop/app-${n}.log`, linesOf(n + 1)]),
  );
  const flooding = new Map([...busy, [FLOOD, linesOf(50_000)]]);
  const [ofBusy, ofFlooding] = [responder(busy), responder(flooding)];
  for (const agent of agents) agent.respondToQueries(agent === agents.at(-1) ? ofFlooding : ofBusy);

  const [node, ...logctl] = await context.command("logctl");
  const member = await cluster.leader();
  const [sizeBefore, timesMs, cpuMs] = [(await member.status()).dbSizeInUse, [] as number[], [] as number[]];
  while (timesMs.length < RUNS) {
    await sleep(REST_MS);
    const [startMs, cpuSeconds] = [performance.now(), cluster.cpuSeconds];
    const args = [...logctl, "--endpoints", endpointOf(cluster), "top", "-w", "json"];
    const { code, stdout, stderr } = await run(node, args, { timeoutMs: 120_000 });
    timesMs.push(performance.now() - startMs);
    cpuMs.push((cluster.cpuSeconds - cpuSeconds) * 1000);
    assert.equal(code, 0, stderr);
    const { rows, hosts }: TopReport = JSON.parse(stdout);
    assert.deepEqual([rows[0]?.name, hosts.responded], [FLOOD, size]);
  }
  await sleep(REST_MS);
  return {
    medianMs: median(timesMs),
    slowestMs: Math.max(...timesMs),
    storeCpuMs: median(cpuMs),
    historyMb: ((await member.status()).dbSizeInUse - sizeBefore) / RUNS / 1e6,
  };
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
