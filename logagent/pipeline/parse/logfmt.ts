import { closingQuote, type Escaping, GO_ESCAPES, JSON_ESCAPES, NO_ESCAPE } from "./escapes.ts";
import { type Fields, JSON_VALUE, type Parser, STRING, TOO_MANY_FIELDS } from "./fields.ts";
import { type FieldNaming, ShapeTree } from "./shapes.ts";
import { Span } from "./span.ts";

const SPACE = 0x20;
const QUOTE = 0x22;
const COLON = 0x3a;
const EQUALS = 0x3d;
const BACKSLASH = 0x5c;
const NO_PAIR = "the line does not start with a key=value pair";
const TRUE = Buffer.from("true");

/**
 * Parses `key=value key="quoted value" "quoted key"=value flag`. A later key without `=` is true. Escapes apply only
 * inside quotes.
 */
export function logfmtParser(naming: Omit<FieldNaming, "pathOf">): Parser {
  const shapes = new ShapeTree({ ...naming, pathOf: (key) => [key.toString()] });
  return (line, fields) => {
    const { bytes, start, end } = line;
    fields.begin(line, shapes);
    let hasPair = false;
    for (let at = start; at < end; at++) {
      if (bytes[at]! <= SPACE) continue;
      const key = at;
      const isQuoted = bytes[key] === QUOTE;
      if (isQuoted) at = closingQuote(bytes, key + 1, end) + 1;
      else while (at < end && bytes[at]! > SPACE && bytes[at] !== EQUALS && bytes[at] !== QUOTE) at += 1;
      const isPair = at < end && bytes[at] === EQUALS;
      if (at <= key || (!isPair && (isQuoted || (at < end && bytes[at] === QUOTE))))
        return `expected a logfmt key at byte ${key - start + 1}`;
      // Otherwise a sentence with one `=` in it would parse, and a filter could drop it.
      if (!hasPair && !isPair) return NO_PAIR;
      const index = isQuoted ? addQuoted(fields, bytes, key + 1, at - 1) : fields.add(bytes, key, at, 0);
      if (index === -1) return TOO_MANY_FIELDS;
      if (isQuoted) fields.setKey(key + 1, at - 1);
      else fields.setKey(key, at);
      if (!isPair) {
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
        const escaping = escapingOf(bytes, value + 1, at);
        if (escaping === undefined) fields.set(index, STRING, value + 1, at);
        else fields.setEscaped(index, value + 1, at, escaping);
      } else {
        while (at < end && bytes[at]! > SPACE) at += 1;
        fields.set(index, STRING, value, at);
      }
    }
    return hasPair ? undefined : NO_PAIR;
  };
}

function addQuoted(fields: Fields, bytes: Buffer, start: number, end: number): number {
  const key = new Span(bytes, start, end).unescaped(GO_ESCAPES);
  return fields.add(key.bytes, key.start, key.end, 0);
}

/**
 * Undefined if the string has no backslash. Go's loggers write `\x1b` and `\a`. Other programs write `C:\apps` without
 * escaping it, so a string with a drive letter or an unknown escape gets only JSON's escapes.
 */
function escapingOf(bytes: Buffer, start: number, end: number): Escaping | undefined {
  let escaping: Escaping | undefined;
  for (let at = start; at < end; at++) {
    if (bytes[at] !== BACKSLASH) continue;
    if (GO_ESCAPES.read(bytes, at, end) === NO_ESCAPE || isAfterDrive(bytes, at)) return JSON_ESCAPES;
    escaping = GO_ESCAPES;
    at += 1;
  }
  return escaping;
}

/** `C:\new` and `c:\apps`, but not `x:\n` or an escaped backslash. */
function isAfterDrive(bytes: Buffer, at: number): boolean {
  return (
    bytes[at - 1] === COLON &&
    /\W(?:[A-Z]:\\[^\\]|[a-z]:\\[avxU])/.test(bytes.toString("latin1", at - 3, at + 2))
  );
}
