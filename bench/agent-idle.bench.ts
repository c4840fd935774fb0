// Measures lightly loaded agents: one quiet file, 10,000 idle files, and a steady load. They run concurrently, because
// each needs five minutes to cover all its periodic work. BENCH_SECONDS=2400 makes the run longer.
import { POLL_IDLE_AFTER_MS } from "../logagent/inputs/file/registry/poll-schedule.ts";
import { IN_FULL_MS } from "../logagent/inputs/file/task/quiet-files.ts";
import { costOver } from "./footprint/cost.ts";
import { type Harness, openHarness } from "./footprint/harness.ts";
import { type Load, makeLogs } from "./footprint/logs.ts";
import {
  BARE_NAME,
  measureBareIdler,
  measureBareReader,
  measureUnderLoad,
  type Times,
} from "./footprint/under-load.ts";
import type { Benchmark, Row } from "./runner/benchmark.ts";
import { interleave } from "./runner/interleave.ts";
import { usageOf } from "./runner/usage.ts";

const STEADY: Load = { files: 55, linesPerSecond: 3_000, linesPerWrite: 1, rotateSeconds: 300 };
const CPU = "% of a core";

export const benchmark: Benchmark = async (context) => {
  const times: Times = context.isQuick
    ? { warmSeconds: 1, seconds: 2 }
    : {
        warmSeconds: POLL_IDLE_AFTER_MS / 1000,
        seconds: Number(process.env.BENCH_SECONDS ?? IN_FULL_MS / 1000),
      };
  if (!(times.seconds > 0)) throw new Error("Expected BENCH_SECONDS to be a number above 0");
  await using harness = await openHarness(context);
  const { ours } = await interleave(
    { ours: () => round(harness, times, context.isQuick ? 300 : 10_000) },
    context,
  );
  const steady = "3,000 lines/s in 55 rotating files";
  const node = (value: number) => ({ name: "Node, its modules and stat only", value });
  const rows: readonly Omit<Row, "better">[] = [
    {
      work: "startup, until the config is applied",
      unit: "s",
      ours: ours.startSeconds,
      goal: { value: 0.4 },
    },
    {
      work: "idle agent: memory",
      unit: "MB",
      ours: ours.idleMb,
      goal: { value: 80 },
      floor: node(ours.bareIdleMb),
    },
    {
      work: "idle agent: CPU",
      unit: CPU,
      ours: ours.idleCpu,
      goal: { value: 0.2 },
      floor: node(ours.bareIdleCpu),
    },
    { work: "idle agent after a metrics scrape: memory", unit: "MB", ours: ours.scrapedMb },
    {
      work: "10,000 idle files: memory",
      unit: "MB",
      ours: ours.quietMb,
      goal: { value: 150 },
      floor: node(ours.bareQuietMb),
    },
    {
      work: "10,000 idle files: CPU",
      unit: CPU,
      ours: ours.quietCpu,
      goal: { value: 1 },
      floor: node(ours.bareQuietCpu),
    },
    {
      work: `${steady}: CPU`,
      unit: CPU,
      ours: ours.steadyCpu,
      goal: { value: 1 },
      floor: { name: BARE_NAME, value: ours.bareCpu },
    },
    { work: `${steady}: memory`, unit: "MB", ours: ours.steadyMb },
    { work: `${steady}: growth in the last ${times.seconds / 2} s`, unit: "MB", ours: ours.grownMb },
  ];
  return rows.map((row) => ({ ...row, better: "less" }));
};

async function round(harness: Harness, times: Times, quietFiles: number) {
  await using one = await harness.startAgent((logs) => makeLogs(logs, 1));
  await one.shipped(1);
  await using many = await harness.startAgent((logs) => makeLogs(logs, quietFiles));
  await many.shipped(quietFiles);
  const whenWarm = async (pid: number) => {
    await costOver(pid, { seconds: times.warmSeconds });
    return costOver(pid, times);
  };
  const [idle, quiet, steady, bareCpu, bareOne, bareMany] = await Promise.all([
    whenWarm(one.pid),
    whenWarm(many.pid),
    measureUnderLoad(STEADY, harness, times),
    measureBareReader(STEADY, times.seconds),
    measureBareIdler(one.logs, times),
    measureBareIdler(many.logs, times),
  ]);
  await one.scrape();
  return {
    startSeconds: one.startSeconds,
    idleMb: idle.residentMb,
    idleCpu: idle.corePercent,
    scrapedMb: usageOf(one.pid).residentMb,
    quietMb: quiet.residentMb,
    quietCpu: quiet.corePercent,
    steadyMb: steady.residentMb,
    steadyCpu: steady.corePercent,
    grownMb: steady.grownMb,
    bareCpu,
    bareIdleMb: bareOne.residentMb,
    bareIdleCpu: bareOne.corePercent,
    bareQuietMb: bareMany.residentMb,
    bareQuietCpu: bareMany.corePercent,
  };
}
