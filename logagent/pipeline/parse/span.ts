import { type Escaping, escapeLength, NO_ESCAPE, writeEscaped } from "./escapes.ts";

/**
 * The text `bytes[start, end)`, which was cut or unescaped from a record, and knows where each of its bytes came from.
 * An *index* is a position in `bytes`. An *offset* is a position in the record's buffer.
 */
export class Span {
  readonly bytes: Buffer;
  readonly start: number;
  readonly end: number;
  /** By index, ascending. Undefined if `bytes` is the record's buffer. */
  readonly #offsets: readonly number[] | undefined;

  constructor(bytes: Buffer, start = 0, end = bytes.length, offsets?: readonly number[]) {
    this.bytes = bytes;
    this.start = start;
    this.end = end;
    this.#offsets = offsets;
  }

  slice(start: number, end: number): Span {
    return new Span(this.bytes, start, end, this.#offsets);
  }

  /** Returns this span itself if it has no escapes. */
  unescaped({ mark, read }: Escaping): Span {
    const { bytes, start, end } = this;
    let first = start;
    while (first < end && (bytes[first] !== mark || read(bytes, first, end) === NO_ESCAPE)) first += 1;
    if (first === end) return this;
    const text = Buffer.allocUnsafe(end - start);
    const offsets: number[] = [];
    let length = 0;
    for (let at = start; at < end; ) {
      const escaped = bytes[at] === mark ? read(bytes, at, end) : NO_ESCAPE;
      if (escaped === NO_ESCAPE) text[length++] = bytes[at]!;
      else length = writeEscaped(text, length, escaped);
      while (offsets.length < length) offsets.push(this.offsetAt(at));
      at += escaped === NO_ESCAPE ? 1 : escapeLength(escaped);
    }
    offsets.push(this.offsetAt(end));
    return new Span(text, 0, length, offsets);
  }

  offsetAt(index: number): number {
    return this.#offsets === undefined ? index : this.#offsets[index]!;
  }

  /** The index of the character that was written at this offset, within [start, end]. */
  indexAt(offset: number): number {
    let [low, high] = [this.start, this.end];
    if (this.#offsets === undefined) return Math.min(high, Math.max(low, offset));
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if (this.#offsets[middle]! <= offset) low = middle;
      else high = middle - 1;
    }
    while (low > this.start && this.#offsets[low - 1] === this.#offsets[low]) low -= 1;
    return low;
  }

  toBuffer(): Buffer {
    return this.bytes.subarray(this.start, this.end);
  }

  toString(): string {
    return this.bytes.toString("utf8", this.start, this.end);
  }
}
