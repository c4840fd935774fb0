// Measures the duplicates of an agent that is killed every four seconds, while its log is rotated every second.
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { checkOut } from "../test/support/release.ts";
import { type Command, type Harness, openHarness } from "./footprint/harness.ts";
import { type Load, makeLogs, writeLogs } from "./footprint/logs.ts";
import type { Benchmark } from "./runner/benchmark.ts";
import { interleave } from "./runner/interleave.ts";

const RELEASE_0_2_0 = "733b4158";
const LOAD: Load = { files: 1, linesPerSecond: 5_000, linesPerWrite: 1, rotateSeconds: 1, rotatedFiles: 100 };
const KILL_EVERY_MS = 4_000;

export const benchmark: Benchmark = async (context) => {
  const seconds = context.isQuick ? 5 : 60;
  await using harness = await openHarness(context);
  const released: Command = [process.execPath, join(await checkOut(RELEASE_0_2_0), "logagent/bin.js")];
  const { ours, peer } = await interleave(
    { ours: () => duplicates(harness, seconds), peer: () => duplicates(harness, seconds, released) },
    context,
  );
  return [
    {
      work: "duplicates, with a rotation every second and `kill -9` every four",
      unit: "% of lines",
      better: "less",
      ours: ours.percent,
      peer: { name: "logagent 0.2.0", value: peer.percent },
      goal: { value: 2 },
    },
  ];
};

/** Fails if a line is missing. */
async function duplicates(harness: Harness, seconds: number, command?: Command) {
  await using agent = await harness.startAgent((logs) => makeLogs(logs, 1), command);
  await agent.shipped(1);
  const writing = writeLogs(agent.logs, LOAD, seconds);
  for (let kills = Math.floor((seconds * 1000) / KILL_EVERY_MS); kills > 0; kills -= 1) {
    await sleep(KILL_EVERY_MS);
    await agent.killAndRestart();
  }
  const lines = 1 + (await writing);
  return { percent: (100 * ((await agent.recordsOnceComplete(lines)) - lines)) / lines };
}
