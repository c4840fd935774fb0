import type { Meter } from "../../../base/patterns/linear-pattern.ts";
import { FIELDS_MAX } from "../../../conf/collect/parse/parse-field.ts";
import { type ByteSource, ByteWriter, Text } from "../encode/byte-writer.ts";
import {
  type Escaping,
  GO_ESCAPES,
  JSON_ESCAPES,
  TERMINAL_CODES,
  unescapeJson,
  writeUnescaped,
} from "./escapes.ts";
import { type Shape, ShapeTree } from "./shapes.ts";
import type { Span } from "./span.ts";

// The kinds of values.
export const STRING = 0;
/** The content of a JSON string, with its escapes. */
export const JSON_STRING = 1;
/** A JSON number. It stays text, so it keeps all its digits. */
export const NUMBER = 2;
/** `true`, `false`, `null`, an array or an object. */
export const JSON_VALUE = 3;

export const TOO_MANY_FIELDS = `the line has more than ${FIELDS_MAX} fields`;
const LETTER_N = 0x6e;

/** Parses a line into `fields`, and returns the reason if it can't. The reason must not quote the line. */
export type Parser = (line: Text, fields: Fields, meter: Meter, rewriter?: Rewriter) => string | undefined;

/** Lets redaction see and replace what `parse.decode` takes from a line. */
export interface Rewriter {
  /** Called after a parser for a format other than JSON has read `line`. */
  onFields(fields: Fields, line: Span): void;
  /** Whether an object or array is replaced as a whole. */
  isHidden(value: Span): boolean;
  /** Undefined omits the member. */
  key(key: Span): string | undefined;
  /** Undefined keeps the value. */
  value(value: Span): Buffer | undefined;
}

/** A rewriter that changes nothing. */
export function observer(onFields: Rewriter["onFields"]): Rewriter {
  return { onFields, isHidden: () => false, key: (key) => key.toString(), value: () => undefined };
}

/** The fields of one line, as byte ranges. They are valid until the line changes or the next one is parsed. */
export class Fields {
  shape: Shape = new ShapeTree({ pathOf: () => [], typeOf: () => undefined }).root();
  /** The parser left out some of the line. */
  isPartial = false;
  /** The line is JSON in valid UTF-8, without whitespace between its tokens. A record can include any range of it as it is. */
  isVerbatim = false;
  /** The values are ranges of a JSON text that was made from the line. */
  isRewritten = false;
  /** The values are ranges of a copy of the line without its color codes. */
  isUncolored = false;
  readonly kinds = new Uint8Array(FIELDS_MAX);
  readonly starts = new Uint32Array(FIELDS_MAX);
  readonly ends = new Uint32Array(FIELDS_MAX);
  /** Holds the values that differ from their text in the line. */
  readonly copies = new ByteWriter();
  readonly #isCopy = new Uint8Array(FIELDS_MAX);
  /** Where the line has each value that is a copy, and with which escapes. */
  readonly #lineStarts = new Uint32Array(FIELDS_MAX);
  readonly #lineEnds = new Uint32Array(FIELDS_MAX);
  readonly #escapings = new Array<Escaping | undefined>(FIELDS_MAX).fill(undefined);
  /** Where the line has the keys, if a format other than JSON has them in it. */
  readonly #keyStarts = new Uint32Array(FIELDS_MAX);
  readonly #keyEnds = new Uint32Array(FIELDS_MAX);
  #keyCount = 0;
  readonly #detachedLine = new Text();
  #line = new Text();
  #uncolored: { readonly line: Span; readonly plain: Span } | undefined;

  begin(line: Text, shapes: ShapeTree): void {
    this.#line = line;
    this.shape = shapes.root();
    this.isPartial = false;
    this.isVerbatim = false;
    this.isRewritten = false;
    this.isUncolored = false;
    this.#keyCount = 0;
    this.copies.clear();
  }

  /** Adds a field whose key is `bytes[start, end)`. Returns its index, or -1 if there are too many. */
  add(bytes: Buffer, start: number, end: number, depth: number): number {
    if (this.shape.index + 1 === FIELDS_MAX) return -1;
    this.shape = this.shape.plus(bytes, start, end, depth);
    return this.shape.index;
  }

  /** Adds a field whose key comes from the config, which limits their number. Returns its index. */
  addNamed(key: Buffer): number {
    this.shape = this.shape.plusNamed(key);
    return this.shape.index;
  }

