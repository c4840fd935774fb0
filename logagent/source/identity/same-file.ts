import type { BigIntStats } from "node:fs";
import type { CheckpointRecord } from "../../checkpoint/record.ts";

/**
 * Only a search updates `seenAtMs`, so a held file may have been seen this much later. The margin applies only without birth times.
 * It is shorter than SEEN_LATER_NS in packed-times.ts: here a write within the margin makes a new file pass for a shipped one.
 */
const SEEN_LATE_MS = 15_000;

/** How a file that was found compares with what is known of another one that was at its path, and is nowhere any more. */
export interface Likeness {
  /** All that is known of the other one stands in it. */
  readonly holdsAll: boolean;
  /** There is more in it than was seen of the other one. */
  readonly hasGrown: boolean;
  /** It was written after the other one was seen last. */
  readonly isWrittenSince: boolean;
  /** Where it is, a file may get another inode number or birth, and go on. */
  readonly mayBeRenumbered: boolean;
}

/**
 * Are they the same file, though the kernel gives it another identity? The same bytes alone don't say so: a job that prints the same each
 * night makes a new file with them, and that one is to be shipped as well. In doubt they are two: lines that come twice are better
 * than lines that never come.
 */
export function isSameFile({ holdsAll, hasGrown, isWrittenSince, mayBeRenumbered }: Likeness): boolean {
  // Whoever copies a folder, or moves a volume to another machine, keeps the times.
  return holdsAll && (hasGrown ? mayBeRenumbered : !isWrittenSince);
}

/** Was a file written after the one of the record was seen last? */
export function isWrittenSince(
  { seenAtMs, writtenAtMs = 0 }: Pick<CheckpointRecord, "seenAtMs" | "writtenAtMs">,
  { mtimeMs, birthtimeNs }: Pick<BigIntStats, "mtimeMs" | "birthtimeNs">,
): boolean {
  return Number(mtimeMs) > Math.max(seenAtMs, writtenAtMs) + (birthtimeNs === 0n ? SEEN_LATE_MS : 0);
}
