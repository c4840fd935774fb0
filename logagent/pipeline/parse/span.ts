import { type Escaping, escapeLength, NO_ESCAPE, writeEscaped, writeUnescaped } from "./escapes.ts";

/** How a text was unescaped. */
interface Origin {
  readonly escaped: Span;
  readonly escaping: Escaping;
  /**
   * Four numbers for each escape: its start and end in the unescaped text, and then in the escaped one. They are computed on
   * first use, because most texts have no secret.
   */
  escapes: Uint32Array | undefined;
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
    return new Span(text, 0, length, { escaped: this, escaping, escapes: undefined });
  }

  offsetAt(index: number): number {
    const origin = this.#origin;
    if (origin === undefined) return index;
    origin.escapes ??= escapesOf(origin);
    const { escaped, escapes } = origin;
    const after = countUpTo(escapes, 0, index);
    if (after === 0) return escaped.offsetAt(escaped.start + index);
    const last = 4 * (after - 1);
    const pastEscape = index - escapes[last + 1]!;
    // All bytes of an escaped character have the offset of its escape.
    return escaped.offsetAt(pastEscape < 0 ? escapes[last + 2]! : escapes[last + 3]! + pastEscape);
  }

  /** The index of the character that was written at this offset, within [start, end]. */
  indexAt(offset: number): number {
    const index = this.#origin === undefined ? offset : unescapedIndex(this.#origin, offset);
    return Math.min(this.end, Math.max(this.start, index));
  }

  toBuffer(): Buffer {
    return this.bytes.subarray(this.start, this.end);
  }

  toString(): string {
    return this.bytes.toString("utf8", this.start, this.end);
  }
}

/** An offset in a color code gives the index of the character after the code. */
function unescapedIndex(origin: Origin, offset: number): number {
  origin.escapes ??= escapesOf(origin);
  const { escaped, escapes } = origin;
  const at = escaped.indexAt(offset);
  const after = countUpTo(escapes, 2, at);
  if (after === 0) return at - escaped.start;
  const last = 4 * (after - 1);
  const pastEscape = at - escapes[last + 3]!;
  return pastEscape < 0 ? escapes[last]! : escapes[last + 1]! + pastEscape;
}

/** The number of escapes that start at or before `position`. `column` selects one of an escape's four numbers. */
function countUpTo(escapes: Uint32Array, column: 0 | 2, position: number): number {
  let count = 0;
  for (let high = escapes.length / 4; count < high;) {
    const middle = (count + high) >>> 1;
    if (escapes[4 * middle + column]! <= position) count = middle + 1;
    else high = middle;
  }
  return count;
}

const character = Buffer.alloc(4);

function escapesOf({ escaped: { bytes, start, end }, escaping: { mark, read } }: Origin): Uint32Array {
  const escapes: number[] = [];
  for (let at = start, index = 0; at < end;) {
    const one = bytes[at] === mark ? read(bytes, at, end) : NO_ESCAPE;
    const nextIndex = index + (one === NO_ESCAPE ? 1 : writeEscaped(character, 0, one));
    const next = at + (one === NO_ESCAPE ? 1 : escapeLength(one));
    if (one !== NO_ESCAPE) escapes.push(index, nextIndex, at, next);
    at = next;
    index = nextIndex;
  }
  return Uint32Array.from(escapes);
}
