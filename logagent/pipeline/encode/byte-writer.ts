import { utf8Length } from "../../../base/text/utf8.ts";

/** A larger buffer is not kept for reuse. */
const KEPT_BYTES_MAX = 1024 * 1024;
/** Copies use whole words, so they may run past their end by less than this. */
const SLACK_BYTES = 8;
/** From this size on, a native copy is faster than a loop. */
const NATIVE_COPY_BYTES_MIN = 128;
/** `\u001f` is the longest output for one byte. */
const ESCAPE_BYTES_MAX = 6;
const LF = 0x0a;
const CR = 0x0d;
const SPACE = 0x20;
const QUOTE = 0x22;
const ESCAPED_QUOTE = 0x5c22;
/** The high bit of each byte of an int32. */
const HIGH_BITS = 0x8080_8080 | 0;
const REPLACEMENT = Buffer.from("\ufffd");
const EMPTY = Buffer.alloc(0);
const EMPTY_VIEW = viewOf(EMPTY);
/** The JSON escape of each ASCII character that needs one. */
const ESCAPES = Array.from({ length: 0x80 }, (_, byte) => {
  const escaped = JSON.stringify(String.fromCharCode(byte)).slice(1, -1);
  return escaped.length > 1 ? Buffer.from(escaped) : undefined;
});

const kept = new WeakMap<object, Buffer>();

/** Bytes that can also be read a word at a time. */
export interface ByteSource {
  readonly bytes: Buffer;
  readonly view: DataView;
}

/** The text `bytes[start, end)`. It is moved from line to line, so that no object is allocated for each. */
export class Text implements ByteSource {
  bytes: Buffer = EMPTY;
  view = EMPTY_VIEW;
  start = 0;
  end = 0;
  /** False if the text is known to have no ESC byte, which saves a search in each line. */
  mayHaveColors = true;

  moveTo(bytes: Buffer, start = 0, end = bytes.length): void {
    if (bytes !== this.bytes) {
      this.bytes = bytes;
      this.view = viewOf(bytes);
    }
    this.start = start;
    this.end = end;
    this.mayHaveColors = true;
  }

  toBuffer(): Buffer {
    return this.bytes.subarray(this.start, this.end);
  }

  toString(): string {
    return this.bytes.toString("utf8", this.start, this.end);
  }
}

/** A growable, append-only byte buffer. Its content is `bytes[0, length)`. */
export class ByteWriter implements ByteSource {
  bytes: Buffer = EMPTY;
  view = EMPTY_VIEW;
  length = 0;
  readonly #owner: object | undefined;

  /** Reuses the buffer of the previous writer with the same `owner`, which invalidates that writer. */
  constructor(capacity = 0, owner?: object) {
    this.#owner = owner;
    const reused = owner && kept.get(owner);
    if (reused !== undefined) this.#use(reused);
    else if (capacity > 0) this.#grow(capacity);
  }

  /** A view that is valid until the next write. */
  get written(): Buffer {
    return this.bytes.subarray(0, this.length);
  }

  clear(): void {
    this.length = 0;
    if (this.bytes.length > KEPT_BYTES_MAX) this.#use(EMPTY);
  }

  /** Makes room for `count` more bytes. */
  reserve(count: number): void {
    if (this.length + count + SLACK_BYTES > this.bytes.length) this.#grow(this.length + count + SLACK_BYTES);
  }

  byte(byte: number): void {
    this.reserve(1);
    this.bytes[this.length++] = byte;
  }

  write(bytes: Uint8Array): void {
    this.reserve(bytes.length);
    this.bytes.set(bytes, this.length);
    this.length += bytes.length;
  }

  /** Writes the first `length` bytes of little-endian words. For short constants, this is faster than a copy. */
  words(words: readonly number[], length: number): void {
    this.reserve(length);
    const { view, length: at } = this;
    for (let i = 0; i < words.length; i++) view.setInt32(at + 4 * i, words[i]!, true);
    this.length = at + length;
  }

  /** In UTF-8. */
  text(text: string): void {
    // A UTF-16 code unit takes at most three bytes in UTF-8.
    this.reserve(text.length * 3);
    this.length += this.bytes.write(text, this.length);
  }

  /** Writes a non-negative safe integer in decimal, with leading zeros up to `digitsMin` digits. */
  integer(value: number, digitsMin = 1): void {
    if (value >= 1e8 || digitsMin > 8) {
      const high = Math.floor(value / 1e8);
      this.integer(high, digitsMin - 8);
      this.integer(value - high * 1e8, 8);
      return;
    }
    this.reserve(8);
    const high = ((value | 0) / 10_000) | 0;
    const hasHigh = high > 0 || digitsMin > 4;
    const word = fourDigits(hasHigh ? high : value | 0);
    const zeros = Math.min(firstFlagged((word & 0x0f0f_0f0f) | (1 << 24)), (hasHigh ? 8 : 4) - digitsMin);
    this.view.setInt32(this.length, word >> (8 * zeros), true);
    this.length += 4 - zeros;
    if (!hasHigh) return;
    this.view.setInt32(this.length, fourDigits((value | 0) - high * 10_000), true);
    this.length += 4;
  }

