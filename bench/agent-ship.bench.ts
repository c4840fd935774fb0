import { rmSync } from "node:fs";
import type { Benchmark } from "./runner/benchmark.ts";
import { floorOf, startContest, versus } from "./shipping/contest.ts";
import { accessLog, writeLog } from "./shipping/log-text.ts";
import type { Cost } from "./shipping/measure.ts";
import { kcat, library, SHIPPERS } from "./shipping/peers.ts";

/** The first quarter is warm-up, so 30 million lines are measured. */
const LINES = 40e6;
const QUICK_LINES = 4e6;
/** What every peer can do. */
const PLAIN = { compression: "none", headers: false } as const;

/** Ships one file to a real broker at full speed, without compression and headers. */
export const benchmark: Benchmark = async (context) => {
  await using contest = await startContest(context);
  const log = writeLog(contest.logPath, accessLog(), { lines: context.isQuick ? QUICK_LINES : LINES });
  const libraries = { kafkajs: library("kafkajs"), "@platformatic/kafka": library("@platformatic/kafka") };
  const {
    ours,
    kcat: ofKcat,
    ...rest
  } = await contest.run(log, {
    ours: { ours: PLAIN },
    peers: { kcat: kcat("none"), ...SHIPPERS, ...libraries },
  });
  const floor = await floorOf(log, PLAIN);
  rmSync(log.path);

  const others = Object.entries<Cost>(rest).map(([name, cost]) => ({ name, cost }));
  const baseline = { name: "kcat", cost: ofKcat };
  return [
    { work: "throughput", ...versus("millionsPerCpuSecond", ours, baseline), goal: { ratio: 3 }, floor },
    ...others.map((peer) => ({
      work: "throughput",
      ...versus("millionsPerCpuSecond", ours, peer),
      ...(peer.name in SHIPPERS && { goal: { ratio: 5 } }),
    })),
    { work: "peak memory", ...versus("peakMb", ours, baseline), goal: { value: 120 } },
    ...others
      .filter(({ name }) => name in SHIPPERS)
      .map((peer) => ({ work: "peak memory", ...versus("peakMb", ours, peer) })),
  ];
};
