import { type Flush, LINE_START, type LinePosition } from "../../../pipeline/framing/types.ts";
import type { LinePipeline } from "../../../pipeline/rules/line-pipeline.ts";
import type { BytesHash } from "../../../state/checkpoints/checkpoint.ts";
import type { ContentLedger } from "../context/content-ledger.ts";

/** An unfinished line is read again from its start when the file grows. This many bytes a second may be spent on that, for each file. */
export const HELD_LINE_BYTES_PER_SECOND = 8 * 1024 * 1024;

/** The read position in one content. A truncated file gets a new cursor. Times are monotonic milliseconds. */
export class Cursor {
  readonly ledger: ContentLedger;
  /** The next byte to deliver: the start of a line, or of a part of one. */
  offset: number;
  /** The hash of the bytes before `offset`, as they were read. */
  tail: BytesHash;
  /** The position within a line at `offset`. */
  position: LinePosition;
  /** The bytes before this offset hold no further whole line. */
  readTo: number;
  /** Bytes up to here may have been sent under the content's id, also by an earlier run. */
  sentTo: number;
  /** The decoder of the content, and the number of first bytes that it was chosen by. */
  encoding: { readonly pipeline: LinePipeline; readonly headBytes: number } | undefined;
  /** The unfinished end was shipped as it was, when the file had last grown at `grownAtMs`. */
  flushed: { readonly grownAtMs: number; readonly flush: Flush } | undefined;
  #caughtUpAtMs = 0;
  #restsUntilMs = 0;

  constructor(ledger: ContentLedger) {
    const { offset, tail, furthest, position = LINE_START } = ledger.record;
    this.ledger = ledger;
    this.offset = offset;
    this.tail = tail;
    this.position = position;
    this.readTo = offset;
    this.sentTo = furthest?.to ?? 0;
  }

  /** When the end of the file was last reached; 0: never. */
  get caughtUpAtMs(): number {
    return this.#caughtUpAtMs;
  }

  /** Moves past the delivered bytes. */
  advance(to: number, tail: BytesHash, position: LinePosition): void {
    this.offset = to;
    this.tail = tail;
    this.position = position;
  }

  caughtUp(nowMs: number): void {
    this.#caughtUpAtMs = nowMs;
    this.#restsUntilMs =
      nowMs + Math.floor(((this.readTo - this.offset) * 1000) / HELD_LINE_BYTES_PER_SECOND);
  }

  /** False: a long unfinished line was read a moment ago. */
  mayReadOn(nowMs: number): boolean {
    return nowMs >= this.#restsUntilMs;
  }

  /** The bytes from `offset` on are to be read again. */
  rewind(): void {
    this.readTo = this.offset;
  }
}