  copy({ bytes, view }: ByteSource, start: number, end: number): void {
    this.reserve(end - start);
    const target = this.view;
    let at = this.length;
    this.length += end - start;
    if (end - start >= NATIVE_COPY_BYTES_MIN || end + SLACK_BYTES > bytes.length) {
      bytes.copy(this.bytes, at, start, end);
      return;
    }
    for (let i = start; i < end; i += 8, at += 8) {
      target.setInt32(at, view.getInt32(i, true), true);
      target.setInt32(at + 4, view.getInt32(i + 4, true), true);
    }
  }

  /** Writes text as the content of a JSON string, exactly as `JSON.stringify` would after decoding it. */
  escape(source: ByteSource, start: number, end: number): void {
    const { bytes, view } = source;
    // The last word may extend past the text.
    const wordsEnd = Math.min(end, bytes.length - 3);
    for (let i = start; i < end;) {
      this.reserve(end - i + ESCAPE_BYTES_MAX);
      const target = this.view;
      let at = this.length;
      for (; i + 8 <= end; i += 8, at += 8) {
        const first = view.getInt32(i, true);
        const second = view.getInt32(i + 4, true);
        if (specialBytes(first) | specialBytes(second)) break;
        target.setInt32(at, first, true);
        target.setInt32(at + 4, second, true);
      }
      for (; i < wordsEnd; i += 4, at += 4) {
        const word = view.getInt32(i, true);
        target.setInt32(at, word, true);
        const special = specialBytes(word);
        if (special === 0) continue;
        at += firstFlagged(special);
        i += firstFlagged(special);
        break;
      }
      this.length = i > end ? at - (i - end) : at;
      if (i >= end) return;
      // JSON lines have a quote every few bytes.
      if (bytes[i] === QUOTE) {
        target.setUint16(at, ESCAPED_QUOTE);
        this.length += 2;
        i += 1;
      } else i = this.#escapeCharacter(bytes, i, end);
    }
  }

  /** Copies valid JSON onto one line, and replaces invalid UTF-8. In JSON, a line break can only be whitespace. */
  copyJson({ bytes, view }: ByteSource, start: number, end: number): void {
    for (let i = start; i < end;) {
      this.reserve(end - i + ESCAPE_BYTES_MAX);
      const target = this.view;
      let at = this.length;
      for (; i + 4 <= end; i += 4, at += 4) {
        const word = view.getInt32(i, true);
        if (((word - 0x2020_2020) | word) & HIGH_BITS) break;
        target.setInt32(at, word, true);
      }
      const stop = Math.min(end, i + 4);
      for (; i < stop && bytes[i]! < 0x80; i++)
        this.bytes[at++] = bytes[i] === LF || bytes[i] === CR ? SPACE : bytes[i]!;
      this.length = at;
      if (i < stop) i = this.#escapeCharacter(bytes, i, end);
    }
  }

  /** Writes the character at `at`, escaped or replaced if necessary, and returns its end. */
  #escapeCharacter(bytes: Buffer, at: number, end: number): number {
    const isAscii = bytes[at]! < 0x80;
    const length = isAscii ? 1 : utf8Length(bytes, at, end);
    const substitute = isAscii ? ESCAPES[bytes[at]!] : length < 0 ? REPLACEMENT : undefined;
    if (substitute === undefined) for (let i = 0; i < length; i++) this.bytes[this.length++] = bytes[at + i]!;
    else for (let i = 0; i < substitute.length; i++) this.bytes[this.length++] = substitute[i]!;
    return at + Math.abs(length);
  }

  #grow(needed: number): void {
    const doubled = Math.max(needed, this.bytes.length * 2);
    const grown = Buffer.allocUnsafeSlow(
      needed > KEPT_BYTES_MAX ? doubled : Math.min(doubled, KEPT_BYTES_MAX),
    );
    this.bytes.copy(grown, 0, 0, this.length);
    this.#use(grown);
    if (this.#owner !== undefined && grown.length <= KEPT_BYTES_MAX) kept.set(this.#owner, grown);
  }

  #use(bytes: Buffer): void {
    this.bytes = bytes;
    this.view = viewOf(bytes);
  }
}

/**
 * Flags the bytes of a little-endian word that a JSON string can't take unchecked: control characters, quotes,
 * backslashes and non-ASCII bytes. Only the first flag is exact.
 */
export function specialBytes(word: number): number {
  // The XOR turns a quote into a space, and keeps control characters below that.
  return (((word ^ 0x0202_0202) - 0x2121_2121) | ((word ^ 0x5c5c_5c5c) - 0x0101_0101) | word) & HIGH_BITS;
}

/** The bytes as little-endian words. The last one is padded with zeros. */
export function wordsOf(bytes: Uint8Array): readonly number[] {
  const words: number[] = [];
  for (let at = 0; at < bytes.length; at++)
    words[at >> 2] = (words[at >> 2] ?? 0) | (bytes[at]! << (8 * (at & 3)));
  return words;
}

/** The index of the first byte of a little-endian word that has a bit set. */
export function firstFlagged(flags: number): number {
  return (31 - Math.clz32(flags & -flags)) >> 3;
}

/** Four ASCII digits with leading zeros, as a little-endian word. Each multiplication and shift is a division. */
function fourDigits(value: number): number {
  const hundreds = Math.imul(value, 5243) >> 19;
  const pairs = hundreds | ((value - hundreds * 100) << 16);
  const tens = (Math.imul(pairs, 103) >> 10) & 0x000f_000f;
  return tens | ((pairs - tens * 10) << 8) | 0x3030_3030;
}

function viewOf(bytes: Buffer): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
