import { utf8Length } from "../../../base/text/utf8.ts";
import { firstFlagged, specialBytes, Text } from "../encode/byte-writer.ts";
import {
  type Fields,
  JSON_STRING,
  JSON_VALUE,
  NUMBER,
  type Parser,
  TOO_MANY_FIELDS,
  unescapeJson,
} from "./fields.ts";
import { type FieldNaming, ShapeTree } from "./shapes.ts";

/** Elasticsearch maps 20 levels, and protobuf parsers stop at about 30. */
export const JSON_DEPTH_MAX = 18;
/** A number of at most this many digits, without an exponent, fits into a double. */
const FINITE_DIGITS_MAX = 308;

const SPACE = 0x20;
const QUOTE = 0x22;
const PLUS = 0x2b;
const COMMA = 0x2c;
const MINUS = 0x2d;
const DOT = 0x2e;
const DIGIT_0 = 0x30;
const COLON = 0x3a;
const OPENING_BRACKET = 0x5b;
const BACKSLASH = 0x5c;
const CLOSING_BRACKET = 0x5d;
const LETTER_E = 0x65;
const LETTER_U = 0x75;
const OPENING_BRACE = 0x7b;
const CLOSING_BRACE = 0x7d;
const LOWER_CASE_BIT = 0x20;
const SHORT_ESCAPES = new Set(Buffer.from('"\\/bfnrt'));
const LITERALS = ["true", "false", "null"].map((word) => Buffer.from(word));
const FAILED = -1;

/** Parses a line that is a JSON object (RFC 8259). It also rejects what is valid but breaks common consumers. */
export function jsonParser(naming: Omit<FieldNaming, "pathOf">): Parser {
  const shapes = new ShapeTree({ ...naming, pathOf: (key) => [unescapeJson(key)] });
  const scanner = new JsonScanner();
  return (line, fields) => {
    fields.begin(line, shapes);
    return scanner.scan(line, fields);
  };
}

/** The end of the JSON number at `start`, or -1 if there is none or it overflows a double. */
export function numberEnd(bytes: Buffer, start: number, end: number): number {
  const first = start < end && bytes[start] === MINUS ? start + 1 : start;
  let at = first < end && bytes[first] === DIGIT_0 ? first + 1 : digitsEnd(bytes, first, end);
  if (at !== FAILED && at < end && bytes[at] === DOT) at = digitsEnd(bytes, at + 1, end);
  if (at === FAILED) return FAILED;
  if (at < end && (bytes[at]! | LOWER_CASE_BIT) === LETTER_E) {
    const hasSign = bytes[at + 1] === PLUS || bytes[at + 1] === MINUS;
    at = digitsEnd(bytes, at + (hasSign ? 2 : 1), end);
  } else if (at - start <= FINITE_DIGITS_MAX) return at;
  return at !== FAILED && Number.isFinite(Number(bytes.toString("latin1", start, at))) ? at : FAILED;
}

/** The end of one or more digits, or -1. */
export function digitsEnd(bytes: Buffer, start: number, end: number): number {
  let at = start;
  while (at < end && bytes[at]! >= DIGIT_0 && bytes[at]! <= DIGIT_0 + 9) at += 1;
  return at === start ? FAILED : at;
}

/** Each method takes the index at which a value starts, and returns its end or FAILED. */
class JsonScanner {
  #bytes: Buffer = NO_TEXT.bytes;
  #view = NO_TEXT.view;
  #start = 0;
  #end = 0;
  #error = "";
  #isVerbatim = true;

