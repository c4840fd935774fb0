import type { Parse } from "../../../conf/collect/parse/parse-field.ts";
import type { Text } from "../encode/byte-writer.ts";
import { codeLength, ESC, uncolored } from "../framing/color-codes.ts";
import { doubledQuotes, type Escaping } from "./escapes.ts";
import { type Fields, type Parser, STRING } from "./fields.ts";
import { dottedPath, type FieldNaming, ShapeTree } from "./shapes.ts";

const SPACE = 0x20;

/** Parses delimited text with quotes as in RFC 4180. Spaces around a quoted column are ignored. */
export function delimitedParser(
  { columns = [], delimiter = ",", quote = '"' }: Parse,
  naming: Omit<FieldNaming, "pathOf">,
): Parser {
  const shapes = new ShapeTree({ ...naming, pathOf: dottedPath });
  const keys = columns.map((name) => Buffer.from(name));
  const separator = Buffer.from(delimiter);
  const quoteByte = quote === "" ? -1 : quote.charCodeAt(0);
  const escaping = doubledQuotes(quoteByte);
  const isSeparatorAt = ({ bytes, end }: Text, at: number) => {
    let same = 0;
    while (same < separator.length && at + same < end && bytes[at + same] === separator[same]) same += 1;
    return same === separator.length;
  };
  const skipSpaces = (line: Text, start: number) => {
    let at = start;
    while (at < line.end && line.bytes[at] === SPACE && !isSeparatorAt(line, at)) at += 1;
    return at;
  };
  return (line, fields) => {
    const { bytes, end } = line;
    fields.begin(line, shapes);
    for (let at = line.start, index = 0; ; at += separator.length, index++) {
      const key = keys[index];
      if (key === undefined) return `the line has more than ${keys.length} columns`;
      fields.addNamed(key);
      const first = skipSpaces(line, at);
      if (first < end && bytes[first] === quoteByte) {
        at = readQuoted(line, first, fields, escaping);
        if (at === -1) return `the quote of column ${index + 1} is not closed`;
        at = skipSpaces(line, at);
        if (at < end && !isSeparatorAt(line, at))
          return `column ${index + 1} has text after its closing quote`;
      } else {
        const start = at;
        while (at < end && (bytes[at] !== separator[0] || !isSeparatorAt(line, at))) at += 1;
        if (line.mayHaveColors && at < end && isSplitByColor(line, start, at, quoteByte))
          return `a color code hides the end of column ${index + 1}`;
        fields.set(index, STRING, start, at);
      }
      if (at < end) continue;
      return index + 1 === keys.length ? undefined : `the line has ${index + 1} of ${keys.length} columns`;
    }
  };
}

/** Whether the delimiter at `stop` is inside a color code, or inside quotes that open after a code. */
function isSplitByColor({ bytes, end }: Text, start: number, stop: number, quoteByte: number): boolean {
  let lastCode = stop - 1;
  while (lastCode >= start && bytes[lastCode] !== ESC) lastCode -= 1;
  if (lastCode < start) return false;
  if (lastCode + codeLength(bytes, lastCode, end) > stop) return true;
  const plain = uncolored({ bytes, start, end: stop });
  const column = plain?.bytes.subarray(0, plain.end);
  if (column?.find((byte) => byte !== SPACE) !== quoteByte) return false;
  return column.filter((byte) => byte === quoteByte).length % 2 === 1;
}

/** Sets the last field to the column whose quote is at `open`. Returns the index after its closing quote, or -1. */
function readQuoted({ bytes, end }: Text, open: number, fields: Fields, escaping: Escaping): number {
  let isEscaped = false;
  for (let at = open + 1; at < end; at++) {
    if (bytes[at] !== bytes[open]) continue;
    if (at + 1 < end && bytes[at + 1] === bytes[open]) {
      isEscaped = true;
      at += 1;
      continue;
    }
    if (isEscaped) fields.setEscaped(fields.shape.index, open + 1, at, escaping);
    else fields.set(fields.shape.index, STRING, open + 1, at);
    return at + 1;
  }
  return -1;
}
