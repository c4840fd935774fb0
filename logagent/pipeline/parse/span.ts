import { type Escaping, escapeLength, NO_ESCAPE, writeEscaped, writeUnescaped } from "./escapes.ts";

/** How a text was unescaped. */
interface Origin {
  readonly escaped: Span;
  readonly escaping: Escaping;
  /** By index, ascending. They are computed on first use, because most texts have no secret. */
  offsets: readonly number[] | undefined;
}

/**
 * The text `bytes[start, end)`, which was cut or unescaped from a record, and knows where each of its bytes came from.
 * An *index* is a position in `bytes`. An *offset* is a position in the record's buffer.
 */
export class Span {
  readonly bytes: Buffer;
  readonly start: number;
  readonly end: number;
  /** Undefined if `bytes` is the record's buffer. */
  readonly #origin: Origin | undefined;

  constructor(bytes: Buffer, start = 0, end = bytes.length, origin?: Origin) {
    this.bytes = bytes;
    this.start = start;
    this.end = end;
    this.#origin = origin;
  }

  slice(start: number, end: number): Span {
    return new Span(this.bytes, start, end, this.#origin);
  }

  /** Returns this span itself if it has no escapes. */
  unescaped(escaping: Escaping): Span {
    const { bytes, start, end } = this;
    const { mark, read } = escaping;
    let first = start;
    while (first < end && (bytes[first] !== mark || read(bytes, first, end) === NO_ESCAPE)) first += 1;
    if (first === end) return this;
    const text = Buffer.allocUnsafe(end - start);
    const length = writeUnescaped(text, 0, bytes, start, end, escaping);
    return new Span(text, 0, length, { escaped: this, escaping, offsets: undefined });
  }

  offsetAt(index: number): number {
    const origin = this.#origin;
    if (origin === undefined) return index;
    origin.offsets ??= offsetsOf(origin);
    return origin.offsets[index]!;
  }

  /** The index of the character that was written at this offset, within [start, end]. */
  indexAt(offset: number): number {
    let [low, high] = [this.start, this.end];
    if (this.#origin === undefined) return Math.min(high, Math.max(low, offset));
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if (this.offsetAt(middle) <= offset) low = middle;
      else high = middle - 1;
    }
    while (low > this.start && this.offsetAt(low - 1) === this.offsetAt(low)) low -= 1;
    return low;
  }

  toBuffer(): Buffer {
    return this.bytes.subarray(this.start, this.end);
  }

  toString(): string {
    return this.bytes.toString("utf8", this.start, this.end);
  }
}

const character = Buffer.alloc(4);

/** All bytes of an escaped character have the offset of its escape. */
function offsetsOf({ escaped, escaping: { mark, read } }: Origin): readonly number[] {
  const { bytes, start, end } = escaped;
  const offsets: number[] = [];
  for (let at = start; at < end; ) {
    const one = bytes[at] === mark ? read(bytes, at, end) : NO_ESCAPE;
    const length = one === NO_ESCAPE ? 1 : writeEscaped(character, 0, one);
    for (let i = 0; i < length; i++) offsets.push(escaped.offsetAt(at));
    at += one === NO_ESCAPE ? 1 : escapeLength(one);
  }
  offsets.push(escaped.offsetAt(end));
  return offsets;
}