  /** Notes where the line has the key of the last field. */
  setKey(start: number, end: number): void {
    this.#keyStarts[this.#keyCount] = start;
    this.#keyEnds[this.#keyCount++] = end;
  }

  /** The text that the parser has read of `line`. */
  parsedSpanOf(line: Span): Span {
    if (!this.isUncolored) return line;
    if (this.#uncolored?.line !== line) this.#uncolored = { line, plain: line.unescaped(TERMINAL_CODES) };
    return this.#uncolored.plain;
  }

  keySpanOf(index: number, line: Span): Span | undefined {
    return index < this.#keyCount
      ? this.parsedSpanOf(line).slice(this.#keyStarts[index]!, this.#keyEnds[index]!).unescaped(GO_ESCAPES)
      : undefined;
  }

  /** Gives some fields other keys, by index, and removes those whose key is undefined. Their spans are then invalid. */
  rename(keys: ReadonlyMap<number, string | undefined>): void {
    const { fields } = this.shape;
    this.shape = fields[0]?.parent ?? this.shape;
    for (const { index, key, depth } of fields) {
      const name = keys.has(index) ? keys.get(index) : key.toString();
      if (name === undefined) continue;
      const bytes = Buffer.from(name);
      const moved = this.add(bytes, 0, bytes.length, depth);
      for (const column of [this.kinds, this.starts, this.ends, this.#isCopy]) column[moved] = column[index]!;
    }
  }

  /** Keeps the values valid if the line is moved to another buffer. */
  detach(): void {
    this.#detachedLine.moveTo(this.#line.bytes);
    this.#line = this.#detachedLine;
  }

  /** Sets a value to a range of the line. */
  set(index: number, kind: number, start: number, end: number): void {
    this.kinds[index] = kind;
    this.starts[index] = start;
    this.ends[index] = end;
    this.#isCopy[index] = 0;
  }

  /** Replaces a value with what was written to `copies` from `start` on. */
  setCopy(index: number, kind: number, start: number): void {
    if (this.#isCopy[index] === 0) {
      this.#lineStarts[index] = this.starts[index]!;
      this.#lineEnds[index] = this.ends[index]!;
      this.#escapings[index] = this.kinds[index] === JSON_STRING ? JSON_ESCAPES : undefined;
    }
    this.set(index, kind, start, this.copies.length);
    this.#isCopy[index] = 1;
  }

  /** Sets a string to a range of the line that has escapes. */
  setEscaped(index: number, start: number, end: number, escaping: Escaping): void {
    const { copies } = this;
    const copyStart = copies.length;
    copies.reserve(end - start);
    copies.length = writeUnescaped(copies.bytes, copyStart, this.#line.bytes, start, end, escaping);
    this.set(index, STRING, start, end);
    this.setCopy(index, STRING, copyStart);
    this.#escapings[index] = escaping;
  }

  /** A value's unescaped text before it was converted to its type. `line` is the text that was parsed. */
  spanOf(index: number, line: Span): Span {
    const isCopy = this.#isCopy[index] === 1;
    const parsed = this.parsedSpanOf(line);
    const span = isCopy
      ? parsed.slice(this.#lineStarts[index]!, this.#lineEnds[index]!)
      : parsed.slice(this.starts[index]!, this.ends[index]!);
    const escaping = isCopy
      ? this.#escapings[index]
      : this.kinds[index] === JSON_STRING
        ? JSON_ESCAPES
        : undefined;
    return escaping === undefined ? span : span.unescaped(escaping);
  }

  sourceOf(index: number): ByteSource {
    return this.#isCopy[index] === 1 ? this.copies : this.#line;
  }

  /** A string's value, or the JSON text of another value. Undefined for `null`. */
  textOf(index: number): string | undefined {
    const { bytes } = this.sourceOf(index);
    const start = this.starts[index]!;
    const end = this.ends[index]!;
    if (this.kinds[index] === JSON_VALUE && bytes[start] === LETTER_N) return undefined;
    return this.kinds[index] === JSON_STRING
      ? unescapeJson(bytes, start, end)
      : bytes.toString("utf8", start, end);
  }

  textAt(name: string): string | undefined {
    const index = this.shape.indexOf(name);
    return index === undefined ? undefined : this.textOf(index);
  }
}
