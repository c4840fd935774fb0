import { type Cursor, cursorAt, isAtSameTime } from "./cursor.ts";
import type { JournalFile } from "./file-header.ts";

/** How far a task has read the journal. Immutable. */
export interface JournalPosition {
  /** The last entry read, if any. */
  readonly last: Cursor | undefined;
  /** At least this many entries just before `last` have its timestamp. After a flush, only this count tells its copy from that of an equal line. */
  readonly sameTimeBefore: number;
  /** The last entry read for each seqnum ID. For its own seqnum ID, `last` takes precedence. */
  readonly lastBySeqnumId: ReadonlyMap<string, Cursor>;
  /** The tail seqnum of each seqnum ID when the task first started. Holes below it predate the task. */
  readonly initialTails: ReadonlyMap<string, number>;
  /** The `tailKeyOf()` keys of files that journalctl can't read to the end. Their loss is already recorded. */
  readonly abandoned: readonly string[];
}

/** The start position of a newly configured entry. */
export function initialPosition(files: readonly JournalFile[], from: "beginning" | "end"): JournalPosition {
  const lastBySeqnumId = new Map<string, Cursor>();
  const initialTails = new Map<string, number>();
  for (const [seqnumId, sameId] of Map.groupBy(files, (file) => file.seqnumId)) {
    const { tail } = sameId.reduce((a, b) => ((b.tail.seqnum - a.tail.seqnum || b.entries) > 0 ? b : a));
    const [oldest] = sameId
      .filter(({ entries }) => entries > 0)
      .sort((a, b) => a.head.seqnum - b.head.seqnum);
    initialTails.set(seqnumId, tail.seqnum);
    lastBySeqnumId.set(
      seqnumId,
      from === "end" || oldest === undefined ? cursorAt({ seqnumId, ...tail }, tail) : cursorBefore(oldest),
    );
  }
  const [newest] = [...lastBySeqnumId.values()]
    .filter(({ timeUs }) => timeUs > 0)
    .sort((a, b) => b.timeUs - a.timeUs);
  const last = from === "end" ? newest : undefined;
  return { last, sameTimeBefore: 0, lastBySeqnumId, initialTails, abandoned: [] };
}

export function lastCursorOf(
  { last, lastBySeqnumId }: JournalPosition,
  seqnumId: string,
): Cursor | undefined {
  return last?.seqnumId === seqnumId ? last : lastBySeqnumId.get(seqnumId);
}

export function advancedTo(position: JournalPosition, cursor: Cursor): JournalPosition {
  const { last, initialTails, abandoned } = position;
  const isSame = last === undefined || last.seqnumId === cursor.seqnumId;
  const lastBySeqnumId = isSame
    ? position.lastBySeqnumId
    : new Map(position.lastBySeqnumId).set(last.seqnumId, last);
  const isInBatch = isSame && last?.seqnum === cursor.seqnum - 1 && isAtSameTime(last, cursor);
  const sameTimeBefore = isInBatch ? position.sameTimeBefore + 1 : 0;
  return { last: cursor, sameTimeBefore, lastBySeqnumId, initialTails, abandoned };
}

/** Whether the entry was already read. After a power loss, journald may reuse a seqnum in a later boot. */
export function wasRead(position: JournalPosition, cursor: Cursor): boolean {
  const last = lastCursorOf(position, cursor.seqnumId);
  if (last === undefined || cursor.seqnum > last.seqnum) return false;
  return cursor.bootId === last.bootId || cursor.timeUs <= last.timeUs;
}

/** Whether the last entry read was written after `files` was scanned. */
export function isPastFiles({ last }: JournalPosition, files: readonly JournalFile[]): boolean {
  return (
    last !== undefined &&
    files.every(({ seqnumId, tail }) => seqnumId !== last.seqnumId || tail.seqnum < last.seqnum)
  );
}

/** Drops the state of deleted files, so that the position doesn't grow without bound. */
export function pruned(position: JournalPosition, files: readonly JournalFile[]): JournalPosition {
  const present = new Set(files.flatMap((file) => [tailKeyOf(file), file.seqnumId]));
  return {
    ...position,
    lastBySeqnumId: new Map([...position.lastBySeqnumId].filter(([seqnumId]) => present.has(seqnumId))),
    initialTails: new Map([...position.initialTails].filter(([seqnumId]) => present.has(seqnumId))),
    abandoned: position.abandoned.filter((end) => present.has(end)),
  };
}

/** The files that have entries after the position. */
export function unreadFiles(
  position: JournalPosition,
  files: readonly JournalFile[],
): readonly JournalFile[] {
  const copies = partialCopies(position, files);
  return files.filter(
    (file) =>
      file.entries > 0 &&
      !copies.includes(file) &&
      file.tail.seqnum > (lastCursorOf(position, file.seqnumId)?.seqnum ?? 0) &&
      !position.abandoned.includes(tailKeyOf(file)),
  );
}

