import { type Cursor, cursorAt } from "./cursor.ts";
import type { JournalFile } from "./file-header.ts";

/** How far an entry of the config has got in the journal. A value: each step makes a new one. */
export interface Place {
  /** The entry that was read last. Undefined: none yet. */
  readonly last: Cursor | undefined;
  /** By series, the entry that was read last. For the series of `last`, `last` counts. */
  readonly earlier: ReadonlyMap<string, Cursor>;
  /** By series, the last sequence number that was there at the first start. Holes below it are older than the entry. */
  readonly history: ReadonlyMap<string, number>;
  /** The ends of files that journalctl does not reach, as `endOf()` names them. Their loss is recorded. */
  readonly givenUp: readonly string[];
}

/** Where a new entry of the config begins. */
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

/** Was this entry read before `place`? After a power cut journald may give a number a second time, in a later boot. */
export function isBehind(place: Place, cursor: Cursor): boolean {
  const last = lastOf(place, cursor.series);
  if (last === undefined || cursor.seqnum > last.seqnum) return false;
  return cursor.boot === last.boot || cursor.timeUs <= last.timeUs;
}

/** Was the last entry written after the files were looked at? */
export function isBeyond({ last }: Place, files: readonly JournalFile[]): boolean {
  return (
    last !== undefined &&
    files.every(({ series, tail }) => series !== last.series || tail.seqnum < last.seqnum)
  );
}

/** Forgets what no file has any more, so that a place does not grow for ever. */
export function pruned(place: Place, files: readonly JournalFile[]): Place {
  const present = new Set(files.flatMap((file) => [endOf(file), file.series]));
  return {
    last: place.last,
    earlier: new Map([...place.earlier].filter(([series]) => present.has(series))),
    history: new Map([...place.history].filter(([series]) => present.has(series))),
    givenUp: place.givenUp.filter((end) => present.has(end)),
  };
}

/** The files that have entries behind the place. */
export function unreadFiles(place: Place, files: readonly JournalFile[]): readonly JournalFile[] {
  return files.filter(
    (file) =>
      file.entries > 0 &&
      file.tail.seqnum > (lastOf(place, file.series)?.seqnum ?? 0) &&
      !place.givenUp.includes(endOf(file)),
  );
}

/** Names a file with its last entry. So a file that was given up counts again when it grows. */
export function endOf({ id, tail }: JournalFile): string {
  return `${id}:${tail.seqnum}`;
}

/** What is still to be read. Within a file it is an estimate. */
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
 * Where journalctl has to begin; undefined: at the first entry. It orders other series and other boots by the wall clock. So it would
 * pass over a series whose clock is behind, and it begins with the earliest one that has something unread.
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
 * The files that the next journalctl reads. It takes one directory, and a machine has two. The first with something unread has its
 * turn, or else the one in which the last entry was.
 */
export function filesToFollow(place: Place, files: readonly JournalFile[]): readonly JournalFile[] {
  const chosen =
    unreadFiles(place, files)[0] ?? files.find(({ series }) => series === place.last?.series) ?? files.at(-1);
  return files.filter(({ directory }) => directory === chosen?.directory);
}

/** Has a power cut taken back the number of this entry? Then the number finds nothing, or an entry that was written later. */
export function isTakenBack({ series, seqnum }: Cursor, files: readonly JournalFile[]): boolean {
  const ofSeries = files.filter((file) => file.series === series);
  return ofSeries.length > 0 && ofSeries.every(({ tail }) => tail.seqnum < seqnum);
}

function before({ series, head }: JournalFile): Cursor {
  return cursorAt({ series, seqnum: Math.max(0, head.seqnum - 1), timeUs: head.timeUs });
}
