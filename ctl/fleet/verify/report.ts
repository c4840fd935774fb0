/** The result of a verification. It is also the output of `-w json`. */
import type { DeliveredFile } from "../../../conf/fleet/history-query.ts";

/** From best to worst. */
const VERDICTS = ["complete", "expired", "unknown", "lost", "missing"] as const;

export type Verdict = (typeof VERDICTS)[number];

interface ByteRange {
  readonly from: number;
  readonly to: number;
}

/** Records that were acknowledged, and are not in Kafka. */
export interface AbsentRange extends ByteRange {
  readonly records: number;
  /** If false, the range also has records that are in Kafka, and the agent could not tell them apart. */
  readonly isExact: boolean;
  readonly topics: readonly string[];
}

export interface FileReport {
  readonly id: string;
  readonly path: string;
  /** Distinct records in Kafka. */
  records: number;
  duplicates: number;
  filtered: number;
  /** Records that the sink rejected permanently. They are in the agent's dead letters. */
  rejected: number;
  readonly pending: ByteRange | null;
  readonly lost: DeliveredFile["losses"];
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
}

export function newFileReport({ id, path, pending, losses }: DeliveredFile): FileReport {
  const counts = { records: 0, duplicates: 0, filtered: 0, rejected: 0 };
  return {
    id,
    path,
    ...counts,
    pending: pending ?? null,
    lost: losses,
    missing: [],
    expired: [],
    unknown: [],
  };
}

/** A loss of unknown extent may be no loss at all, so it is listed without changing the verdict. */
export function fileVerdict({ missing, lost, rejected, unknown, expired }: FileReport): Verdict {
  if (missing.length > 0) return "missing";
  if (rejected > 0 || lost.some(({ to }) => to !== "unknown")) return "lost";
  if (unknown.length > 0) return "unknown";
  return expired.length > 0 ? "expired" : "complete";
}

export function hostVerdict({ unknown, files }: HostReport): Verdict {
  return worstVerdict([unknown.length > 0 ? "unknown" : "complete", ...files.map(fileVerdict)]);
}

export function worstVerdict(verdicts: readonly Verdict[]): Verdict {
  return VERDICTS.findLast((verdict) => verdicts.includes(verdict)) ?? "complete";
}

/** Sorts the ranges, and joins those that touch. */
export function joinRanges(ranges: AbsentRange[]): void {
  for (const range of ranges.splice(0).sort((a, b) => a.from - b.from)) {
    const last = ranges.at(-1);
    if (
      last?.to === range.from &&
      last.isExact === range.isExact &&
      last.topics.join() === range.topics.join()
    )
      ranges[ranges.length - 1] = { ...last, to: range.to, records: last.records + range.records };
    else ranges.push(range);
  }
}
