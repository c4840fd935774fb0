import assert from "node:assert/strict";
import { startLogstore } from "../test/support/harness.ts";
import { temporaryFolder } from "../test/support/process.ts";
import {
  BUSY_NODE,
  CHURN,
  DEFAULT_HOST,
  IDLE_HOST,
  JOB_DIRECTORY,
  type Load,
  QUIET_HOST,
} from "./host/loads.ts";
import { measureLoad, type Result, startRequestLoggingKafka } from "./host/measure.ts";
import { filebeat, fluentBit, logagent } from "./host/shippers.ts";
import { BASELINE, type Benchmark, type Row } from "./runner/benchmark.ts";
import { median, printResult } from "./runner/interleave.ts";
import { otherAgentCommand } from "./shipping/our-agent.ts";

const FULL = { warmUpSeconds: 30, seconds: 90 };
/** The churn load takes 10 s to reach its number of files. */
const QUICK = { warmUpSeconds: 10, seconds: 10 };
const OURS = "ours";
const FLUENT_BIT_NAME = "Fluent Bit";
const P99_MS_MAX = 1500;
/** A writer that is further behind has not written the stated load. */
const WRITER_LAG_MS_MAX = 1000;

type Metric = Exclude<keyof Result, "writerLagMs" | "written" | "delivered" | "duplicates">;

/** A total is scaled to the length of a full run, for which its goal is set. */
const METRICS: Readonly<
  Record<Metric, { readonly name: string; readonly unit: string; readonly isTotal?: true }>
> = {
  corePercent: { name: "CPU", unit: "% of a core" },
  residentMb: { name: "resident memory", unit: "MB" },
  requestsPerSecond: { name: "produce requests", unit: "per second" },
  batches: { name: `record batches in ${FULL.seconds} s`, unit: "batches", isTotal: true },
  storedMb: { name: `bytes at the broker in ${FULL.seconds} s`, unit: "MB", isTotal: true },
  medianMs: { name: "latency, median", unit: "ms" },
  p99Ms: { name: "latency, 99th percentile", unit: "ms" },
};

interface Work {
  readonly load: Load;
  /** A ratio is to Fluent Bit. */
  readonly goals: Partial<Record<Metric, Row["goal"]>>;
  /** Replaces the default of all metrics, under their usual names. */
  readonly metrics?: Partial<typeof METRICS>;
  /** Two cores can't run more than two shippers side by side, so they take turns. */
  readonly isHeavy?: true;
}

const WORKS: readonly Work[] = [
  { load: CHURN, goals: { corePercent: { ratio: 5 } } },
  { load: JOB_DIRECTORY, isHeavy: true, goals: {} },
  {
    load: QUIET_HOST,
    goals: {
      corePercent: { ratio: 6 },
      residentMb: { value: 85 },
      requestsPerSecond: { value: 1.1 },
      // One per second for each partition that has a file.
      batches: { value: QUIET_HOST.files * FULL.seconds },
      storedMb: { value: 1 },
      p99Ms: { value: P99_MS_MAX },
    },
  },
  {
    load: BUSY_NODE,
    isHeavy: true,
    goals: {
      corePercent: { ratio: 10 },
      residentMb: { value: 120 },
      batches: { ratio: 1 },
      p99Ms: { value: P99_MS_MAX },
    },
  },
  { load: DEFAULT_HOST, goals: { corePercent: { ratio: 10 }, p99Ms: { value: P99_MS_MAX } } },
  {
    load: IDLE_HOST,
    goals: { corePercent: { ratio: 1.5 }, p99Ms: { value: 100 } },
    metrics: {
      corePercent: METRICS.corePercent,
      medianMs: { name: "first line, median", unit: "ms" },
      // The 99th percentile of fewer than 100 samples is their maximum.
      p99Ms: { name: "first line, slowest", unit: "ms" },
    },
  },
];

/**
 * Measures the steady loads that hosts have all day. `FLUENT_BIT` and `FILEBEAT` name the peers' programs, `BENCH_BASELINE`
 * another version of the agent, and `BENCH_WORK` selects loads by a part of their name.
 */
