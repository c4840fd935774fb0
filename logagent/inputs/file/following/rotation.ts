import { LINGER_MS, ROTATE_QUIET_MS, ROTATE_WAIT_MAX_MS } from "../held/rotation-times.ts";
import type { TailedFile } from "../held/tailed-file.ts";
import { neverAtPathMs } from "../lanes/gap.ts";

/**
 * Decides the next step for a rotated file without unread bytes. It is drained after a quiet moment, and closed a minute later.
 * `finish`: ship its unfinished last line, which is complete now.
 */
export function nextForRotated(file: TailedFile, nowMs: number): "wait" | "finish" | "drain" | "close" {
  const { state, sinceMs, movedAtMs = nowMs } = file.generation;
  const hasUnfinishedLine = file.size > file.cursor.offset;
  if (state === "drained") {
    if (hasUnfinishedLine) return nowMs - file.grownAtMs >= ROTATE_QUIET_MS ? "finish" : "wait";
    // A search finds late writes to a copy, or to a file that was rotated unseen.
    const lingers =
      !file.isUnpacked && (file.isDeleted || file.record.leftAtMs !== neverAtPathMs(file.record));
    return file.isShipped && (!lingers || nowMs - Math.max(sinceMs, file.grownAtMs) >= LINGER_MS)
      ? "close"
      : "wait";
  }
  const isQuiet = file.isUnpacked || nowMs - Math.max(file.grownAtMs, movedAtMs) >= ROTATE_QUIET_MS;
  if (!isQuiet && nowMs - Math.max(movedAtMs, sinceMs) < ROTATE_WAIT_MAX_MS) return "wait";
  return hasUnfinishedLine ? "finish" : "drain";
}

/** Has a rotated file kept its successor waiting for too long, because it goes on growing or can't be read? A backlog does not count. */
export function isOverdue(
  { generation, cursor, failedReads, grownAtMs }: TailedFile,
  nowMs: number,
): boolean {
  const { movedAtMs } = generation;
  if (movedAtMs === undefined || nowMs - movedAtMs < ROTATE_WAIT_MAX_MS) return false;
  // An unfinished line that is read again is no growth.
  return failedReads > 0 || (cursor.caughtUpAtMs >= movedAtMs && grownAtMs >= cursor.caughtUpAtMs);
}
