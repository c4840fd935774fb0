import type { Entry } from "../../../conf/collect/entry.ts";
import type { Text } from "../encode/byte-writer.ts";
import { CLOSED, COMPLETE, type LineJoiner } from "../framing/joiner.ts";
import { type GroupVerdict, type LinePosition, STREAM_NAMES } from "../framing/types.ts";
import { GROUP_PARTS_MAX, LOOK_AHEAD_BYTES } from "./look-ahead.ts";
import type { Decision, Piece } from "./text-filter.ts";

const LF = 10;
const CR = 13;
/** Without its first line, the rest of a stack trace may be framed as many short records. */
const NEAR_BYTES = 16 * 1024;

type GroupPiece = Omit<Piece, "mayWait"> & { readonly isTruncated: boolean };

/**
 * Carries a match of `include` or `exclude` to the records that continue its multiline group after a timeout, or after a
 * split or truncated line. The joiner's state is carried too, so the result does not depend on the bytes before a run.
 */
export class GroupVerdicts {
  readonly #entry: Entry;
  readonly #joiner: LineJoiner;
  /** By stream. */
  readonly #verdicts: (GroupVerdict | undefined)[];
  #replaced: GroupVerdict | undefined;

  constructor(entry: Entry, joiner: LineJoiner, position: LinePosition | undefined) {
    this.#entry = entry;
    this.#joiner = joiner;
    this.#verdicts = STREAM_NAMES.map((name) => {
      const saved = position?.groups?.[name];
      return saved?.preset === entry.multiline?.preset ? saved : undefined;
    });
  }

  /** Call this for every record, in order. `own` is the decision without the group's verdict, and `text` is in UTF-8. */
  decide(own: Decision, text: Text, piece: GroupPiece): Decision {
    const previous = this.#verdicts[piece.stream];
    this.#replaced = previous;
    const carried = previous && this.#carriedOver(previous, text.toBuffer(), piece);
    const inherited = carried?.isTentative ? undefined : carried;
    const isIncluded = this.#entry.include.length > 0 && (own === "keep" || own === "keep late");
    let next = carried;
    if (own === "exclude" || (isIncluded && !inherited?.isExcluded)) {
      const preset = this.#entry.multiline?.preset;
      const state = inherited?.state ?? this.#join(undefined, text.toBuffer()).state;
      next = {
        isExcluded: own === "exclude",
        offset: piece.offset,
        followers: 0,
        state,
        ...(preset && { preset }),
      };
    }
    this.#verdicts[piece.stream] =
      next && this.#mayHaveEnded(text, piece) ? { ...next, state: CLOSED } : next;
    if (inherited === undefined) return own;
    if (inherited.isExcluded) return "exclude";
    return own === "include" || own === "keep late" ? "keep" : own;
  }

  /** Reverts the last `decide()`, because its record is left for the next run. */
  undo(stream: number): void {
    this.#verdicts[stream] = this.#replaced;
  }

  savedIn(position: LinePosition): LinePosition {
    const saved = this.#verdicts.flatMap((verdict, stream) =>
      verdict === undefined ? [] : [[STREAM_NAMES[stream]!, verdict] as const],
    );
    return saved.length === 0 ? position : { ...position, groups: Object.fromEntries(saved) };
  }

  /** The verdict after this record, if the record continues the group. */
  #carriedOver(verdict: GroupVerdict, text: Buffer, piece: GroupPiece): GroupVerdict | undefined {
    if (isRestOfLine(piece)) return verdict;
    if (!isInReach(verdict, piece)) return undefined;
    const { state, isConfirmed } = this.#join(verdict.state, text);
    if (state === CLOSED && !isConfirmed) return undefined;
    return { ...verdict, state, followers: verdict.followers + 1, isTentative: !isConfirmed };
  }

  /** Feeds a record's lines to the joiner. Without `from`, the first line begins a group. */
  #join(from: number | undefined, bytes: Buffer): { readonly state: number; readonly isConfirmed: boolean } {
    const joiner = this.#joiner;
    const classify = joiner.classifier(bytes);
    let state = from;
    let isConfirmed = false;
    for (let start = 0; start <= bytes.length && state !== CLOSED;) {
      const newline = bytes.indexOf(LF, start);
      const end = newline === -1 ? bytes.length : newline;
      const kind = classify({ bytes, start, end: bytes[newline - 1] === CR ? end - 1 : end });
      state = state === undefined ? joiner.begin(kind) : joiner.join(state, kind);
      if (state === undefined || state === COMPLETE) return { state: CLOSED, isConfirmed };
      isConfirmed ||= state === CLOSED || !joiner.isTentative(state);
      start = end + 1;
    }
    return { state: state ?? CLOSED, isConfirmed };
  }

  /** The joiner has seen only the start of a long line, but `multiline.end` may match its rest. */
  #mayHaveEnded(text: Text, piece: GroupPiece): boolean {
    if (this.#entry.multiline?.end === undefined) return false;
    if (piece.isTruncated) return true;
    if (!isRestOfLine(piece)) return false;
    const line = Buffer.concat([piece.earlier ?? Buffer.alloc(0), text.toBuffer()]);
    return this.#join(undefined, line).state === CLOSED;
  }
}

function isRestOfLine({ part }: GroupPiece): boolean {
  return part?.of === "line" && part.part > 1;
}

/** The counts limit the harm of a wrong `multiline` pattern. The distance keeps the match within a replay's lead. */
function isInReach(verdict: GroupVerdict, { offset, part }: GroupPiece): boolean {
  if (verdict.followers >= GROUP_PARTS_MAX && offset >= verdict.offset + NEAR_BYTES) return false;
  if (part !== undefined && part.part > GROUP_PARTS_MAX) return false;
  return offset >= verdict.offset && offset < verdict.offset + LOOK_AHEAD_BYTES;
}
