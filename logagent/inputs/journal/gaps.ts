import type { Cursor } from "./cursor.ts";
import type { JournalFile } from "./file-header.ts";
import { type JournalPosition, lastCursorOf, partialCopies } from "./position.ts";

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
export function missingBefore(position: JournalPosition, cursor: Cursor): number {
  const own = lastCursorOf(position, cursor.seqnumId);
  let readTo = own?.seqnum ?? 0;
  if (cursor.seqnum <= readTo + 1) return 0;
  for (const other of [position.last, ...position.lastBySeqnumId.values()]) {
    const isSameCounter =
      other !== undefined && (other.bootId === cursor.bootId || other.bootId === own?.bootId);
    if (isSameCounter && other.bootId !== "" && other.seqnum < cursor.seqnum)
      readTo = Math.max(readTo, other.seqnum);
  }
  return cursor.seqnum - readTo - 1;
}

/** `files` must have been scanned after the entry was read. */
export function classifyGap(
  position: JournalPosition,
  { cursor, missing }: { readonly cursor: Cursor; readonly missing: number },
  files: readonly JournalFile[],
): GapKind {
  const first = cursor.seqnum - missing;
  // Since systemd 254, the copies of a failed flush use up seqnums.
  const endsGap = ({ seqnumId, tail }: JournalFile) =>
    seqnumId === cursor.seqnumId && tail.seqnum === cursor.seqnum - 1;
  if (partialCopies(position, files).some(endsGap)) return "harmless";
  const filled = files.filter(({ entries }) => entries > 0);
  const sameId = filled.filter(({ seqnumId }) => seqnumId === cursor.seqnumId);
  if (sameId.every(({ head }) => first < head.seqnum))
    return startsAboveOne(position, cursor, filled) ? "harmless" : "removed";
  if (sameId.some((file) => surelyHas(file, first)) && !wasFlushed(position, cursor, files))
    return "not shown";
  const isHistory = cursor.seqnum <= (position.initialTails.get(cursor.seqnumId) ?? 0);
  if (isHistory || lastCursorOf(position, cursor.seqnumId) === undefined) return "harmless";
  const holders = filled.filter(({ head, tail }) => head.seqnum <= first && first <= tail.seqnum);
  // When a file is full, the failed append consumes a seqnum, and the entry gets a new one in the next file.
  const isFirstOfFile = sameId.some(({ head }) => head.seqnum === cursor.seqnum);
  if (missing === 1 && isFirstOfFile && holders.some(({ tail }) => tail.seqnum === first)) return "harmless";
  const isHeld = holders.some(
    ({ seqnumId, isUserJournal }) => !isUserJournal && seqnumId === cursor.seqnumId,
  );
  if (isHeld && wasFlushed(position, cursor, files)) return "harmless";
  return holders.some((file) => !file.isUserJournal && !hasOrphanedHoles(file, filled))
    ? "not shown"
    : "removed";
}

/** Whether the last entry's files vanished with their boot, as in /run. They may have held unread entries. */
export function vanishedWithBoot(
  { last }: JournalPosition,
  next: Cursor,
  files: readonly JournalFile[],
): boolean {
  return (
    last !== undefined &&
    last.bootId !== next.bootId &&
    !files.some(({ seqnumId }) => seqnumId === last.seqnumId)
  );
}

/** journald renumbers entries when it flushes /run to /var. They were already read under their old seqnums. */
function wasFlushed({ last }: JournalPosition, next: Cursor, files: readonly JournalFile[]): boolean {
  return last?.bootId === next.bootId && !files.some(({ seqnumId }) => seqnumId === last.seqnumId);
}

/**
 * In systemd 254, each boot has a new seqnum ID whose seqnums don't start at 1. Vacuuming removes the oldest file
 * first, so nothing of the new seqnum ID was removed as long as an archived file that starts before the last entry
 * still exists.
 */
function startsAboveOne(position: JournalPosition, next: Cursor, files: readonly JournalFile[]): boolean {
  const { last } = position;
  if (last === undefined || lastCursorOf(position, next.seqnumId) !== undefined) return false;
  return files.some(
    ({ seqnumId, isArchived, head }) =>
      seqnumId === last.seqnumId && isArchived && head.seqnum <= last.seqnum,
  );
}

/** More holes than the user journals can fill mean that one was deleted. An archived file has one hole at its end. */
function hasOrphanedHoles(
  { head, tail, entries, isArchived }: JournalFile,
  files: readonly JournalFile[],
): boolean {
  const userJournals = files.filter(
    (file) => file.isUserJournal && file.head.seqnum < tail.seqnum && file.tail.seqnum > head.seqnum,
  );
  const holes = tail.seqnum - head.seqnum + 1 - entries - (isArchived ? 1 : 0);
  return holes > userJournals.reduce((sum, file) => sum + file.entries, 0);
}

/** A file always has its head seqnum. It is known to have the others only if it has no holes. */
function surelyHas({ head, tail, entries }: JournalFile, seqnum: number): boolean {
  const isDense = entries === tail.seqnum - head.seqnum + 1;
  return seqnum === head.seqnum || (isDense && head.seqnum < seqnum && seqnum <= tail.seqnum);
}
