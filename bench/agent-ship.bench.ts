import { readFileSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { startLogstore } from "../test/support/harness.ts";
import { startKafka } from "../test/support/kafka/broker.ts";
import { temporaryFolder } from "../test/support/process.ts";
import type { Benchmark, Row } from "./runner/benchmark.ts";
import { interleave } from "./runner/interleave.ts";
import { measureBareShipping } from "./shipping/bare-work.ts";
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

const VARIANTS = {
  "gzip and headers (the default)": { compression: "gzip", headers: true },
  "zstd and headers": { compression: "zstd", headers: true },
  "no compression, no headers": { compression: "none", headers: false },
} as const;

type Variant = (typeof VARIANTS)[keyof typeof VARIANTS];

/** Ships one file to a real broker at full speed. The real text is a broker's log, or the file in `BENCH_TEXT`. */
export const benchmark: Benchmark = async (context) => {
  const folder = temporaryFolder("ship");
  const kafkaFolder = join(folder, "kafka");
  await using kafka = await startKafka({
    dataDir: kafkaFolder,
    jvm: "full",
    heapMiB: 1024,
    settings: { "log.segment.delete.delay.ms": "1" },
  });
  await using store = await startLogstore();
  const agent = { command: await context.command("logagent"), endpoint: store.endpoint };
  const compare = (variant: Variant, log: LogFile, others: Readonly<Record<string, Shipper>> = {}) => {
    const turn = (shipper: Shipper, secondsMax: number) => () => {
      warm(log);
      return measure(shipper, { kafka, kafkaFolder, log, secondsMax });
    };
    const peers = Object.entries({ kcat: kcat(variant.compression), ...others }).map(([name, peer]) => [
      name,
      turn(peer, context.isQuick ? 2 : PEER_SECONDS),
    ]);
    return interleave<string, keyof Cost>(
      { ours: turn(ourAgent(agent, variant), Number.POSITIVE_INFINITY), ...Object.fromEntries(peers) },
      context,
    ) as Promise<Costs>;
  };

  const rows: Row[] = [];
  const log = writeLog(join(folder, "a.log"), accessLog(), { lines: context.isQuick ? QUICK_LINES : LINES });
  for (const [name, variant] of Object.entries(VARIANTS)) {
    const others =
      variant.compression === "none"
        ? { ...SHIPPERS, kafkajs: library("kafkajs"), "@platformatic/kafka": library("@platformatic/kafka") }
        : {};
    const costs = await compare(variant, log, others);
    rows.push({ ...speed(name, costs, "kcat"), goal: { ratio: 3 }, floor: await floorOf(log, variant) });
    rows.push(
      ...Object.keys(others).map((peer) => ({
        ...speed(name, costs, peer),
        ...(peer in SHIPPERS && { goal: { ratio: 5 } }),
      })),
    );
    rows.push({ ...size(`peak memory, ${name}`, costs, "peakMb"), goal: { value: 120 } });
    for (const peer of Object.keys(others).filter((one) => one in SHIPPERS))
      rows.push(size(`peak memory, ${name}`, costs, "peakMb", peer));
    if (variant.headers) rows.push(size(`at the broker, ${name}`, costs, "storedBytesPerLine"));
  }
  const { BENCH_TEXT } = process.env;
  const real = BENCH_TEXT === undefined ? await brokerLog() : readFileSync(BENCH_TEXT);
  const text = writeLog(log.path, real, { bytes: context.isQuick ? QUICK_TEXT_BYTES : TEXT_BYTES });
  for (const [name, variant] of Object.entries(VARIANTS).filter(([, { headers }]) => headers)) {
    const work = `real text (${BENCH_TEXT === undefined ? "a broker's log" : basename(BENCH_TEXT)}), ${name}`;
    const costs = await compare(variant, text);
    rows.push(speed(work, costs, "kcat"), size(`at the broker, ${work}`, costs, "storedBytesPerLine"));
  }
  rmSync(log.path);
  return rows;
};

type Costs = Record<string, Cost> & Record<"ours" | "kcat", Cost>;

async function floorOf(log: LogFile, variant: Variant): Promise<NonNullable<Row["floor"]>> {
  return { name: "read, codec, CRC and socket alone", value: await measureBareShipping(log, variant) };
}

function speed(work: string, costs: Costs, peer: string): Row {
  return {
    work,
    unit: "M lines a CPU second",
    better: "more",
    ours: costs.ours.millionsPerCpuSecond,
    peer: { name: peer, value: costs[peer]?.millionsPerCpuSecond ?? Number.NaN },
  };
}

function size(work: string, costs: Costs, metric: "peakMb" | "storedBytesPerLine", peer = "kcat"): Row {
  return {
    work,
    unit: metric === "peakMb" ? "MB" : "bytes a line",
    better: "less",
    ours: costs.ours[metric],
    peer: { name: peer, value: costs[peer]?.[metric] ?? Number.NaN },
  };
}