  scan({ bytes, view, start, end }: Text, fields: Fields): string | undefined {
    this.#bytes = bytes;
    this.#view = view;
    this.#start = start;
    this.#end = end;
    const first = this.#skipSpace(start);
    this.#isVerbatim = true;
    let at =
      this.#byte(first) === OPENING_BRACE
        ? this.#object(first, 0, fields)
        : this.#fail("the line is not a JSON object");
    fields.isVerbatim = this.#isVerbatim;
    if (at !== FAILED && this.#skipSpace(at) < end) at = this.#unexpected(this.#skipSpace(at));
    this.#bytes = NO_TEXT.bytes;
    this.#view = NO_TEXT.view;
    return at === FAILED ? this.#error : undefined;
  }

  /** With `fields`, the members are added to them. */
  #value(at: number, depth: number, fields?: Fields): number {
    const first = this.#byte(at);
    if (first === QUOTE) return this.#string(at);
    if (first === OPENING_BRACE || first === OPENING_BRACKET) {
      if (depth === JSON_DEPTH_MAX) return this.#fail(`the JSON has more than ${JSON_DEPTH_MAX} levels`);
      return first === OPENING_BRACE ? this.#object(at, depth, fields) : this.#array(at, depth);
    }
    const end = isNumberStart(first) ? numberEnd(this.#bytes, at, this.#end) : this.#literal(at);
    return end === FAILED ? this.#unexpected(at) : end;
  }

  /** The loop runs for every member, so it makes calls only for values, new keys and whitespace. */
  #object(start: number, depth: number, fields: Fields | undefined): number {
    const bytes = this.#bytes;
    const end = this.#end;
    let at = this.#skipSpace(start + 1);
    if (this.#byte(at) === CLOSING_BRACE) return at + 1;
    for (;;) {
      if (at >= end || bytes[at] !== QUOTE) return this.#unexpected(at);
      const known = fields?.shape.plusQuoted(bytes, at + 1, end, depth);
      const keyEnd = known === undefined ? this.#string(at) : at + known.key.length + 2;
      if (keyEnd === FAILED) return FAILED;
      let value = keyEnd + 1;
      if (value >= end || bytes[keyEnd] !== COLON || bytes[value]! <= SPACE) {
        const colon = this.#skipSpace(keyEnd);
        if (this.#byte(colon) !== COLON) return this.#unexpected(colon);
        value = this.#skipSpace(colon + 1);
      }
      if (fields === undefined) at = this.#value(value, depth + 1);
      else {
        if (known !== undefined) fields.shape = known;
        else if (fields.add(bytes, at + 1, keyEnd - 1, depth) === -1) return this.#fail(TOO_MANY_FIELDS);
        const { index, isOpened } = fields.shape;
        const first = value < end ? bytes[value]! : -1;
        at =
          first === QUOTE
            ? this.#string(value)
            : this.#value(value, depth + 1, isOpened ? fields : undefined);
        if (first === QUOTE) fields.set(index, JSON_STRING, value + 1, at - 1);
        else fields.set(index, isNumberStart(first) ? NUMBER : JSON_VALUE, value, at);
      }
      if (at === FAILED) return FAILED;
      if (at + 1 < end && bytes[at] === COMMA && bytes[at + 1] === QUOTE) at += 1;
      else {
        at = this.#skipSpace(at);
        if (this.#byte(at) !== COMMA) return this.#byte(at) === CLOSING_BRACE ? at + 1 : this.#unexpected(at);
        at = this.#skipSpace(at + 1);
      }
    }
  }

  #array(start: number, depth: number): number {
    let at = this.#skipSpace(start + 1);
    if (this.#byte(at) === CLOSING_BRACKET) return at + 1;
    for (;;) {
      at = this.#value(at, depth + 1);
      if (at === FAILED) return FAILED;
      at = this.#skipSpace(at);
      if (this.#byte(at) !== COMMA) return this.#byte(at) === CLOSING_BRACKET ? at + 1 : this.#unexpected(at);
      at = this.#skipSpace(at + 1);
    }
  }

  #string(start: number): number {
    const bytes = this.#bytes;
    const view = this.#view;
    const end = this.#end;
    for (let at = start + 1; at < end; ) {
      for (; at + 4 < end; at += 4) {
        const special = specialBytes(view.getInt32(at, true));
        if (special === 0) continue;
        at += firstFlagged(special);
        break;
      }
      const byte = bytes[at]!;
      if (byte === QUOTE) return at + 1;
      if (byte < SPACE) return this.#unexpected(at);
      at = byte === BACKSLASH ? this.#escape(at) : byte < 0x80 ? at + 1 : this.#nonAscii(at);
      if (at === FAILED) return FAILED;
    }
    return this.#unexpected(end);
  }

  #nonAscii(at: number): number {
    const length = utf8Length(this.#bytes, at, this.#end);
    if (length < 0) this.#isVerbatim = false;
    return at + Math.abs(length);
  }

  #escape(at: number): number {
    if (SHORT_ESCAPES.has(this.#byte(at + 1))) return at + 2;
    const unit = this.#codeUnit(at);
    if (unit === FAILED) return this.#unexpected(at);
    if (unit < 0xd800 || unit > 0xdfff) return at + 6;
    const isPair = unit < 0xdc00 && this.#codeUnit(at + 6) >> 10 === 0xdc00 >> 10;
    return isPair ? at + 12 : this.#fail("the JSON has an unpaired surrogate");
  }

  /** The value of `\uXXXX` at `at`, or FAILED. */
  #codeUnit(at: number): number {
    if (at + 6 > this.#end || this.#bytes[at] !== BACKSLASH || this.#bytes[at + 1] !== LETTER_U)
      return FAILED;
    const digits = this.#bytes.toString("latin1", at + 2, at + 6);
    return /^[\da-f]{4}$/i.test(digits) ? Number.parseInt(digits, 16) : FAILED;
  }

  #literal(at: number): number {
    for (const word of LITERALS) {
      let same = 0;
      while (same < word.length && word[same] === this.#byte(at + same)) same += 1;
      if (same === word.length) return at + same;
    }
    return FAILED;
  }

  #skipSpace(start: number): number {
    let at = start;
    while (isSpace(this.#byte(at))) at += 1;
    if (at > start) this.#isVerbatim = false;
    return at;
  }

  #byte(at: number): number {
    return at < this.#end ? this.#bytes[at]! : -1;
  }

  #unexpected(at: number): number {
    return this.#fail(
      at >= this.#end ? "the JSON is incomplete" : `invalid JSON at byte ${at - this.#start + 1}`,
    );
  }

  #fail(error: string): number {
    this.#error = error;
    return FAILED;
  }
}

const NO_TEXT = new Text();

function isNumberStart(byte: number): boolean {
  return byte === MINUS || (byte >= DIGIT_0 && byte <= DIGIT_0 + 9);
}

function isSpace(byte: number): boolean {
  return byte <= 0x20 && (byte === 0x20 || byte === 0x09 || byte === 0x0a || byte === 0x0d);
}