export const benchmark: Benchmark = async (context) => {
  const { BENCH_BASELINE, BENCH_WORK = "", FILEBEAT, FLUENT_BIT } = process.env;
  const works = WORKS.filter(({ load }) => load.name.includes(BENCH_WORK));
  assert.ok(works.length > 0, `BENCH_WORK matches none of: ${WORKS.map(({ load }) => load.name).join(", ")}`);
  await using stack = new AsyncDisposableStack();
  // The agents have the same ID, so each needs its own store.
  const withStore = async (command: readonly [string, ...string[]]) => ({
    command,
    endpoint: stack.use(await startLogstore()).endpoint,
  });
  const ours = await withStore(await context.command("logagent"));
  const baseline = BENCH_BASELINE ? await withStore(await otherAgentCommand(BENCH_BASELINE)) : undefined;
  const kafkaFolder = temporaryFolder("kafka");
  const broker = stack.use(await startRequestLoggingKafka(kafkaFolder)).brokers.join();

  const rows: Row[] = [];
  const durations = context.isQuick ? QUICK : FULL;
  for (const work of works) {
    const { load } = work;
    const shippers = {
      [OURS]: logagent(ours, load),
      ...(FLUENT_BIT && { [FLUENT_BIT_NAME]: fluentBit(FLUENT_BIT, load) }),
      ...(FILEBEAT && { Filebeat: filebeat(FILEBEAT, load) }),
      ...(baseline && { [BASELINE]: logagent(baseline, load) }),
    };
    const rounds: Record<string, Result>[] = [];
    for (let round = 1; round <= context.rounds; round += 1) {
      const results: Record<string, Result> = {};
      for (const turn of turnsOf(work, Object.keys(shippers))) {
        const together = Object.fromEntries(Object.entries(shippers).filter(([name]) => turn.includes(name)));
        Object.assign(results, await measureLoad(load, together, { broker, kafkaFolder, ...durations }));
      }
      for (const [name, result] of Object.entries(results))
        printResult(round, `${load.name}, ${name}`, result);
      const lagMs = Math.max(...Object.values(results).map(({ writerLagMs }) => writerLagMs));
      if (lagMs > WRITER_LAG_MS_MAX) {
        const problem = `The writer fell ${Math.round(lagMs)} ms behind. Use an idle machine.`;
        assert.ok(context.isQuick, problem);
        console.error(`  ${problem}`);
      }
      rounds.push(results);
    }
    rows.push(...rowsOf(work, rounds, durations.seconds));
  }
  return rows;
};

/** Both versions of the agent share the cores with Fluent Bit, whose result is that of the last turn. */
function turnsOf({ isHeavy }: Work, names: readonly string[]): readonly (readonly string[])[] {
  if (!isHeavy) return [names];
  const turns = [["Filebeat"], [BASELINE, FLUENT_BIT_NAME], [OURS, FLUENT_BIT_NAME]] as const;
  return turns.filter(([first]) => names.includes(first));
}

/** Returns a row for each metric and peer. Metrics are medians of the rounds, but lost lines are summed. */
function rowsOf(
  { load, goals, metrics = METRICS }: Work,
  rounds: readonly Record<string, Result>[],
  seconds: number,
): readonly Row[] {
  const resultsOf = (name: string) => rounds.map((round) => round[name] ?? assert.fail(name));
  const peers = Object.keys(rounds[0] ?? {}).filter((name) => name !== OURS);
  const versusPeers = (
    row: Pick<Row, "work" | "unit" | "better">,
    value: (name: string) => number,
    goal?: Row["goal"],
  ): Row[] =>
    (peers.length === 0 ? [undefined] : peers).map((name, index) => ({
      ...row,
      ours: value(OURS),
      ...(name !== undefined && { peer: { name, value: value(name) } }),
      ...(goal && ("ratio" in goal ? name === FLUENT_BIT_NAME : index === 0) && { goal }),
    }));
  const total = (name: string, count: keyof Result) =>
    resultsOf(name).reduce((sum, result) => sum + result[count], 0);
  const written = total(OURS, "written");
  return [
    ...Object.entries(metrics).flatMap(([metric, { name, unit, isTotal }]) =>
      versusPeers(
        { work: `${load.name}: ${name}`, unit, better: "less" },
        (shipper) =>
          median(resultsOf(shipper).map((result) => result[metric as Metric])) *
          (isTotal ? FULL.seconds / seconds : 1),
        goals[metric as Metric],
      ),
    ),
    ...versusPeers(
      {
        work: `${load.name}: lines not delivered, of ${written.toLocaleString("en-US")} written`,
        unit: "lines",
        better: "less",
      },
      (shipper) => written - total(shipper, "delivered"),
      { value: 0 },
    ),
  ];
}
