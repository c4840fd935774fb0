import { type Cursor, parseCursor, withoutSeqnum } from "./cursor.ts";
import { fieldOf, type JournalRecord } from "./export-parser.ts";
import type { JournalFile } from "./file-header.ts";

/** The most entries to hold back. journald reads 48 KiB of a stream at a time, which is fewer lines than this. */
const HELD_ENTRIES_MAX = 32_768;

/** A journal entry with its parsed cursor. */
export interface ParsedEntry {
  readonly record: JournalRecord;
  readonly cursor: Cursor;
  /** This is the last entry that was read, renumbered by a flush. */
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
  readonly #held: ParsedEntry[] = [];

  /** `last` is the entry whose copy is expected, if any. */
  constructor(last: Cursor | undefined) {
    this.#last = last;
  }

  /** Filters the output of one journalctl run. If the copy never appears, the entries held back are yielded too. */
  *unread(records: readonly JournalRecord[]): Generator<ParsedEntry> {
    for (const record of records) {
      const cursor = parseCursor(fieldOf(record, "__CURSOR") ?? "");
      const entry = { record, cursor, isCopy: this.#last !== undefined && isCopyOf(this.#last, cursor) };
      if (entry.isCopy) this.#held.length = 0;
      else if (isAtSameTime(this.#last, cursor) && this.#held.length < HELD_ENTRIES_MAX) {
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
export function mayBeFlushed(last: Cursor, files: readonly JournalFile[]): boolean {
  const filled = files.filter(({ entries }) => entries > 0);
  if (filled.some(({ seqnumId, head }) => seqnumId === last.seqnumId && head.seqnum <= last.seqnum))
    return false;
  return filled.some(
    ({ seqnumId, head, tail }) =>
      last.timeUs <= tail.timeUs &&
      (seqnumId === last.seqnumId ? head.timeUs < last.timeUs : head.timeUs <= last.timeUs),
  );
}

export function isAtSameTime(last: Cursor | undefined, { bootId, timeUs }: Cursor): boolean {
  return last?.timeUs === timeUs && last.bootId === bootId;
}

/** A prefix match, because a cursor built from a file header lacks the trailing entry hash. */
function isCopyOf(original: Cursor, cursor: Cursor): boolean {
  return `${withoutSeqnum(cursor)};`.startsWith(`${withoutSeqnum(original)};`);
}
