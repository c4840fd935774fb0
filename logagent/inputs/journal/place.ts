import { type Cursor, cursorAt } from "./cursor.ts";
import type { JournalFile } from "./file-header.ts";

/** How far a task has read the journal. Immutable. */
export interface Place {
  /** The last entry read, if any. */
  readonly last: Cursor | undefined;
  /** The last entry read for each seqnum ID. For its own seqnum ID, `last` takes precedence. */
  readonly earlier: ReadonlyMap<string, Cursor>;
  /** The tail seqnum of each seqnum ID when the task first started. Holes below it predate the task. */
  readonly history: ReadonlyMap<string, number>;
  /** The `tailKeyOf()` keys of files that journalctl can't read to the end. Their loss is already recorded. */
  readonly givenUp: readonly string[];
}

/** The start position of a newly configured entry. */
export function firstPlace(files: readonly JournalFile[], from: "beginning" | "end"): Place {
  const earlier = new Map<string, Cursor>();
  const history = new Map<string, number>();
  for (const [series, ofSeries] of Map.groupBy(files, (file) => file.series)) {
    const { tail } = ofSeries.reduce((a, b) => ((b.tail.seqnum - a.tail.seqnum || b.entries) > 0 ? b : a));
    const [oldest] = ofSeries
      .filter(({ entries }) => entries > 0)
      .sort((a, b) => a.head.seqnum - b.head.seqnum);
    history.set(series, tail.seqnum);
    earlier.set(
      series,
      from === "end" || oldest === undefined ? cursorAt({ series, ...tail }, tail) : before(oldest),
    );
  }
  const [newest] = [...earlier.values()]
    .filter(({ timeUs }) => timeUs > 0)
    .sort((a, b) => b.timeUs - a.timeUs);
  return { last: from === "end" ? newest : undefined, earlier, history, givenUp: [] };
}

export function lastOf({ last, earlier }: Place, series: string): Cursor | undefined {
  return last?.series === series ? last : earlier.get(series);
}

export function movedTo(place: Place, cursor: Cursor): Place {
  const { last, history, givenUp } = place;
  const isSame = last === undefined || last.series === cursor.series;
  const earlier = isSame ? place.earlier : new Map(place.earlier).set(last.series, last);
  return { last: cursor, earlier, history, givenUp };
}

/** Whether the entry was already read. After a power loss, journald may reuse a seqnum in a later boot. */
export function isBehind(place: Place, cursor: Cursor): boolean {
  const last = lastOf(place, cursor.series);
  if (last === undefined || cursor.seqnum > last.seqnum) return false;
  return cursor.boot === last.boot || cursor.timeUs <= last.timeUs;
}

/** Whether the last entry read was written after `files` was scanned. */
export function isBeyond({ last }: Place, files: readonly JournalFile[]): boolean {
  return (
    last !== undefined &&
    files.every(({ series, tail }) => series !== last.series || tail.seqnum < last.seqnum)
  );
}

/** Drops the state of deleted files, so that the position doesn't grow without bound. */
export function pruned(place: Place, files: readonly JournalFile[]): Place {
  const present = new Set(files.flatMap((file) => [endOf(file), file.series]));
  return {
    last: place.last,
    earlier: new Map([...place.earlier].filter(([series]) => present.has(series))),
    history: new Map([...place.history].filter(([series]) => present.has(series))),
    givenUp: place.givenUp.filter((end) => present.has(end)),
  };
}

/** The files that have entries after the position. */
export function unreadFiles(place: Place, files: readonly JournalFile[]): readonly JournalFile[] {
  return files.filter(
    (file) =>
      file.entries > 0 &&
      file.tail.seqnum > (lastOf(place, file.series)?.seqnum ?? 0) &&
      !place.givenUp.includes(endOf(file)),
  );
}

/** Includes the tail seqnum, so that an abandoned file is read again when it grows. */
export function endOf({ id, tail }: JournalFile): string {
  return `${id}:${tail.seqnum}`;
}

/** The unread entries and bytes, interpolated within a file. */
export function backlogOf(place: Place, files: readonly JournalFile[]): { entries: number; bytes: number } {
  const backlog = { entries: 0, bytes: 0 };
  for (const { series, entries, bytes, head, tail } of unreadFiles(place, files)) {
    const readTo = Math.max(head.seqnum - 1, lastOf(place, series)?.seqnum ?? 0);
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
export function startOf(place: Place, files: readonly JournalFile[]): Cursor | undefined {
  const { last } = place;
  if (last === undefined) return undefined;
  return unreadFiles(place, files)
    .filter(({ series, isOfUser, tail }) => series !== last.series && !isOfUser && tail.boot !== last.boot)
    .map((file) => lastOf(place, file.series) ?? before(file))
    .reduce((a, b) => (b.timeUs < a.timeUs ? b : a), last);
}

/**
 * The files for the next journalctl run. It accepts one directory, but the local journal has two. Picks the first with
 * unread entries, or else the one that held the last entry.
 */
export function filesToFollow(place: Place, files: readonly JournalFile[]): readonly JournalFile[] {
  const chosen =
    unreadFiles(place, files)[0] ?? files.find(({ series }) => series === place.last?.series) ?? files.at(-1);
  return files.filter(({ directory }) => directory === chosen?.directory);
}

/** Whether a power loss rolled the counter back below this seqnum. Seeking to it finds nothing, or a later entry. */
export function isTakenBack({ series, seqnum }: Cursor, files: readonly JournalFile[]): boolean {
  const ofSeries = files.filter((file) => file.series === series);
  return ofSeries.length > 0 && ofSeries.every(({ tail }) => tail.seqnum < seqnum);
}

function before({ series, head }: JournalFile): Cursor {
  return cursorAt({ series, seqnum: Math.max(0, head.seqnum - 1), timeUs: head.timeUs });
}
