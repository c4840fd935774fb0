import { PLAIN } from "../framing/types.ts";
import { type JsonNode, jsonTree } from "../parse/json-scanner.ts";
import { membersOf } from "../parse/json-tree.ts";
import { hasText, type Row, readPlainRow, streamNamed } from "./row.ts";
import { timeEnd } from "./row-time.ts";

const QUOTE = 34;
const BACKSLASH = 92;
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
  const object = jsonTree({ bytes, start, end })?.root;
  if (object === undefined || !membersOf(object).every(([key, value]) => readField(bytes, key, value, row)))
    return false;
  return row.stream !== PLAIN && row.timeEnd > row.timeStart && readText(bytes, row);
}

/** Returns false for a field that Docker does not write, because unwrapping the row would lose it. */
function readField(bytes: Buffer, key: JsonNode, value: JsonNode, row: Row): boolean {
  const name = key.start + 1;
  const nameBytes = key.end - 1 - name;
  if (nameBytes === ATTRS.length && hasText(bytes, name, ATTRS)) return true;
  if (value.kind !== "string") return false;
  const from = value.start + 1;
  const to = value.end - 1;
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

/** Whether the JSON string text [from, to) ends with an escaped newline. */
function endsWithNewline(bytes: Buffer, from: number, to: number): boolean {
  if (to - from < 2 || bytes[to - 1] !== LETTER_N) return false;
  let backslashes = 0;
  for (let at = to - 2; at >= from && bytes[at] === BACKSLASH; at--) backslashes += 1;
  return backslashes % 2 === 1;
}
