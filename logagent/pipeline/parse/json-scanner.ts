// The only scanner of JSON text (RFC 8259). It fills the fields of a line without allocating, or makes a tree.
import { utf8Length } from "../../../base/text/utf8.ts";
import { firstFlagged, specialBytes, Text } from "../encode/byte-writer.ts";
import {
  closingQuote,
  escapeLength,
  isUnpairedSurrogate,
  JSON_ESCAPES,
  NO_ESCAPE,
  unescapeJson,
} from "./escapes.ts";
import { type Fields, JSON_STRING, JSON_VALUE, NUMBER, type Parser, TOO_MANY_FIELDS } from "./fields.ts";
import { type FieldNaming, ShapeTree } from "./shapes.ts";

/** Elasticsearch maps 20 levels, and protobuf parsers stop at about 30. */
export const JSON_DEPTH_MAX = 18;
/** Code that reads a tree is recursive, so a deeper value is one opaque node. */
const TREE_DEPTH_MAX = 32;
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
const OPENING_BRACE = 0x7b;
const CLOSING_BRACE = 0x7d;
const LOWER_CASE_BIT = 0x20;
const LITERALS = ["true", "false", "null"].map((word) => Buffer.from(word));
/** Python's `json.dumps` writes these by default. */
const NON_FINITE = ["NaN", "Infinity", "-Infinity"].map((word) => Buffer.from(word));
const NULL = Buffer.from("null");
const REPLACEMENT_CHARACTER = Buffer.from("\ufffd");
const FAILED = -1;
const NO_CHILDREN: readonly JsonNode[] = [];

/** A value at `[start, end)`, including its quotes or brackets. */
export interface JsonNode {
  readonly kind: "string" | "number" | "literal" | "array" | "object" | "opaque";
  readonly start: number;
  readonly end: number;
  /** An array's items, or an object's keys and values in turn. */
  readonly children: readonly JsonNode[];
}

export interface JsonTree {
  readonly root: JsonNode;
  /** False if it breaks common consumers even after the repairs: it is too deep, or a number overflows a double. */
  readonly isPortable: boolean;
  /** One for each `NaN`, `Infinity` and unpaired surrogate, ascending. */
  readonly repairs: readonly Repair[];
}

interface Repair {
  readonly start: number;
  readonly end: number;
  readonly replacement: Buffer;
}

/** Parses a line that is a portable JSON object. If it needs repairs, the fields are ranges of a repaired copy. */
export function jsonParser(naming: Omit<FieldNaming, "pathOf">): Parser {
  const shapes = new ShapeTree({ ...naming, pathOf: (key) => [unescapeJson(key)] });
  return (line, fields) => {
    fields.begin(line, shapes);
    const error = scanner.fill(line, fields);
    const copy = error === undefined ? undefined : repaired(line);
    if (copy === undefined) return error;
    fields.begin(copy, shapes);
    return scanner.fill(copy, fields);
  };
}

/** Returns undefined unless the text is a JSON object or array. */
export function jsonTree(text: Pick<Text, "bytes" | "start" | "end">): JsonTree | undefined {
  const { bytes, end } = text;
  let { start } = text;
  while (start < end && isSpace(bytes[start]!)) start += 1;
  if (start === end || (bytes[start] !== OPENING_BRACE && bytes[start] !== OPENING_BRACKET)) return undefined;
  treeText.moveTo(bytes, start, end);
  return scanner.tree(treeText);
}

/** The end of the JSON number at `start`, or -1 if there is none or it overflows a double. */
export function numberEnd(bytes: Buffer, start: number, end: number): number {
  const at = anyNumberEnd(bytes, start, end);
  return at !== FAILED && isFiniteNumber(bytes, start, at) ? at : FAILED;
}

