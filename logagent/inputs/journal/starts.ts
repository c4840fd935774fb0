import { type Cursor, withoutSeqnum } from "./cursor.ts";
import type { JournalFile } from "./file-header.ts";
import { isAtSameTime, mayBeMoved } from "./moved-entries.ts";
import { isTakenBack, type Place, startOf } from "./place.ts";

/** Where one journalctl begins. */
export interface Start {
  /** Undefined: at the first entry. */
  readonly cursor: Cursor | undefined;
  /** For `--cursor`. */
  readonly text: string | undefined;
  readonly isByTime: boolean;
  /** It is where the copy of the last entry would be. Without that copy the start is another one. */
  readonly needsCopy: boolean;
}

/** Chooses where each journalctl begins, and learns from the starts that were wrong. */
export class Starts {
  /** The cursor whose number has turned out to be that of a later entry. */
  #renumbered: Cursor | undefined;
  /** The cursor whose entry has turned out to have no copy. */
  #notMoved: Cursor | undefined;

  /** `followed`: those of the files that this journalctl reads. */
  next(
    place: Place,
    { files, followed }: Readonly<Record<"files" | "followed", readonly JournalFile[]>>,
  ): Start {
    const { last } = place;
    const needsCopy = last !== undefined && last !== this.#notMoved && mayBeMoved(last, followed);
    const cursor = needsCopy ? last : startOf(place, followed);
    const isByTime =
      cursor !== undefined && (needsCopy || cursor === this.#renumbered || isTakenBack(cursor, files));
    return { cursor, text: isByTime ? withoutSeqnum(cursor) : cursor?.text, isByTime, needsCopy };
  }

  /** `first`: the first entry that journalctl has shown, if any. False: the next one has to begin in another way. */
  confirm({ cursor, isByTime, needsCopy }: Start, first: Cursor | undefined): boolean {
    if (needsCopy && (first === undefined || !isAtSameTime(cursor, first))) this.#notMoved = cursor;
    else if (!isByTime && first !== undefined && isRenumbered(cursor, first)) this.#renumbered = cursor;
    else return true;
    return false;
  }
}

function isRenumbered(start: Cursor | undefined, first: Cursor): boolean {
  if (start?.series !== first.series || start.seqnum !== first.seqnum) return false;
  return start.boot !== first.boot && start.timeUs < first.timeUs;
}
