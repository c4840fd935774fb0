import { readFileSync, rmSync } from "node:fs";
import { basename } from "node:path";
import type { Benchmark, Row } from "./runner/benchmark.ts";
import { brokerLog } from "./shipping/broker-log.ts";
import { floorOf, startContest, versus } from "./shipping/contest.ts";
import { writeLog } from "./shipping/log-text.ts";
import { kcat } from "./shipping/peers.ts";

/** Real lines vary in length, so the file is sized in bytes. */
const BYTES = 2e9;
const QUICK_BYTES = 1e9;

/**
 * Ships real log text with each codec: a broker's log, or the file in `BENCH_TEXT`. Both sides use the same level. kcat
 * cannot add a position to each record, so the equal comparison has no headers. Our default has them, and gets its own rows.
 */
export const benchmark: Benchmark = async (context) => {
  const { BENCH_TEXT } = process.env;
  const text = BENCH_TEXT === undefined ? await brokerLog() : readFileSync(BENCH_TEXT);
  await using contest = await startContest(context);
  const log = writeLog(contest.logPath, text, { bytes: context.isQuick ? QUICK_BYTES : BYTES });
  const rows: Row[] = [];
  for (const compression of ["gzip", "zstd"] as const) {
    const equal = { compression, headers: false };
    const costs = await contest.run(log, {
      ours: { equal, withHeaders: { compression, headers: true } },
      peers: { kcat: kcat(compression) },
    });
    const peer = { name: "kcat", cost: costs.kcat };
    const name = BENCH_TEXT === undefined ? compression : `${basename(BENCH_TEXT)}, ${compression}`;
    const withHeaders = `${name}, only ours with headers`;
    rows.push(
      {
        work: `${name}: throughput`,
        ...versus("millionsPerCpuSecond", costs.equal, peer),
        goal: { ratio: 3 },
        floor: await floorOf(log, equal),
      },
      { work: `${name}: size on the broker`, ...versus("storedBytesPerLine", costs.equal, peer) },
      { work: `${withHeaders}: throughput`, ...versus("millionsPerCpuSecond", costs.withHeaders, peer) },
      {
        work: `${withHeaders}: size on the broker`,
        ...versus("storedBytesPerLine", costs.withHeaders, peer),
      },
      {
        work: `${withHeaders}: peak memory`,
        ...versus("peakMb", costs.withHeaders, peer),
        goal: { value: 120 },
      },
    );
  }
  rmSync(log.path);
  return rows;
};
