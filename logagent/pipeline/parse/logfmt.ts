import { closingQuote, JSON_ESCAPES } from "./escapes.ts";
import { type Fields, JSON_VALUE, type Parser, STRING, TOO_MANY_FIELDS } from "./fields.ts";
import { type FieldNaming, ShapeTree } from "./shapes.ts";

const SPACE = 0x20;
const QUOTE = 0x22;
const EQUALS = 0x3d;
const BACKSLASH = 0x5c;
const NO_PAIR = "the line does not start with a key=value pair";
const TRUE = Buffer.from("true");

/** Parses `key=value key="quoted value" flag`. A later key without `=` is true. Escapes apply only inside quotes. */
export function logfmtParser(naming: Omit<FieldNaming, "pathOf">): Parser {
  const shapes = new ShapeTree({ ...naming, pathOf: (key) => [key.toString()] });
  return (line, fields) => {
    const { bytes, start, end } = line;
    fields.begin(line, shapes);
    let hasPair = false;
    for (let at = start; at < end; at++) {
      if (bytes[at]! <= SPACE) continue;
      const key = at;
      while (at < end && bytes[at]! > SPACE && bytes[at] !== EQUALS && bytes[at] !== QUOTE) at += 1;
      if (at === key || (at < end && bytes[at] === QUOTE))
        return `expected a logfmt key at byte ${key - start + 1}`;
      // Otherwise a sentence with one `=` in it would parse, and a filter could drop it.
      if (!hasPair && (at === end || bytes[at] !== EQUALS)) return NO_PAIR;
      const index = fields.add(bytes, key, at, 0);
      if (index === -1) return TOO_MANY_FIELDS;
      if (at === end || bytes[at] !== EQUALS) {
        fields.set(index, STRING, at, at);
        fields.copies.write(TRUE);
        fields.setCopy(index, JSON_VALUE, fields.copies.length - TRUE.length);
        continue;
      }
      hasPair = true;
      const value = ++at;
      if (value < end && bytes[value] === QUOTE) {
        at = closingQuote(bytes, value + 1, end);
        if (at === -1) return `the quote at byte ${value - start + 1} is not closed`;
        setQuoted(fields, index, bytes, value + 1, at);
      } else {
        while (at < end && bytes[at]! > SPACE) at += 1;
        fields.set(index, STRING, value, at);
      }
    }
    return hasPair ? undefined : NO_PAIR;
  };
}

/** Go's loggers use JSON's escapes. An unknown one, as in a Windows path, keeps its backslash. */
function setQuoted(fields: Fields, index: number, bytes: Buffer, start: number, end: number): void {
  let at = start;
  while (at < end && bytes[at] !== BACKSLASH) at += 1;
  if (at === end) fields.set(index, STRING, start, end);
  else fields.setEscaped(index, start, end, JSON_ESCAPES);
}
