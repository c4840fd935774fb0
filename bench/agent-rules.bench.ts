import assert from "node:assert/strict";
import { readFileSync, rmSync } from "node:fs";
import type { Entry } from "../conf/collect/entry.ts";
import { REDACTION_PRESETS } from "../conf/collect/redaction.ts";
import type { Benchmark, Row } from "./runner/benchmark.ts";
import { brokerLog } from "./shipping/broker-log.ts";
import { type Contest, floorOf, startContest } from "./shipping/contest.ts";
import { type FluentBitWork, fluentBit } from "./shipping/fluent-bit.ts";
import { type LogFile, writeLog } from "./shipping/log-text.ts";
import type { Shipper } from "./shipping/measure.ts";
import { accessLines, asCri, asJson, linesOf, withTraces } from "./shipping/rule-texts.ts";

const LINES = 1_440_000;
const QUICK_LINES = 700_000;
const PEAK_MB_MAX = 120;
/** `normalize` may cost 15 % more CPU than the same entry without it. */
const NORMALIZED_PERCENT_MAX = 115;
const EXCLUDED = "WARN|healthz";
const IPV4 = String.raw`\b\d{1,3}\.\d{1,3}\.\d{1,3}\.\d{1,3}\b`;
const EMAIL = String.raw`[\w.+-]+@[\w-]+\.[\w.]+`;
const ACCESS = String.raw`^(?<client>\S+) \S+ (?<user>\S+) \[(?<timestamp>[^\]]+)\] "(?<method>\S+) (?<uri>\S+) (?<protocol>[^"]+)" (?<status>\d+) (?<bytes>\d+) "(?<referer>[^"]*)" "(?<user_agent>[^"]*)"$`;

interface Work {
  readonly name: string;
  /** Each becomes a record, unless `isKept` says otherwise. */
  readonly records: (lines: readonly string[]) => readonly string[];
  readonly isKept?: (record: string) => boolean;
  readonly ours: Partial<Entry>;
  /** Absent if Fluent Bit needs a script for it. */
  readonly peer?: FluentBitWork;
  readonly ratio?: number;
}

const same = (lines: readonly string[]) => lines;
const WORKS: readonly Work[] = [
  {
    name: "raw lines, only ours with headers",
    records: same,
    ours: { headers: true },
    peer: { format: "raw" },
  },
  { name: "raw lines", records: same, ours: {}, peer: { format: "raw" }, ratio: 3 },
  {
    name: "JSON envelope",
    records: same,
    ours: { format: "json" },
    peer: { format: "json", input: { path_key: "path", offset_key: "offset" } },
    ratio: 4,
  },
  {
    name: "JSON envelope, with `lineTime` off like the peer",
    records: same,
    ours: { format: "json", lineTime: false },
    peer: { format: "json", input: { path_key: "path", offset_key: "offset" } },
    ratio: 4,
  },
  {
    name: "one `exclude` pattern",
    records: same,
    isKept: (line) => !new RegExp(EXCLUDED).test(line),
    ours: { exclude: [EXCLUDED] },
    peer: { format: "raw", filter: { name: "grep", exclude: `log ${EXCLUDED}` } },
    ratio: 3,
  },
  {
    name: "Java multiline",
    records: withTraces,
    ours: { multiline: { preset: "java", maxLines: 500, maxBytes: 512 * 1024, timeoutMs: 100 } },
    peer: { format: "raw", input: { "multiline.parser": "java" } },
    ratio: 8,
  },
  {
    name: "CRI logs as JSON",
    records: asCri,
    ours: { container: "cri", format: "json" },
    peer: { format: "json", input: { "multiline.parser": "cri", path_key: "path" } },
    ratio: 6,
  },
  {
    name: "access log parsed into ten fields",
    records: accessLines,
    ours: { parse: { preset: "nginx" } },
    peer: {
      format: "json",
      input: { path_key: "path", offset_key: "offset" },
      parser: {
        format: "regex",
        regex: ACCESS,
        time_key: "timestamp",
        time_format: "%d/%b/%Y:%H:%M:%S %z",
        time_keep: "on",
        types: "status:integer bytes:integer",
      },
    },
    ratio: 4,
  },
  {
    name: "two `redact` patterns",
    records: same,
    ours: { redact: [IPV4, EMAIL].map((pattern) => ({ pattern, replacement: "***" })) },
  },
  {
    name: "all `redact` presets",
    records: same,
    ours: { redact: REDACTION_PRESETS.map((preset) => ({ preset, replacement: "***" })) },
  },
];

