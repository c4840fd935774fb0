import type { BigIntStats } from "node:fs";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";

/**
 * Only a search updates `seenAtMs`, so a held file may have been seen this much later. The margin applies only without birth times.
 * It is shorter than SEEN_LATER_NS in packed-times.ts: here a write within the margin makes a new file pass for a shipped one.
 */
const SEEN_LATE_MS = 15_000;

/** Compares a found file with the record of a missing file that had the same path. */
export interface Likeness {
  /** The file has all bytes that the record knows. */
  readonly holdsAll: boolean;
  /** The file is larger than the record says. */
  readonly hasGrown: boolean;
  /** The file was written after the missing one was last seen. */
  readonly isWrittenSince: boolean;
  /** The file system may give a file another inode number or birth time. */
  readonly mayBeRenumbered: boolean;
}

/**
 * Is it the same file under another identity? Equal bytes are no proof, because a job may print the same text each night. In doubt the
 * files differ: duplicate lines are better than lost lines.
 */
export function isSameFile({ holdsAll, hasGrown, isWrittenSince, mayBeRenumbered }: Likeness): boolean {
  // A copied folder or a moved volume keeps its file times.
  return holdsAll && (hasGrown ? mayBeRenumbered : !isWrittenSince);
}

/** Was the file written after the record's file was last seen? */
export function isWrittenSince(
  { seenAtMs, writtenAtMs = 0 }: Pick<Checkpoint, "seenAtMs" | "writtenAtMs">,
  { mtimeMs, birthtimeNs }: Pick<BigIntStats, "mtimeMs" | "birthtimeNs">,
): boolean {
  return Number(mtimeMs) > Math.max(seenAtMs, writtenAtMs) + (birthtimeNs === 0n ? SEEN_LATE_MS : 0);
}