/** The index after the bracket that closes the one at `start`, or -1. The text between them is not validated. */
export function bracketsEnd(bytes: Buffer, start: number, end: number): number {
  for (let at = start, depth = 0; at < end; at++) {
    const byte = bytes[at];
    if (byte === OPENING_BRACE || byte === OPENING_BRACKET) depth += 1;
    else if ((byte === CLOSING_BRACE || byte === CLOSING_BRACKET) && --depth === 0) return at + 1;
    else if (byte === QUOTE) at = closingQuote(bytes, at + 1, end);
    if (at === FAILED) break;
  }
  return FAILED;
}

/** Whether all of the text is a JSON number that fits a double. */
export function isNumberText(text: Buffer): boolean {
  return numberEnd(text, 0, text.length) === text.length;
}

function repaired(line: Text): Text | undefined {
  const { repairs = [] } = jsonTree(line) ?? {};
  if (repairs.length === 0) return undefined;
  const pieces: Buffer[] = [];
  let at = line.start;
  for (const { start, end, replacement } of repairs) {
    pieces.push(line.bytes.subarray(at, start), replacement);
    at = end;
  }
  const copy = new Text();
  copy.moveTo(Buffer.concat([...pieces, line.bytes.subarray(at, line.end)]));
  return copy;
}

function anyNumberEnd(bytes: Buffer, start: number, end: number): number {
  const first = start < end && bytes[start] === MINUS ? start + 1 : start;
  let at = first < end && bytes[first] === DIGIT_0 ? first + 1 : digitsEnd(bytes, first, end);
  if (at !== FAILED && at < end && bytes[at] === DOT) at = digitsEnd(bytes, at + 1, end);
  if (at === FAILED || at === end || (bytes[at]! | LOWER_CASE_BIT) !== LETTER_E) return at;
  const hasSign = bytes[at + 1] === PLUS || bytes[at + 1] === MINUS;
  return digitsEnd(bytes, at + (hasSign ? 2 : 1), end);
}