/** Each runs with and without `normalize`. */
const NORMALIZED_WORKS = (["ecs", "otel"] as const).flatMap((schema): Work[] => [
  { name: `access log as \`${schema}\``, records: accessLines, ours: { schema, parse: { preset: "nginx" } } },
  { name: `JSON log as \`${schema}\``, records: asJson, ours: { schema, parse: { preset: "json" } } },
]);

/**
 * Ships a whole file with each kind of rule, start included, with zstd at level 1. The text is a broker's log, or the
 * file in `BENCH_TEXT`. Fluent Bit sends no record headers, so the agent doesn't either.
 *
 * `FLUENT_BIT` names the peer's program, and `BENCH_WORK` selects rows by a part of their name.
 */
export const benchmark: Benchmark = async (context) => {
  const { BENCH_TEXT, BENCH_WORK = "", FLUENT_BIT } = process.env;
  const lines = linesOf(BENCH_TEXT === undefined ? await brokerLog() : readFileSync(BENCH_TEXT));
  await using contest = await startContest(context);
  const rows: Row[] = [];
  for (const work of WORKS.filter(({ name }) => name.includes(BENCH_WORK))) {
    const records = work.records(lines);
    const text = records.join("\n");
    const log = writeLog(contest.logPath, Buffer.from(text, "latin1"), {
      lines: context.isQuick ? QUICK_LINES : LINES,
    });
    const repeats = log.lines / text.split("\n").length;
    const peers: Record<string, Shipper> =
      FLUENT_BIT === undefined || work.peer === undefined ? {} : { peer: fluentBit(FLUENT_BIT, work.peer) };
    const costs = await contest.run(
      { ...log, lines: repeats * records.filter(work.isKept ?? (() => true)).length },
      { ours: { ours: { compression: "zstd", headers: false, ...work.ours } }, peers, isWholeFile: true },
    );
    const { ours = assert.fail(), peer } = costs;
    const versus = (metric: "cpuSeconds" | "peakMb") => ({
      ours: ours[metric],
      ...(peer && { peer: { name: "Fluent Bit", value: peer[metric] } }),
    });
    const goal = peer && work.ratio ? { goal: { ratio: work.ratio } } : {};
    const bare = await floorOf(log, { compression: "zstd", headers: work.ours.headers === true });
    const floor = { ...bare, value: log.lines / 1e6 / bare.value };
    rows.push(
      { work: work.name, unit: "CPU seconds", better: "less", ...versus("cpuSeconds"), ...goal, floor },
      {
        work: `${work.name}: peak memory`,
        unit: "MB",
        better: "less",
        ...versus("peakMb"),
        goal: { value: PEAK_MB_MAX },
      },
    );
  }
  for (const work of NORMALIZED_WORKS.filter(({ name }) =>
    `${name}, with \`normalize\``.includes(BENCH_WORK),
  )) {
    const text = Buffer.from(work.records(lines).join("\n"), "latin1");
    const log = writeLog(contest.logPath, text, { lines: context.isQuick ? QUICK_LINES : LINES });
    rows.push(...(await normalizeRows(contest, log, work)));
  }
  rmSync(contest.logPath);
  return rows;
};

/** The two agents take turns in short slices, so that other load on the machine affects both alike. */
async function normalizeRows(contest: Contest, log: LogFile, { name, ours }: Work): Promise<readonly Row[]> {
  const plain = { compression: "zstd", headers: false, ...ours };
  const rounds = await contest.runSliced(log, { ours: { plain, normalized: { ...plain, normalize: true } } });
  const percentOf = (round: (typeof rounds)[number]) =>
    (100 * round.normalized.cpuSeconds) / round.plain.cpuSeconds;
  const median = rounds.toSorted((a, b) => percentOf(a) - percentOf(b))[rounds.length >> 1] ?? assert.fail();
  const cpu = { unit: "CPU seconds", better: "less" } as const;
  return [
    { work: `${name}, without \`normalize\``, ...cpu, ours: median.plain.cpuSeconds },
    { work: `${name}, with \`normalize\``, ...cpu, ours: median.normalized.cpuSeconds },
    {
      work: `${name}: CPU with \`normalize\``,
      unit: "% of that without",
      better: "less",
      ours: percentOf(median),
      goal: { value: NORMALIZED_PERCENT_MAX },
    },
  ];
}
