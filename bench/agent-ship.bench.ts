import { readFileSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { startLogstore } from "../test/support/harness.ts";
import { startKafka } from "../test/support/kafka/broker.ts";
import { temporaryFolder } from "../test/support/process.ts";
import type { Benchmark, Row } from "./runner/row.ts";
import { inTurns } from "./runner/turns.ts";
import { bareWork } from "./shipping/bare-work.ts";
import { brokerLog } from "./shipping/broker-log.ts";
import type { LogFile } from "./shipping/log-text.ts";
import { accessLog, warm, writeLog } from "./shipping/log-text.ts";
import type { Cost, Shipper } from "./shipping/measure.ts";
import { measure } from "./shipping/measure.ts";
import { ourAgent } from "./shipping/our-agent.ts";
import { kcat, library, SHIPPERS } from "./shipping/peers.ts";

/** The first quarter is warm-up, so 30 million lines are measured. */
const LINES = 40e6;
/** Real lines vary in length, so that file is sized in bytes. */
const TEXT_BYTES = 1e9;
const QUICK_TEXT_BYTES = 0.5e9;
const QUICK_LINES = 4e6;
/** Limits each peer's run, because the slowest would need minutes for the whole file. */
const PEER_SECONDS = 6;

const WAYS = {
  "gzip and headers (the default)": { compression: "gzip", headers: true },
  "zstd and headers": { compression: "zstd", headers: true },
  "no compression, no headers": { compression: "none", headers: false },
} as const;

type Way = (typeof WAYS)[keyof typeof WAYS];

/** Ships one file to a real broker at full speed. The real text is a broker's log, or the file in `BENCH_TEXT`. */
export const benchmark: Benchmark = async (setting) => {
  const folder = temporaryFolder("ship");
  const kafkaFolder = join(folder, "kafka");
  await using kafka = await startKafka({
    dataDir: kafkaFolder,
    jvm: "full",
    heapMiB: 1024,
    settings: { "log.segment.delete.delay.ms": "1" },
  });
  await using store = await startLogstore();
  const agent = { command: await setting.command("logagent"), endpoint: store.endpoint };
  const race = (way: Way, log: LogFile, others: Readonly<Record<string, Shipper>> = {}) => {
    const turn = (shipper: Shipper, secondsMax: number) => () => {
      warm(log);
      return measure(shipper, { kafka, kafkaFolder, log, secondsMax });
    };
    const peers = Object.entries({ kcat: kcat(way.compression), ...others }).map(([name, peer]) => [
      name,
      turn(peer, setting.isQuick ? 2 : PEER_SECONDS),
    ]);
    return inTurns<string, keyof Cost>(
      { ours: turn(ourAgent(agent, way), Number.POSITIVE_INFINITY), ...Object.fromEntries(peers) },
      setting,
    ) as Promise<Costs>;
  };

  const rows: Row[] = [];
  const log = writeLog(join(folder, "a.log"), accessLog(), { lines: setting.isQuick ? QUICK_LINES : LINES });
  for (const [name, way] of Object.entries(WAYS)) {
    const others =
      way.compression === "none"
        ? { ...SHIPPERS, kafkajs: library("kafkajs"), "@platformatic/kafka": library("@platformatic/kafka") }
        : {};
    const costs = await race(way, log, others);
    rows.push({ ...speed(name, costs, "kcat"), goal: { ratio: 3 }, wall: await wallOf(log, way) });
    rows.push(
      ...Object.keys(others).map((peer) => ({
        ...speed(name, costs, peer),
        ...(peer in SHIPPERS && { goal: { ratio: 5 } }),
      })),
    );
    rows.push({ ...size(`peak memory, ${name}`, costs, "peakMb"), goal: { figure: 120 } });
    for (const peer of Object.keys(others).filter((one) => one in SHIPPERS))
      rows.push(size(`peak memory, ${name}`, costs, "peakMb", peer));
    if (way.headers) rows.push(size(`at the broker, ${name}`, costs, "storedBytesPerLine"));
  }
  const { BENCH_TEXT } = process.env;
  const real = BENCH_TEXT === undefined ? await brokerLog() : readFileSync(BENCH_TEXT);
  const text = writeLog(log.path, real, { bytes: setting.isQuick ? QUICK_TEXT_BYTES : TEXT_BYTES });
  for (const [name, way] of Object.entries(WAYS).filter(([, { headers }]) => headers)) {
    const work = `real text (${BENCH_TEXT === undefined ? "a broker's log" : basename(BENCH_TEXT)}), ${name}`;
    const costs = await race(way, text);
    rows.push(speed(work, costs, "kcat"), size(`at the broker, ${work}`, costs, "storedBytesPerLine"));
  }
  rmSync(log.path);
  return rows;
};

type Costs = Record<string, Cost> & Record<"ours" | "kcat", Cost>;

async function wallOf(log: LogFile, way: Way): Promise<NonNullable<Row["wall"]>> {
  return { name: "read, codec, CRC and socket alone", figure: await bareWork(log, way) };
}

function speed(work: string, costs: Costs, peer: string): Row {
  return {
    work,
    unit: "M lines a CPU second",
    better: "more",
    ours: costs.ours.millionsPerCpuSecond,
    peer: { name: peer, figure: costs[peer]?.millionsPerCpuSecond ?? Number.NaN },
  };
}

function size(work: string, costs: Costs, figure: "peakMb" | "storedBytesPerLine", peer = "kcat"): Row {
  return {
    work,
    unit: figure === "peakMb" ? "MB" : "bytes a line",
    better: "less",
    ours: costs.ours[figure],
    peer: { name: peer, figure: costs[peer]?.[figure] ?? Number.NaN },
  };
}
