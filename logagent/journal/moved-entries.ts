import { type Cursor, isCopyOf, parseCursor } from "./cursor.ts";
import { fieldOf, type JournalRecord } from "./export-parser.ts";
import type { JournalFile } from "./file-header.ts";

/** So many entries are held back. journald reads 48 KiB of a program's output at a time, which are fewer lines. */
const HELD_ENTRIES_MAX = 32_768;

/** An entry, and where it stands. */
interface ShownEntry {
  readonly record: JournalRecord;
  readonly cursor: Cursor;
}

/**
 * journald gives new numbers to the entries that it moves from /run to /var, so journalctl finds the last one that was read by its time.
 * All lines that journald has read at once have the same time, and journalctl begins with the first. This drops those before the copy.
 */
export class MovedEntries {
  /** Undefined: the search is over. */
  #last: Cursor | undefined;
  readonly #held: ShownEntry[] = [];

  constructor(last: Cursor | undefined) {
    this.#last = last;
  }

  /** Takes what one journalctl shows, and gives it on. What was held back for a copy that does not come is given on too. */
  *unread(records: readonly JournalRecord[]): Generator<ShownEntry> {
    for (const record of records) {
      const entry = { record, cursor: parseCursor(fieldOf(record, "__CURSOR") ?? "") };
      if (isCopyOf(this.#last, entry.cursor)) this.#held.length = 0;
      else if (isAtSameTime(this.#last, entry.cursor) && this.#held.length < HELD_ENTRIES_MAX) {
        this.#held.push(entry);
        continue;
      }
      if (this.#last !== undefined) yield* this.#held.splice(0);
      this.#last = undefined;
      yield entry;
    }
  }
}

/** Is the series of this entry gone, and may one of the files have its copy? */
export function mayBeMoved(last: Cursor, files: readonly JournalFile[]): boolean {
  if (files.some(({ series }) => series === last.series)) return false;
  return files.some(
    ({ entries, head, tail }) => entries > 0 && head.timeUs <= last.timeUs && last.timeUs <= tail.timeUs,
  );
}

/** Is the entry of the same moment as `last`, in another series? */
export function isAtSameTime(last: Cursor | undefined, { series, boot, timeUs }: Cursor): boolean {
  return last?.timeUs === timeUs && last.boot === boot && last.series !== series;
}
