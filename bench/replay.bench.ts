import assert from "node:assert/strict";
import { join } from "node:path";
import { startLogstore } from "../test/support/harness.ts";
import { startKafka, uniqueTopic, withAdmin } from "../test/support/kafka/broker.ts";
import { temporaryFolder } from "../test/support/process.ts";
import { logctl } from "../test/unit/ctl/run-logctl.ts";
import type { Benchmark } from "./runner/benchmark.ts";
import { interleave } from "./runner/interleave.ts";
import { linesIn } from "./runner/topic-lines.ts";
import { measureDelay } from "./shipping/line-delay.ts";
import { accessLog, warm, writeLog } from "./shipping/log-text.ts";
import { AGENT_ID, ourAgent } from "./shipping/our-agent.ts";

/** The replay must outlast the measurement. */
const FULL = { lines: 20e6, seconds: 10 };
const QUICK = { lines: 6e6, seconds: 3 };
/** Before the first line of {@link accessLog}. */
const SINCE = "2023-01-01";

/** Measures how much a replay without `--rate` delays the live lines of the same agent. */
export const benchmark: Benchmark = async (context) => {
  const { lines, seconds } = context.isQuick ? QUICK : FULL;
  await using kafka = await startKafka({ jvm: "full", heapMiB: 1024 });
  await using store = await startLogstore();
  const { endpoint } = store;
  const stored = writeLog(join(temporaryFolder("replay"), "stored.log"), accessLog(), { lines });
  const ctl = async (...args: string[]) => {
    const { code, stdout, stderr } = await logctl([...args, "-w", "json"], { endpoint });
    assert.equal(code, 0, stderr);
    return JSON.parse(String(stdout));
  };

  const turn = (isReplaying: boolean) => async () => {
    const topic = uniqueTopic("replayed");
    await kafka.createTopic(topic, { partitions: 4 });
    warm(stored);
    const entries = [{ path: stored.path, topic, from: "end" }];
    // The flush interval would hide the difference.
    const shipper = ourAgent(
      { command: await context.command("logagent"), endpoint, entries },
      {},
      { flushIntervalMs: 0 },
    );
    const replayed = () => withAdmin(kafka.brokers, (admin) => linesIn(admin, topic));
    let millionsPerSecond = 0;
    const replay = async (): Promise<AsyncDisposable> => {
      const startedMs = performance.now();
      const { id } = await ctl("replay", "--host", AGENT_ID, "--path", stored.path, "--since", SINCE);
      return {
        async [Symbol.asyncDispose]() {
          const sent = await replayed();
          millionsPerSecond = sent / 1e3 / (performance.now() - startedMs);
          assert.ok(
            sent > 0 && sent < stored.lines,
            `The replay must be running, but has sent ${sent} lines`,
          );
          await ctl("replay", "cancel", id);
        },
      };
    };
    const delay = await measureDelay(shipper, { kafka, seconds, ...(isReplaying && { meanwhile: replay }) });
    return { ...delay, millionsPerSecond };
  };
  const { ours, peer } = await interleave({ peer: turn(false), ours: turn(true) }, context);
  const delay = (name: string, metric: "medianMs" | "p99Ms") =>
    ({
      work: `latency of live lines during a replay, ${name}`,
      unit: "ms",
      better: "less",
      ours: ours[metric],
      peer: { name: "without a replay", value: peer[metric] },
    }) as const;
  return [
    delay("median", "medianMs"),
    delay("99th percentile", "p99Ms"),
    {
      work: "added latency, 99th percentile",
      unit: "ms",
      better: "less",
      ours: ours.p99Ms - peer.p99Ms,
      goal: { value: 100 },
    },
    { work: "rate of the replay", unit: "M lines/s", better: "more", ours: ours.millionsPerSecond },
  ];
};