/**
 * The files in /var that end with copies of entries that were read from /run, because a flush is under way or has failed. Until it
 * has copied the last entry read, they can't be told from new entries. `files` lists /run last.
 */
export function partialCopies(
  { last }: JournalPosition,
  files: readonly JournalFile[],
): readonly JournalFile[] {
  const runtime = files.at(-1)?.directory;
  const sources = files.filter(({ directory, entries }) => directory === runtime && entries > 0);
  if (last === undefined || !sources.some((file) => holds(file, last))) return [];
  const fromUs = Math.min(...sources.map(({ head }) => head.timeUs));
  return files.filter(
    ({ directory, tail }) => directory !== runtime && fromUs <= tail.timeUs && tail.timeUs < last.timeUs,
  );
}

/**
 * Those files of an `earlier` scan that the position has yet to pass. A flush renumbers entries, so no seqnum ever reaches the end of
 * a file that it has removed. A later entry of the same boot then shows that the copies are read.
 */
export function pendingFiles(
  position: JournalPosition,
  { earlier, present }: Readonly<Record<"earlier" | "present", readonly JournalFile[]>>,
): readonly JournalFile[] {
  const { last } = position;
  const isPassed = ({ seqnumId, tail }: JournalFile) =>
    last?.bootId === tail.bootId &&
    last.monotonicUs > tail.monotonicUs &&
    !present.some((file) => file.seqnumId === seqnumId);
  return unreadFiles(position, earlier).filter((file) => !isPassed(file));
}

/** Includes the tail seqnum, so that an abandoned file is read again when it grows. */
export function tailKeyOf({ id, tail }: JournalFile): string {
  return `${id}:${tail.seqnum}`;
}

/** The unread entries and bytes, interpolated within a file. */
export function backlogOf(
  position: JournalPosition,
  files: readonly JournalFile[],
): { entries: number; bytes: number } {
  const backlog = { entries: 0, bytes: 0 };
  for (const { seqnumId, entries, bytes, head, tail } of unreadFiles(position, files)) {
    const readTo = Math.max(head.seqnum - 1, lastCursorOf(position, seqnumId)?.seqnum ?? 0);
    const share = (tail.seqnum - readTo) / Math.max(1, tail.seqnum - head.seqnum + 1);
    backlog.entries += Math.max(1, Math.round(entries * share));
    backlog.bytes += Math.max(1, Math.round(bytes * share));
  }
  return backlog;
}

/**
 * Where journalctl must start, or undefined for the head. journalctl orders entries of different seqnum IDs and boots
 * by wall clock, and would skip those whose clock was behind. So start at the earliest seqnum ID that has unread
 * entries.
 */
export function startCursorOf(position: JournalPosition, files: readonly JournalFile[]): Cursor | undefined {
  const { last } = position;
  if (last === undefined) return undefined;
  return unreadFiles(position, files)
    .filter(
      ({ seqnumId, isUserJournal, tail }) =>
        seqnumId !== last.seqnumId && !isUserJournal && tail.bootId !== last.bootId,
    )
    .map((file) => lastCursorOf(position, file.seqnumId) ?? cursorBefore(file))
    .reduce((a, b) => (b.timeUs < a.timeUs ? b : a), last);
}

/**
 * The files for the next journalctl run. It accepts one directory, but the local journal has two. Picks the first with
 * unread entries, or else the one that held the last entry.
 */
export function filesToFollow(
  position: JournalPosition,
  files: readonly JournalFile[],
): readonly JournalFile[] {
  const chosen =
    unreadFiles(position, files)[0] ??
    files.find((file) => holds(file, position.last)) ??
    files.find(({ seqnumId }) => seqnumId === position.last?.seqnumId) ??
    files.at(-1);
  return files.filter(({ directory }) => directory === chosen?.directory);
}

/** Whether a power loss rolled the counter back below this seqnum. Seeking to it finds nothing, or a later entry. */
export function isSeqnumRolledBack({ seqnumId, seqnum }: Cursor, files: readonly JournalFile[]): boolean {
  const sameId = files.filter((file) => file.seqnumId === seqnumId);
  return sameId.length > 0 && sameId.every(({ tail }) => tail.seqnum < seqnum);
}

function holds({ seqnumId, entries, head, tail }: JournalFile, entry: Cursor | undefined): boolean {
  return (
    entries > 0 && seqnumId === entry?.seqnumId && head.seqnum <= entry.seqnum && entry.seqnum <= tail.seqnum
  );
}

function cursorBefore({ seqnumId, head }: JournalFile): Cursor {
  return cursorAt({ seqnumId, seqnum: Math.max(0, head.seqnum - 1), timeUs: head.timeUs });
}
