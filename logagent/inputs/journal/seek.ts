import { type Cursor, withoutSeqnum } from "./cursor.ts";
import type { JournalFile } from "./file-header.ts";
import { isAtSameTime, mayBeFlushed } from "./moved-entries.ts";
import { isSeqnumRolledBack, type JournalPosition, startCursorOf } from "./position.ts";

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
