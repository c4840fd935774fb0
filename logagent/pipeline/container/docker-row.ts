import { PLAIN } from "../framing/types.ts";
import { closingQuote, endsWithNewline } from "./json-text.ts";
import { hasText, type Row, readPlainRow, streamNamed } from "./row.ts";
import { timeEnd } from "./row-time.ts";

const TAB = 9;
const CR = 13;
const SPACE = 32;
const QUOTE = 34;
const COMMA = 44;
const COLON = 58;
const OPENING_BRACKET = 91;
const BACKSLASH = 92;
const CLOSING_BRACKET = 93;
const LETTER_N = 110;
const OPENING_BRACE = 123;
const CLOSING_BRACE = 125;
const HEAD = Buffer.from('{"log":"');
const MIDDLE = Buffer.from('","stream":"');
const TIME_NAME = Buffer.from('","time":"');
/** Distance from the end of the text to the timestamp. */
const MIDDLE_BYTES = MIDDLE.length + 6 + TIME_NAME.length;
const ATTRS = Buffer.from("attrs");
const LOG = Buffer.from("log");
const STREAM = Buffer.from("stream");
const TIME = Buffer.from("time");

/**
 * Parses a row of Docker's json-file driver, with its keys in any order:
 * `{"log":"text\n","stream":"stdout","attrs":{…},"time":"2006-01-02T15:04:05.999999999Z"}`.
 * A text without a newline continues in the stream's next row. `log` is omitted if it is empty. Returns false if the
 * row is not in this format. Source: moby, `daemon/logger/jsonfilelog`.
 */
export function readDockerRow(bytes: Buffer, start: number, end: number, row: Row): boolean {
  if (bytes[start] !== OPENING_BRACE) return false;
  return readRowFast(bytes, start, end, row) || readRowSlow(bytes, start, end, row);
}

/** Fast path for nearly all rows: no `attrs` and the standard key order, so only the text has to be scanned. */
function readRowFast(bytes: Buffer, start: number, end: number, row: Row): boolean {
  const quote = end - 2;
  if (bytes[quote] !== QUOTE || bytes[quote + 1] !== CLOSING_BRACE || !hasText(bytes, start, HEAD))
    return false;
  const time = bytes.lastIndexOf(QUOTE, quote - 1) + 1;
  const middle = time - MIDDLE_BYTES;
  const textStart = start + HEAD.length;
  if (
    middle < textStart ||
    !hasText(bytes, middle, MIDDLE) ||
    !hasText(bytes, time - TIME_NAME.length, TIME_NAME)
  )
    return false;
  const name = middle + MIDDLE.length;
  row.stream = streamNamed(bytes, name, time - TIME_NAME.length);
  if (row.stream === PLAIN || timeEnd(bytes, time) !== quote) return false;
  row.textStart = textStart;
  row.textEnd = middle;
  row.timeStart = time;
  row.timeEnd = quote;
  return readText(bytes, row);
}

function readRowSlow(bytes: Buffer, start: number, end: number, row: Row): boolean {
  readPlainRow(start, start, row);
  for (let at = start; bytes[at] !== CLOSING_BRACE; ) {
    const name = skipBlanks(bytes, at + 1, end);
    if (bytes[name] !== QUOTE) return false;
    const nameEnd = closingQuote(bytes, name + 1, end);
    if (nameEnd === -1) return false;
    const colon = skipBlanks(bytes, nameEnd + 1, end);
    if (bytes[colon] !== COLON) return false;
    const value = skipBlanks(bytes, colon + 1, end);
    const valueEnd = endOfValue(bytes, value, end);
    if (valueEnd === -1 || !readField(bytes, name + 1, nameEnd, value, valueEnd, row)) return false;
    at = skipBlanks(bytes, valueEnd, end);
    if (at === end || (bytes[at] !== COMMA && bytes[at] !== CLOSING_BRACE)) return false;
    if (bytes[at] === CLOSING_BRACE && skipBlanks(bytes, at + 1, end) !== end) return false;
  }
  return row.stream !== PLAIN && row.timeEnd > row.timeStart && readText(bytes, row);
}

/** Returns false for a field that Docker does not write, because unwrapping the row would lose it. */
function readField(
  bytes: Buffer,
  name: number,
  nameEnd: number,
  value: number,
  valueEnd: number,
  row: Row,
): boolean {
  const nameBytes = nameEnd - name;
  if (nameBytes === ATTRS.length && hasText(bytes, name, ATTRS)) return true;
  if (bytes[value] !== QUOTE) return false;
  const from = value + 1;
  const to = valueEnd - 1;
  if (nameBytes === LOG.length && hasText(bytes, name, LOG)) {
    row.textStart = from;
    row.textEnd = to;
    return true;
  }
  if (nameBytes === STREAM.length && hasText(bytes, name, STREAM)) {
    row.stream = streamNamed(bytes, from, to);
    return row.stream !== PLAIN;
  }
  if (nameBytes !== TIME.length || !hasText(bytes, name, TIME) || timeEnd(bytes, from) !== to) return false;
  row.timeStart = from;
  row.timeEnd = to;
  return true;
}

/** Checks that the text is a JSON string of at most one line, strips its trailing newline, and sets `isEscaped`. */
function readText(bytes: Buffer, row: Row): boolean {
  row.isLast = endsWithNewline(bytes, row.textStart, row.textEnd);
  const end = row.isLast ? row.textEnd - 2 : row.textEnd;
  row.textEnd = end;
  row.isEscaped = false;
  // Without escapes, the first backslash belongs to the trailing newline. `indexOf` finds it faster than a loop.
  const isPlain = row.isLast && bytes.indexOf(BACKSLASH, row.textStart) === end;
  if (isPlain && bytes.indexOf(QUOTE, row.textStart) > end) return true;
  for (let at = row.textStart; at < end; at++) {
    const byte = bytes[at];
    if (byte === QUOTE) return false;
    if (byte !== BACKSLASH) continue;
    row.isEscaped = true;
    at += 1;
    if (at === end || bytes[at] === LETTER_N) return false;
  }
  return true;
}

/** The end of a JSON value: after a string, object or array, or else at the next comma or closing bracket. -1 if none. */
function endOfValue(bytes: Buffer, from: number, end: number): number {
  let depth = 0;
  for (let at = from; at < end; at++) {
    const byte = bytes[at];
    if (byte === QUOTE) {
      at = closingQuote(bytes, at + 1, end);
      if (at === -1) return -1;
      if (depth === 0) return at + 1;
    } else if (byte === OPENING_BRACE || byte === OPENING_BRACKET) depth += 1;
    else if (byte === CLOSING_BRACE || byte === CLOSING_BRACKET) {
      if (depth === 0) return at;
      depth -= 1;
      if (depth === 0) return at + 1;
    } else if (byte === COMMA && depth === 0) return at;
  }
  return -1;
}

function skipBlanks(bytes: Buffer, from: number, end: number): number {
  let at = from;
  while (at < end && (bytes[at] === SPACE || bytes[at] === TAB || bytes[at] === CR)) at += 1;
  return at;
}
