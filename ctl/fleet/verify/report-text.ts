import { counted } from "../../../base/text/format.ts";
import { printable } from "../../../base/text/printable.ts";
import { describeLossReason } from "../../../conf/diagnostics/loss-reasons.ts";
import { formatBytes } from "../../format/go-text.ts";
import { drawTextTable } from "../../format/table.ts";
import { gapLines } from "../gap-format.ts";
import {
  type AbsentRange,
  type Cause,
  type FileReport,
  fileVerdict,
  hostVerdict,
  recordsIn,
  type TopicReport,
  type Verdict,
  worstVerdict,
} from "./report.ts";
import type { Verification } from "./verify.ts";

/** The ranges shown of each kind: in total, or with `--files` for each file. `-w json` has all ranges. */
const RANGES_SHOWN_MAX = 10;
const COUNT_COLUMNS = ["records", "duplicates", "filtered", "missing", "expired", "on the way"];

const SUMMARIES: Readonly<Record<Verdict, string>> = {
  complete: "Complete: Kafka has every record that the agents delivered",
  expired: "Complete, except for records that retention has deleted",
  unknown: "Unknown: not everything could be verified",
  lost: "Lost: the agents have reported lines that they could not deliver",
  missing: "Missing: Kafka lacks records that it had acknowledged",
};

const CAUSES: Readonly<Record<Cause, string>> = {
  "no-topic": "The topic does not exist: create it before a repair.",
  recreated: "It has nothing that old, so it was probably deleted and created again.",
  "records-deleted":
    "Its oldest records were probably deleted, by DeleteRecords or by an earlier, shorter retention.",
  "replica-lost": "It has older records, so an unclean leader election or a lost disk is the likely cause.",
};

/** A total for each topic that lacks records, a row for each host or with `byFile` for each file, and then the findings. */
export function reportText(
  { topics, hosts }: Pick<Verification, "topics" | "hosts">,
  { byFile, isRepairing }: { readonly byFile: boolean; readonly isRepairing: boolean },
): string {
  const header = ["host", byFile ? "file" : "files", "result", ...COUNT_COLUMNS];
  const rows = hosts.flatMap((host) =>
    byFile && host.files.length > 0
      ? host.files.map((file) => [host.agent, nameOf(file), fileVerdict(file), ...counts([file])])
      : [[host.agent, byFile ? "" : String(host.files.length), hostVerdict(host), ...counts(host.files)]],
  );
  const ofFiles = hosts.flatMap(({ agent, files }) =>
    files.map((file) => findingsOf(file).map((one) => ({ ...one, place: `${agent}: ${nameOf(file)}` }))),
  );
  const findings = [
    ...hosts.flatMap(({ agent, unknown }) => unknown.map((reason) => `${agent}: unknown: ${reason}`)),
    ...(byFile ? ofFiles : [ofFiles.flat()]).flatMap((some) => firstFindings(some, { byFile })),
    ...hosts
      .flatMap(({ agent, files }) =>
        byFile
          ? files.map((file) => withheldLine(`${agent}: ${nameOf(file)}`, [file]))
          : [withheldLine(agent, files)],
      )
      .flat(),
    ...hosts.flatMap(({ agent, gaps = [] }) =>
      gaps.length === 0 ? [] : [`${agent}:`, ...gaps.flatMap(gapLines)],
    ),
    ...hosts.flatMap(({ agent, notes }) => notes.map((note) => `${agent}: note: ${note}`)),
  ];
  const verdict = worstVerdict(hosts.map(hostVerdict));
  const isEmpty = verdict === "complete" && hosts.every(({ files }) => files.length === 0);
  const mayHaveLost = hosts.some(({ files }) =>
    files.some(({ lost }) => lost.some(({ to }) => to === "unknown")),
  );
  const hasRejected = hosts.some(({ files }) =>
    files.some(({ rejectedRanges }) => rejectedRanges.length > 0),
  );
  const rejectedHint = isRepairing
    ? ". A repair of rejected records needs their files, unchanged rules, and a topic that accepts them"
    : ". Once the topic accepts the rejected records, add --repair to send them";
  const hints: Partial<Record<Verdict, string>> = {
    complete: mayHaveLost ? ". The agents have reported possible losses before delivery" : "",
    lost: hasRejected ? rejectedHint : ". To accept that, use logctl watermark --acknowledge",
    missing: isRepairing
      ? ". A repair needs their files, and rules that still ship them"
      : ". To send them again, add --repair",
  };
  const hint = hints[verdict] ?? "";
  const summary = isEmpty ? "The agents have read no matching file in this range" : SUMMARIES[verdict] + hint;
  const table = drawTextTable({ header, rows }, ["files", ...COUNT_COLUMNS]);
  const text = (lines: readonly string[]) => lines.map((line) => `${printable(line)}\n`).join("");
  return text(topics.map(topicLine)) + table + text([...findings, summary]);
}

