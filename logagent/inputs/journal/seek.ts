import { type Cursor, isAtSameTime, isFromHeader, parseCursor, withoutSeqnum } from "./cursor.ts";
import { fieldOf, type JournalRecord } from "./export-parser.ts";
import type { JournalFile } from "./file-header.ts";
import { isSeqnumRolledBack, type JournalPosition, startCursorOf } from "./position.ts";

/** The most entries to hold back. journald reads 48 KiB of a stream at a time, which is fewer lines than this. */
const HELD_ENTRIES_MAX = 32_768;

/** Where a journalctl run starts. */
export interface Seek {
  /** Undefined for the head of the journal. */
  readonly cursor: Cursor | undefined;
  /** For `--cursor`. */
  readonly text: string | undefined;
  readonly isByTime: boolean;
  /** The run expects the flushed copy of the last entry. If there is none, it must start elsewhere. */
  readonly needsCopy: boolean;
}

/** Chooses where each journalctl run starts, and remembers the seeks that turned out wrong. */
export class Seeker {
  /** A cursor whose seqnum was reused by a later entry. */
  #renumbered: Cursor | undefined;
  /** A cursor whose entry has no flushed copy. */
  #notFlushed: Cursor | undefined;

  /** `followed` is the subset of `files` that this run reads. */
  next(
    position: JournalPosition,
    { files, followed }: Readonly<Record<"files" | "followed", readonly JournalFile[]>>,
  ): Seek {
    const { last } = position;
    const needsCopy = last !== undefined && last !== this.#notFlushed && mayBeFlushed(last, followed);
    const cursor = needsCopy ? last : startCursorOf(position, followed);
    const isByTime =
      cursor !== undefined && (needsCopy || cursor === this.#renumbered || isSeqnumRolledBack(cursor, files));
    return { cursor, text: isByTime ? withoutSeqnum(cursor) : cursor?.text, isByTime, needsCopy };
  }

  /** Checks the seek against the first entry output, if any. Returns false if the next run must seek differently. */
  confirm({ cursor, isByTime, needsCopy }: Seek, first: Cursor | undefined): boolean {
    if (needsCopy && (first === undefined || !isAtSameTime(cursor, first))) this.#notFlushed = cursor;
    else if (!isByTime && first !== undefined && isRenumbered(cursor, first)) this.#renumbered = cursor;
    else return true;
    return false;
  }
}

function isRenumbered(start: Cursor | undefined, first: Cursor): boolean {
  if (start?.seqnumId !== first.seqnumId || start.seqnum !== first.seqnum) return false;
  return start.bootId !== first.bootId && start.timeUs < first.timeUs;
}

/** A journal entry with its parsed cursor. */
export interface ParsedEntry {
  readonly record: JournalRecord;
  readonly cursor: Cursor;
  /** This entry was read or skipped before a flush renumbered it. */
  readonly isCopy: boolean;
}

/**
 * Drops entries that were already read from /run. journald renumbers entries when it flushes them to /var, so
 * journalctl has to seek by time. Lines that journald read together share a timestamp, and journalctl starts at the
 * first of them. Everything before the copy of the last read entry is therefore a duplicate.
 */
export class FlushDeduplicator {
  /** Undefined once the search is over. */
  #last: Cursor | undefined;
  readonly #sameTimeBefore: number;
  readonly #held: ParsedEntry[] = [];

  /** Pass the position if the copy of its last entry is expected. */
  constructor(position: JournalPosition | undefined) {
    this.#last = position?.last;
    this.#sameTimeBefore = position?.sameTimeBefore ?? 0;
  }

  /** Filters the output of one journalctl run. If the copy never appears, the entries held back are yielded too. */
  *unread(records: readonly JournalRecord[]): Generator<ParsedEntry> {
    for (const record of records) {
      const cursor = parseCursor(fieldOf(record, "__CURSOR") ?? "");
      const last = isAtSameTime(this.#last, cursor) ? this.#last : undefined;
      // `from: end` has taken the cursor from a header, so all lines with its timestamp are old.
      if (last !== undefined && isFromHeader(last)) {
        yield { record, cursor, isCopy: true };
        continue;
      }
      const mayBeCopy = last !== undefined && this.#held.length >= this.#sameTimeBefore;
      const entry = { record, cursor, isCopy: mayBeCopy && withoutSeqnum(last) === withoutSeqnum(cursor) };
      if (entry.isCopy) this.#held.length = 0;
      else if (last !== undefined && this.#held.length < HELD_ENTRIES_MAX) {
        this.#held.push(entry);
        continue;
      }
      if (this.#last !== undefined) yield* this.#held.splice(0);
      this.#last = undefined;
      yield entry;
    }
  }
}

/** Whether the entry is gone and a file may hold its flushed copy. Only systemd 254 keeps the seqnum ID on a flush. */
function mayBeFlushed(last: Cursor, files: readonly JournalFile[]): boolean {
  const filled = files.filter(({ entries }) => entries > 0);
  if (filled.some(({ seqnumId, head }) => seqnumId === last.seqnumId && head.seqnum <= last.seqnum))
    return false;
  return filled.some(
    ({ seqnumId, head, tail }) =>
      last.timeUs <= tail.timeUs &&
      (seqnumId === last.seqnumId ? head.timeUs < last.timeUs : head.timeUs <= last.timeUs),
  );
}
