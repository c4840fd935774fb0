// Measures the duplicates of an agent that is killed at random times. Kills on a fixed period would keep one phase of the
// checkpoint interval and of the rotations, and so measure that phase only.
import { setTimeout as sleep } from "node:timers/promises";
import { type Harness, openHarness } from "./footprint/harness.ts";
import { type Load, makeLogs, writeLogs } from "./footprint/logs.ts";
import type { Benchmark } from "./runner/benchmark.ts";
import { interleave } from "./runner/interleave.ts";

const STEADY: Load = { files: 1, linesPerSecond: 5_000, linesPerWrite: 1 };
const ROTATED: Load = { ...STEADY, rotateSeconds: 1, rotatedFiles: 100 };
/** The time from one kill to the next is uniform in this range, which spans whole checkpoint intervals. */
const KILL_AFTER_MS = { min: 2_000, max: 4_000 } as const;
/** An agent that waits for a CPU starts later and ships less before the next kill, which changes the result. */
const CPU_WAIT_PERCENT_MAX = 10;

export const benchmark: Benchmark = async (context) => {
  const seconds = context.isQuick ? 5 : 60;
  await using harness = await openHarness(context);
  const { steady, rotated } = await interleave(
    {
      steady: () => duplicates(harness, { load: STEADY, seconds }),
      rotated: () => duplicates(harness, { load: ROTATED, seconds }),
    },
    context,
  );
  if (!context.isQuick && Math.max(steady.cpuWaitPercent, rotated.cpuWaitPercent) > CPU_WAIT_PERCENT_MAX)
    throw new Error("The machine is too busy for this benchmark. As root, run it with nice -n -20");
  const share = { unit: "% of lines", better: "less" } as const;
  return [
    { ...share, work: "duplicates, with `kill -9` every 2 to 4 s", ours: steady.percent },
    { work: "the same, per kill", unit: "lines", better: "less", ours: steady.linesPerKill },
    {
      ...share,
      work: "duplicates, with `kill -9` every 2 to 4 s and a rotation every second",
      ours: rotated.percent,
      goal: { value: 2 },
    },
  ];
};

/** Fails if a line is missing. */
async function duplicates(
  harness: Harness,
  { load, seconds }: { readonly load: Load; readonly seconds: number },
) {
  await using agent = await harness.startAgent((logs) => makeLogs(logs, 1));
  await agent.shipped(1);
  const writing = writeLogs(agent.logs, load, seconds);
  const beganAtMs = performance.now();
  const pauseMs = () => KILL_AFTER_MS.min + Math.random() * (KILL_AFTER_MS.max - KILL_AFTER_MS.min);
  let [kills, cpuWaitMs] = [0, 0];
  for (let atMs = pauseMs(); atMs < seconds * 1000; atMs += pauseMs()) {
    await sleep(Math.max(0, beganAtMs + atMs - performance.now()));
    cpuWaitMs += agent.cpuWaitMs();
    await agent.killAndRestart();
    kills += 1;
  }
  const lines = 1 + (await writing);
  const recordsInTime = await agent.records();
  const repeated = (await agent.recordsOnceComplete(lines)) - lines;
  return {
    percent: (100 * repeated) / lines,
    linesPerKill: repeated / kills,
    kills,
    shippedPercent: (100 * (recordsInTime - repeated)) / lines,
    cpuWaitPercent: cpuWaitMs / (10 * seconds),
  };
}