function topicLine({ topics, result, records, isExact, hosts, cause }: TopicReport): string {
  const amount = `${isExact ? "" : "at least "}${counted(records, "record")} of ${counted(hosts, "host")}`;
  return `Topic ${topics.join(" or ")}: ${amount} ${result}.${cause === null ? "" : ` ${CAUSES[cause]}`}`;
}

function firstFindings(
  findings: readonly (Finding & { readonly place: string })[],
  { byFile }: { readonly byFile: boolean },
): readonly string[] {
  return [...Map.groupBy(findings, ({ kind }) => kind)].flatMap(([kind, all]) => {
    const shown = all.slice(0, RANGES_SHOWN_MAX).map(({ place, text }) => `${place}: ${kind}: ${text}`);
    const more = `${kind}: ${counted(all.length - shown.length, "more range")} (${byFile ? "" : "--files lists some of each file, and "}-w json lists all)`;
    return all.length > shown.length ? [...shown, more] : shown;
  });
}

function withheldLine(place: string, files: readonly FileReport[]): readonly string[] {
  const [sampled = 0, skipped = 0] = (["sampled", "skipped"] as const).map((name) =>
    files.reduce((sum, file) => sum + file[name], 0),
  );
  return sampled + skipped === 0
    ? []
    : [
        `${place}: withheld, and not verified: ${counted(sampled, "record")} by sampling, and ${skipped} by a rate limit`,
      ];
}

function nameOf({ path, id }: FileReport): string {
  return `${path} (${id})`;
}

function counts(files: readonly FileReport[]): readonly string[] {
  const sum = (of: (file: FileReport) => number) => files.reduce((total, file) => total + of(file), 0);
  return [
    ...(["records", "duplicates", "filtered"] as const).map((name) => String(sum((file) => file[name]))),
    ...(["missing", "expired"] as const).map((name) => String(sum((file) => recordsIn(file[name])))),
    formatBytes(sum(({ pending }) => (pending === null ? 0 : Math.max(0, pending.to - pending.from)))),
  ];
}

interface Finding {
  readonly kind: string;
  readonly text: string;
}

function findingsOf({
  missing,
  expired,
  unknown,
  lost,
  rejected,
  rejectedRanges,
}: FileReport): readonly Finding[] {
  const absent = ({ from, to, records, isExact, topics }: AbsentRange) =>
    `${isExact ? "" : "at least "}${counted(records, "record")} ${isExact ? "at" : "somewhere in"} bytes ${from}-${to}, topic ${topics.join(" or ")}`;
  const some = (kind: string, texts: readonly string[]) => texts.map((text) => ({ kind, text }));
  const losses = lost.map(
    ({ from, to, reason }) =>
      `${to === "unknown" ? `possibly bytes after ${from}` : `bytes ${from}-${to}`}: ${describeLossReason(reason)}`,
  );
  return [
    ...some("missing", missing.map(absent)),
    ...some("reported lost", losses),
    ...some(
      "reported lost",
      rejected > 0 ? [`Kafka rejected ${counted(rejected, "record")}; see the agent's dead letters`] : [],
    ),
    ...some("rejected", rejectedRanges.map(absent)),
    ...some(
      "unknown",
      unknown.map(({ from, to, reason }) => `bytes ${from}-${to}: ${reason}`),
    ),
    ...some("expired", expired.map(absent)),
  ];
}
