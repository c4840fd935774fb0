/** Puts an estimate into words, for the terminal and the console. */
import { alignedRows, counted } from "../../../../base/text/format.ts";
import { type PeriodVolume, shippedBytes, sumVolumes } from "../../../../conf/fleet/estimate-query.ts";
import { formatBytes, formatDuration } from "../../../format/go-text.ts";
import { namedHosts } from "../../../format/text.ts";
import type { EntryEstimate, VolumeEstimate } from "./extrapolate.ts";

const ACTIONS = { add: "added", change: "changed", remove: "removed", move: "reordered" } as const;
const SHARES = [
  ["lines filtered or sampled", "droppedLines"],
  ["lines that fail to parse", "parseFailures"],
  ["lines redacted", "redactedLines"],
] as const;
/** Notes that describe what will happen, and don't make the numbers less certain. */
const REMARKS: readonly string[] = ["existing"];

export interface EstimateReport {
  readonly heading: string;
  readonly entries: readonly EntryReport[];
  /** Sentences about all entries. */
  readonly summary: readonly string[];
}

interface EntryReport {
  readonly title: string;
  /** The columns are a label, before, after and the change. */
  readonly rows: readonly (readonly string[])[];
  /** What the estimate rests on, and what else will happen. */
  readonly remarks: readonly string[];
  readonly warnings: readonly string[];
}

export function estimateLines(estimate: VolumeEstimate): readonly string[] {
  const { heading, entries, summary } = estimateReport(estimate);
  const entryLines = ({ title, rows, remarks, warnings }: EntryReport) => {
    const table =
      rows.length === 0 ? [] : alignedRows([["", "before", "after", "change"], ...rows], [1, 2, 3]);
    return [title, ...[...table, ...remarks, ...warnings].map((line) => `    ${line}`)];
  };
  if (entries.length === 0) return summary;
  return [`${heading}:`, ...[...entries.flatMap(entryLines), ...summary].map((line) => `    ${line}`)];
}

export function estimateReport({
  periodMs,
  entries,
  tooOld,
  failed,
  failure,
}: VolumeEstimate): EstimateReport {
  const period = formatDuration(periodMs).replace(/(?<=[hm])(0m)?0s$/, "");
  const heading = `Estimated volume per ${period}, in record values before compression`;
  if (failure !== undefined)
    return { heading, entries: [], summary: [`Cannot estimate the volume: ${failure}.`] };
  if (entries.length === 0)
    return {
      heading,
      entries: [],
      summary: ["No volume to estimate: no host would apply a change to its entries."],
    };
  const estimated = entries.filter(({ after }) => after !== undefined);
  const covered =
    estimated.length === entries.length ? entries.length : `${estimated.length} of ${entries.length}`;
  const [before, after, change] = bytesCells(
    shippedBytes(sumVolumes(entries.flatMap((entry) => entry.before ?? []))),
    shippedBytes(sumVolumes(entries.flatMap((entry) => entry.after ?? []))),
  );
  return {
    heading,
    entries: entries.map((entry) => entryReport(entry, period)),
    summary: [
      ...(estimated.length > 1
        ? [`Total of ${covered} entries: ${before} → ${after}${change && ` (${change})`}.`]
        : []),
      ...(tooOld.length > 0
        ? [`Too old to estimate, so assumed to be like the sampled hosts: ${namedHosts(tooOld)}.`]
        : []),
      ...[...Map.groupBy(failed, ({ reason }) => reason)].map(
        ([reason, same]) => `No estimate from ${namedHosts(same.map(({ ip }) => ip))}: ${reason}.`,
      ),
    ],
  };
}

function entryReport(
  { group, path, action, hosts, sample, before, after, notes }: EntryEstimate,
  period: string,
): EntryReport {
  const title = `${group === undefined ? "own collect config" : `group ${group}`}, ${path}, ${ACTIONS[action]} on ${counted(hosts, "host")}`;
  if (before === undefined || after === undefined)
    return { title, rows: [], remarks: [], warnings: notes.map(({ text }) => `Not estimated: ${text}.`) };
  const skipped = `rateLimit would skip ${percent(after.skippedBytes, after.readBytes)} of the bytes in the files.`;
  const delayed = `rateLimit is too low for this volume, so the backlog would grow by ${bytesText(after.delayedBytes)} per ${period}. The table includes those lines.`;
  return {
    title,
    rows: [...topicRows(before, after), ...shareRows(before, after)],
    remarks: [
      `Based on ${bytesText(sample.bytes)} sampled from ${counted(sample.files, "file")} on ${namedHosts(sample.hosts)}.`,
      ...(after.skippedBytes > 0 ? [skipped] : []),
      ...notes.flatMap(({ code, text }) => (REMARKS.includes(code) ? `Note: ${text}.` : [])),
    ],
    warnings: [
      ...(after.delayedBytes > 0 ? [`Warning: ${delayed}`] : []),
      ...notes.flatMap(({ code, text }) => (REMARKS.includes(code) ? [] : `Uncertain: ${text}.`)),
    ],
  };
}

function topicRows(before: PeriodVolume, after: PeriodVolume): readonly (readonly string[])[] {
  const bytesOf = ({ topics }: PeriodVolume, name: string) =>
    topics.find(({ topic }) => topic === name)?.bytes ?? 0;
  const rows = sumVolumes([before, after]).topics.map(({ topic }) => [
    `topic ${topic}`,
    ...bytesCells(bytesOf(before, topic), bytesOf(after, topic)),
  ]);
  return rows.length > 1
    ? [...rows, ["all topics", ...bytesCells(shippedBytes(before), shippedBytes(after))]]
    : rows;
}

function shareRows(before: PeriodVolume, after: PeriodVolume): readonly (readonly string[])[] {
  if (before.readLines + after.readLines === 0) return [];
  return SHARES.map(([label, name]) => [
    label,
    ...[before, after].map((one) => percent(one[name], one.readLines)),
    "",
  ]);
}

function bytesCells(before: number, after: number): readonly string[] {
  const sign = after === before ? "" : after > before ? "+" : "-";
  return [
    bytesText(before),
    bytesText(after),
    before === 0 ? "" : sign + percent(Math.abs(after - before), before),
  ];
}

/** The counts of an agent are untrusted, and a sum of them may have no unit. */
function bytesText(bytes: number): string {
  return formatBytes(Math.min(bytes, Number.MAX_SAFE_INTEGER));
}

/** Only none is 0%, and only all is 100%. */
function percent(part: number, whole: number): string {
  if (whole === 0) return "-";
  const share = (100 * part) / whole;
  if (share > 0 && share < 0.1) return "<0.1%";
  if (share > 99.9 && share < 100) return ">99.9%";
  return `${Number(share.toFixed(share < 10 || (share > 99 && share < 100) ? 1 : 0))}%`;
}
