/** The result of a verification. It is also the output of `-w json`. */

import type { DeliveredFile } from "../../../conf/fleet/history-query.ts";
import { verdictOfGap } from "../../../conf/fleet/verdict.ts";
import type { Gap } from "../../../conf/fleet/watermark.ts";
import type { PartitionStart } from "../../../kafka/consumer/topic-reader.ts";

/** From best to worst. */
const VERDICTS = ["complete", "expired", "unknown", "lost", "missing"] as const;

export type Verdict = (typeof VERDICTS)[number];

interface ByteRange {
  readonly from: number;
  readonly to: number;
}

/** Records that were acknowledged or rejected, and are not in Kafka. There are several `topics` if it is unknown which lacks them. */
export interface AbsentRange extends ByteRange {
  readonly records: number;
  /** If false, `topics` have other records of the range, and the agent could not tell them apart. */
  readonly isExact: boolean;
  /** How many other records of the range Kafka has. Sending the range again duplicates them. */
  readonly present: number;
  readonly topics: readonly string[];
  /** Set if the range also has the records of other routes: the index of each of `topics` among the entry's. */
  readonly routes?: readonly number[];
}

/** What a topic lacks, over all hosts. */
export interface TopicReport {
  /** As in {@link AbsentRange}. */
  readonly topics: readonly string[];
  readonly result: "missing" | "expired";
  readonly records: number;
  readonly isExact: boolean;
  readonly hosts: number;
  readonly cause: Cause | null;
}

/** The likely reason why a topic lacks records. */
export type Cause = "no-topic" | "recreated" | "records-deleted" | "replica-lost";

export interface FileReport {
  readonly id: string;
  readonly path: string;
  /** Null if the agent is too old to say. */
  readonly isExactlyOnce: boolean | null;
  /** Distinct records in Kafka. */
  records: number;
  duplicates: number;
  filtered: number;
  /** Records that sampling left out, and that a rate limit skipped. They are withheld, not lost. */
  sampled: number;
  skipped: number;
  /** Records that the sink rejected permanently, unless Kafka is known to have them by now. */
  rejected: number;
  /** Where they are. If a segment also lacks acknowledged records, its rejected ones are reported with those instead. */
  readonly rejectedRanges: AbsentRange[];
  readonly pending: ByteRange | null;
  readonly lost: DeliveredFile["losses"];
  /** Which of `lost` and `rejected` an operator has accepted. */
  readonly acknowledged?: readonly ("lost" | "rejected")[];
  readonly missing: AbsentRange[];
  readonly expired: AbsentRange[];
  readonly unknown: (ByteRange & { readonly reason: string })[];
}

export interface HostReport {
  readonly agent: string;
  /** Why the host, or a part of the time range, could not be verified. */
  readonly unknown: string[];
  readonly notes: string[];
  readonly files: FileReport[];
  /** The acknowledged gaps, and the certain losses of the range. Some of those have no loss record. */
  readonly gaps?: readonly Gap[];
}

export function newFileReport({ id, path, isExactlyOnce, pending, losses }: DeliveredFile): FileReport {
  const counts = { records: 0, duplicates: 0, filtered: 0, sampled: 0, skipped: 0, rejected: 0 };
  return {
    id,
    path,
    isExactlyOnce: isExactlyOnce ?? null,
    ...counts,
    pending: pending ?? null,
    lost: losses,
    rejectedRanges: [],
    missing: [],
    expired: [],
    unknown: [],
  };
}

/** A loss of unknown extent may be no loss at all, so it is listed without changing the verdict. */
export function fileVerdict({
  missing,
  lost,
  rejected,
  unknown,
  expired,
  acknowledged = [],
}: FileReport): Verdict {
  if (missing.length > 0) return "missing";
  if (rejected > 0 && !acknowledged.includes("rejected")) return "lost";
  if (lost.some(({ to }) => to !== "unknown") && !acknowledged.includes("lost")) return "lost";
  if (unknown.length > 0) return "unknown";
  return expired.length > 0 ? "expired" : "complete";
}

export function hostVerdict({ unknown, files, gaps = [] }: HostReport): Verdict {
  const verdicts = files.map(fileVerdict);
  if (unknown.length > 0) verdicts.push("unknown");
  if (gaps.some((gap) => verdictOfGap(gap) === "lost")) verdicts.push("lost");
  return worstVerdict(verdicts);
}

export function worstVerdict(verdicts: readonly Verdict[]): Verdict {
  return VERDICTS.findLast((verdict) => verdicts.includes(verdict)) ?? "complete";
}

export function recordsIn(ranges: readonly Pick<AbsentRange, "records">[]): number {
  return ranges.reduce((total, { records }) => total + records, 0);
}

/** Ranges of the same kind can be joined, and repaired together. */
export function kindOf({ isExact, topics, routes }: AbsentRange): string {
  return [isExact, topics, routes].join("/");
}

/** Sorts the ranges, and joins those of one topic that touch. */
export function joinRanges(ranges: AbsentRange[]): void {
  const lastIndexes = new Map<string, number>();
  for (const range of ranges.splice(0).sort((a, b) => a.from - b.from)) {
    const kind = kindOf(range);
    const index = lastIndexes.get(kind) ?? -1;
    const last = ranges[index];
    if (last?.to !== range.from) lastIndexes.set(kind, ranges.push(range) - 1);
    else
      ranges[index] = {
        ...last,
        to: range.to,
        records: last.records + range.records,
        present: last.present + range.present,
      };
  }
}

/** Missing records first, and then the largest numbers first. */
export function topicReports(
  hosts: readonly HostReport[],
  causes: ReadonlyMap<string, Cause>,
): TopicReport[] {
  return (["missing", "expired"] as const).flatMap((result) => {
    const all = hosts.flatMap(({ agent, files }) =>
      files.flatMap((file) => file[result].map((range) => ({ ...range, agent }))),
    );
    const reports = [...Map.groupBy(all, ({ topics }) => topics.join())].map(([name, ranges]) => ({
      topics: name.split(","),
      result,
      records: recordsIn(ranges),
      isExact: ranges.every(({ isExact }) => isExact),
      hosts: new Set(ranges.map(({ agent }) => agent)).size,
      cause: (result === "missing" && causes.get(name)) || null,
    }));
    return reports.sort((a, b) => b.records - a.records);
  });
}

/** `readAtMs` is when the agents began to read the newest segment that lacks records. */
export function likelyCause(starts: readonly PartitionStart[], readAtMs: number): Cause {
  if (starts.length === 0) return "no-topic";
  if (starts.every(({ offset, oldestMs = Infinity }) => offset === 0 && oldestMs > readAtMs))
    return "recreated";
  const isTrimmed = starts.some(({ offset, oldestMs = Infinity }) => offset > 0 && oldestMs >= readAtMs);
  return isTrimmed ? "records-deleted" : "replica-lost";
}
