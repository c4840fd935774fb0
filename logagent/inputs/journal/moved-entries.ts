import { type Cursor, parseCursor, withoutSeqnum } from "./cursor.ts";
import { fieldOf, type JournalRecord } from "./export-parser.ts";
import type { JournalFile } from "./file-header.ts";

/** So many entries are held back. journald reads 48 KiB of a program's output at a time, which are fewer lines. */
const HELD_ENTRIES_MAX = 32_768;

/** An entry, and where it stands. */
export interface ShownEntry {
  readonly record: JournalRecord;
  readonly cursor: Cursor;
  /** It is the entry that was read last, under its new number. */
  readonly isCopy: boolean;
}

/**
 * journald gives new numbers to the entries that it moves from /run to /var, so journalctl finds the last one that was read by its time.
 * All lines that journald has read at once have the same time, and journalctl begins with the first. This drops those before the copy.
 */
export class MovedEntries {
  /** Undefined: the search is over. */
  #last: Cursor | undefined;
  readonly #held: ShownEntry[] = [];

  /** `last`: the entry whose copy is looked for, if any. */
  constructor(last: Cursor | undefined) {
    this.#last = last;
  }

  /** Takes what one journalctl shows, and gives it on. What was held back for a copy that does not come is given on too. */
  *unread(records: readonly JournalRecord[]): Generator<ShownEntry> {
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

/** Is this entry gone from its place, and may one of the files have its copy? systemd 254 keeps the series, and others change it. */
export function mayBeMoved(last: Cursor, files: readonly JournalFile[]): boolean {
  const filled = files.filter(({ entries }) => entries > 0);
  if (filled.some(({ series, head }) => series === last.series && head.seqnum <= last.seqnum)) return false;
  return filled.some(
    ({ series, head, tail }) =>
      last.timeUs <= tail.timeUs &&
      (series === last.series ? head.timeUs < last.timeUs : head.timeUs <= last.timeUs),
  );
}

export function isAtSameTime(last: Cursor | undefined, { boot, timeUs }: Cursor): boolean {
  return last?.timeUs === timeUs && last.boot === boot;
}

/** A cursor ends with a hash of its entry, unless it is made from the header of a file. */
function isCopyOf(original: Cursor, cursor: Cursor): boolean {
  return `${withoutSeqnum(cursor)};`.startsWith(`${withoutSeqnum(original)};`);
}
