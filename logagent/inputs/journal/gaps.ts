import type { Cursor } from "./cursor.ts";
import type { JournalFile } from "./file-header.ts";
import { lastOf, type Place } from "./place.ts";

/**
 * Why sequence numbers are missing.
 * - `harmless`: no entry is missing that the agent owes.
 * - `removed`: no file has them any more.
 * - `not shown`: a file should have them.
 */
export type GapKind = "harmless" | "removed" | "not shown";

/**
 * How many numbers are missing right before an entry. One journald counts all its entries with one counter, but before systemd 254 the
 * file of each user has a series of its own. So a number that another series had in the same boot is not missing.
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

/** `files` were looked at after the entry was read. */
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
  // An entry that finds its file full has used up a number, and is written to the next file with another one.
  const isFirstOfFile = ofSeries.some(({ head }) => head.seqnum === cursor.seqnum);
  if (missing === 1 && isFirstOfFile && holders.some(({ tail }) => tail.seqnum === first)) return "harmless";
  const isHeld = holders.some(({ series, isOfUser }) => !isOfUser && series === cursor.series);
  if (isHeld && isMoved(place, cursor, files)) return "harmless";
  return holders.some((file) => !file.isOfUser && !hasOrphanedHoles(file, filled)) ? "not shown" : "removed";
}

/** Did the files of the last entry go with their boot, as those in /run do? Nobody knows what they held behind it. */
export function isCutOff({ last }: Place, next: Cursor, files: readonly JournalFile[]): boolean {
  return last !== undefined && last.boot !== next.boot && !files.some(({ series }) => series === last.series);
}

/** journald gives new numbers to the entries that it moves from /run to /var. They were read under their old ones. */
function isMoved({ last }: Place, next: Cursor, files: readonly JournalFile[]): boolean {
  return last?.boot === next.boot && !files.some(({ series }) => series === last.series);
}

/**
 * In systemd 254 each boot has a new series, whose numbers do not begin with 1. A vacuum takes the oldest file first, so it has taken
 * none of a new series while a closed file is there that was begun before the last entry.
 */
function beginsLate(place: Place, next: Cursor, files: readonly JournalFile[]): boolean {
  const { last } = place;
  if (last === undefined || lastOf(place, next.series) !== undefined) return false;
  return files.some(
    ({ series, isClosed, head }) => series === last.series && isClosed && head.seqnum <= last.seqnum,
  );
}

/** Has the file more holes than the files of users beside it can fill? Then one of those is gone. A full file has one hole at its end. */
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

/** A file has the number at its head, and all others only if it has no holes. */
function surelyHas({ head, tail, entries }: JournalFile, seqnum: number): boolean {
  const isDense = entries === tail.seqnum - head.seqnum + 1;
  return seqnum === head.seqnum || (isDense && head.seqnum < seqnum && seqnum <= tail.seqnum);
}