function isFiniteNumber(bytes: Buffer, start: number, end: number): boolean {
  let at = start;
  while (at < end && bytes[at]! <= DIGIT_0 + 9) at += 1;
  if (at === end && end - start <= FINITE_DIGITS_MAX) return true;
  return Number.isFinite(Number(bytes.toString("latin1", start, end)));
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
  #isPortable = true;
  #repairs: Repair[] = [];
  /** While a tree is made: the children of the current node. */
  #nodes: JsonNode[] | undefined;

  /** Returns the reason if the text is not a portable object. */
  fill(text: Text, fields: Fields): string | undefined {
    const first = this.#begin(text, undefined);
    const at =
      this.#byte(first) === OPENING_BRACE
        ? this.#object(first, 0, fields)
        : this.#fail("the line is not a JSON object");
    fields.isVerbatim = this.#isVerbatim;
    return this.#finish(at) ? undefined : this.#error;
  }

  tree(text: Text): JsonTree | undefined {
    const roots: JsonNode[] = [];
    this.#repairs = [];
    const isValid = this.#finish(this.#child(this.#begin(text, roots), 0));
    return isValid ? { root: roots[0]!, isPortable: this.#isPortable, repairs: this.#repairs } : undefined;
  }

  #begin({ bytes, view, start, end }: Text, nodes: JsonNode[] | undefined): number {
    this.#bytes = bytes;
    this.#view = view;
    this.#start = start;
    this.#end = end;
    this.#nodes = nodes;
    const first = this.#skipSpace(start);
    this.#isVerbatim = true;
    this.#isPortable = true;
    return first;
  }

  /** Returns whether the value that ends at `at` is valid, and the last one. */
  #finish(at: number): boolean {
    const end = at === FAILED ? FAILED : this.#skipSpace(at);
    if (end !== FAILED && end < this.#end) this.#unexpected(end);
    this.#bytes = NO_TEXT.bytes;
    this.#view = NO_TEXT.view;
    this.#nodes = undefined;
    return end === this.#end;
  }

  /** Like `#value`, but adds a node if a tree is made. */
  #child(at: number, depth: number): number {
    const siblings = this.#nodes;
    if (siblings === undefined) return this.#value(at, depth);
    const kind = kindOf(this.#byte(at));
    const children = kind === "object" || kind === "array" ? [] : undefined;
    if (children !== undefined && depth === TREE_DEPTH_MAX) {
      const end = bracketsEnd(this.#bytes, at, this.#end);
      siblings.push({ kind: "opaque", start: at, end, children });
      return end;
    }
    this.#nodes = children ?? siblings;
    const end = this.#value(at, depth);
    this.#nodes = siblings;
    siblings.push({ kind, start: at, end, children: children ?? NO_CHILDREN });
    return end;
  }

  /** With `fields`, the members are added to them. */
  #value(at: number, depth: number, fields?: Fields): number {
    const first = this.#byte(at);
    if (first === QUOTE) return this.#string(at);
    if (first === OPENING_BRACE || first === OPENING_BRACKET) {
      if (depth >= JSON_DEPTH_MAX && !this.#allowUnportable())
        return this.#fail(`the JSON has more than ${JSON_DEPTH_MAX} levels`);
      return first === OPENING_BRACE ? this.#object(at, depth, fields) : this.#array(at, depth);
    }
    const end = isNumberStart(first) ? this.#number(at) : this.#literal(at, LITERALS);
    return end === FAILED ? this.#nonFinite(at) : end;
  }

  #nonFinite(start: number): number {
    const end = this.#literal(start, NON_FINITE);
    return end === FAILED ? this.#unexpected(start) : this.#repair({ start, end, replacement: NULL });
  }

  /** Only a tree may hold a value that needs a repair. */
  #repair(repair: Repair): number {
    if (this.#nodes === undefined) return this.#unexpected(repair.start);
    this.#repairs.push(repair);
    return repair.end;
  }

  #number(start: number): number {
    const end = anyNumberEnd(this.#bytes, start, this.#end);
    return end === FAILED || isFiniteNumber(this.#bytes, start, end) || this.#allowUnportable()
      ? end
      : FAILED;
  }

  /** Only a tree may hold a value that is not portable. */
  #allowUnportable(): boolean {
    this.#isPortable = false;
    return this.#nodes !== undefined;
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
      const keyEnd = known === undefined ? this.#child(at, depth) : at + known.key.length + 2;
      if (keyEnd === FAILED) return FAILED;
      let value = keyEnd + 1;
      if (value >= end || bytes[keyEnd] !== COLON || bytes[value]! <= SPACE) {
        const colon = this.#skipSpace(keyEnd);
        if (this.#byte(colon) !== COLON) return this.#unexpected(colon);
        value = this.#skipSpace(colon + 1);
      }
      if (fields === undefined) at = this.#child(value, depth + 1);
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
      at = this.#child(at, depth + 1);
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
    for (let at = start + 1; at < end;) {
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
    const escaped = JSON_ESCAPES.read(this.#bytes, at, this.#end);
    if (escaped === NO_ESCAPE) return this.#unexpected(at);
    const end = at + escapeLength(escaped);
    return isUnpairedSurrogate(escaped)
      ? this.#repair({ start: at, end, replacement: REPLACEMENT_CHARACTER })
      : end;
  }

  #literal(at: number, words: readonly Buffer[]): number {
    for (const word of words) {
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
/** Shared, because a scan is synchronous. */
const scanner = new JsonScanner();
const treeText = new Text();

function kindOf(first: number): JsonNode["kind"] {
  if (first === QUOTE) return "string";
  if (first === OPENING_BRACE) return "object";
  if (first === OPENING_BRACKET) return "array";
  return isNumberStart(first) ? "number" : "literal";
}

function isNumberStart(byte: number): boolean {
  return byte === MINUS || (byte >= DIGIT_0 && byte <= DIGIT_0 + 9);
}

function isSpace(byte: number): boolean {
  return byte <= 0x20 && (byte === 0x20 || byte === 0x09 || byte === 0x0a || byte === 0x0d);
}
