import type { Cursor } from "./cursor.ts";
import type { JournalFile } from "./file-header.ts";
import { lastOf, type Place } from "./place.ts";

/**
 * Why seqnums are missing.
 * - `harmless`: no entry that the agent should ship is missing.
 * - `removed`: no file has them any more.
 * - `not shown`: a file should have them, but journalctl didn't output them.
 */
export type GapKind = "harmless" | "removed" | "not shown";

/**
 * Counts the seqnums missing right before an entry. journald uses one counter for all entries, but before systemd 254
 * each user journal has its own seqnum ID. So a seqnum that was read under another seqnum ID in the same boot is not
 * missing.
 */
export function missingBefore(place: Place, cursor: Cursor): number {
  const own = lastOf(place, cursor.series);
  let readTo = own?.seqnum ?? 0;
  if (cursor.seqnum <= readTo + 1) return 0;
  for (const other of [place.last, ...place.earlier.values()]) {
    const isSameCounter = other !== undefined && (other.boot === cursor.boot || other.boot === own?.boot);
    if (isSameCounter && other.boot !== "" && other.seqnum < cursor.seqnum)
      readTo = Math.max(readTo, other.seqnum);
  }
  return cursor.seqnum - readTo - 1;
}

/** `files` must have been scanned after the entry was read. */
export function kindOfGap(
  place: Place,
  { cursor, missing }: { readonly cursor: Cursor; readonly missing: number },
  files: readonly JournalFile[],
): GapKind {
  const first = cursor.seqnum - missing;
  const filled = files.filter(({ entries }) => entries > 0);
  const ofSeries = filled.filter(({ series }) => series === cursor.series);
  if (ofSeries.every(({ head }) => first < head.seqnum))
    return beginsLate(place, cursor, filled) ? "harmless" : "removed";
  if (ofSeries.some((file) => surelyHas(file, first)) && !isMoved(place, cursor, files)) return "not shown";
  const isHistory = cursor.seqnum <= (place.history.get(cursor.series) ?? 0);
  if (isHistory || lastOf(place, cursor.series) === undefined) return "harmless";
  const holders = filled.filter(({ head, tail }) => head.seqnum <= first && first <= tail.seqnum);
  // When a file is full, the failed append consumes a seqnum, and the entry gets a new one in the next file.
  const isFirstOfFile = ofSeries.some(({ head }) => head.seqnum === cursor.seqnum);
  if (missing === 1 && isFirstOfFile && holders.some(({ tail }) => tail.seqnum === first)) return "harmless";
  const isHeld = holders.some(({ series, isOfUser }) => !isOfUser && series === cursor.series);
  if (isHeld && isMoved(place, cursor, files)) return "harmless";
  return holders.some((file) => !file.isOfUser && !hasOrphanedHoles(file, filled)) ? "not shown" : "removed";
}

/** Whether the last entry's files vanished with their boot, as in /run. They may have held unread entries. */
export function isCutOff({ last }: Place, next: Cursor, files: readonly JournalFile[]): boolean {
  return last !== undefined && last.boot !== next.boot && !files.some(({ series }) => series === last.series);
}

/** journald renumbers entries when it flushes /run to /var. They were already read under their old seqnums. */
function isMoved({ last }: Place, next: Cursor, files: readonly JournalFile[]): boolean {
  return last?.boot === next.boot && !files.some(({ series }) => series === last.series);
}

/**
 * In systemd 254, each boot has a new seqnum ID whose seqnums don't start at 1. Vacuuming removes the oldest file
 * first, so nothing of the new seqnum ID was removed as long as an archived file that starts before the last entry
 * still exists.
 */
function beginsLate(place: Place, next: Cursor, files: readonly JournalFile[]): boolean {
  const { last } = place;
  if (last === undefined || lastOf(place, next.series) !== undefined) return false;
  return files.some(
    ({ series, isClosed, head }) => series === last.series && isClosed && head.seqnum <= last.seqnum,
  );
}

/** More holes than the user journals can fill mean that one was deleted. An archived file has one hole at its end. */
function hasOrphanedHoles(
  { head, tail, entries, isClosed }: JournalFile,
  files: readonly JournalFile[],
): boolean {
  const beside = files.filter(
    (file) => file.isOfUser && file.head.seqnum < tail.seqnum && file.tail.seqnum > head.seqnum,
  );
  const holes = tail.seqnum - head.seqnum + 1 - entries - (isClosed ? 1 : 0);
  return holes > beside.reduce((sum, file) => sum + file.entries, 0);
}

/** A file always has its head seqnum. It is known to have the others only if it has no holes. */
function surelyHas({ head, tail, entries }: JournalFile, seqnum: number): boolean {
  const isDense = entries === tail.seqnum - head.seqnum + 1;
  return seqnum === head.seqnum || (isDense && head.seqnum < seqnum && seqnum <= tail.seqnum);
}
