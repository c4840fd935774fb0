// Finds a field by its name: in parsed data, and in text such as `password=x`, `Password: x` or broken JSON.
import { closingQuote } from "../parse/escapes.ts";
import { bracketsEnd } from "../parse/json-scanner.ts";
import type { Span } from "../parse/span.ts";

const LF = 0x0a;
const SPACE = 0x20;
const QUOTE = 0x22;
const APOSTROPHE = 0x27;
const OPENING_BRACKET = 0x5b;
const OPENING_BRACE = 0x7b;
/** The schemes of an Authorization header, which a space separates from the credentials. */
const SCHEME = /^(?:bearer|basic|token|negotiate|ntlm) /i;
const SCHEME_BYTES_MAX = 10;

/** A pattern that matches any of the names. */
export function namesPattern(names: readonly string[]): string {
  const patterns = names.map((name) =>
    name
      .split(/\*+/)
      .map((part) => part.replace(/[!-/:-@[-^`{-~]/g, "\\$&"))
      .join(String.raw`[\w-]*`),
  );
  return `(?i:${patterns.join("|")})`;
}

/** Matches a dotted name if one of its parts is among the names. */
export function fieldNamePattern(names: readonly string[]): string {
  return String.raw`(?:^|\W)${namesPattern(names)}(?:$|\.)`;
}

/** Matches the text before a value. */
export function labelPattern(names: readonly string[]): string {
  return String.raw`(?:^|\W)${namesPattern(names)}(?:["']?\]?[ \t]{0,32}(?:=>|[:=])[ \t]*|>)`;
}

/** The value after the label at [labelStart, start). One that is not closed extends to the end of the text. */
export function valueAfter(
  { bytes, end }: Span,
  labelStart: number,
  start: number,
): readonly [number, number] {
  const first = start < end ? bytes[start] : undefined;
  const label = bytes.toString("latin1", labelStart, start);
  const orEnd = (index: number) => (index === -1 ? end : index);
  const upTo = (isStop: (byte: number) => boolean, from = start): [number, number] => {
    let at = from;
    while (at < end && !isStop(bytes[at]!)) at += 1;
    return [start, at];
  };
  // In logfmt, `password= user=ann` has no password.
  if (
    /[^\s]=\s+$/.test(label) &&
    /^[\w.-]+=/.test(bytes.toString("latin1", start, Math.min(end, start + 64)))
  )
    return [start, start];
  if (first === QUOTE || first === APOSTROPHE)
    return [start + 1, orEnd(closingQuote(bytes, start + 1, end, first))];
  // XML
  if (/[^=]>$/.test(label)) return label.startsWith("<") ? upTo(isOneOf("<")) : [start, start];
  // An unquoted value may start with a bracket by chance.
  const from =
    first === OPENING_BRACE || first === OPENING_BRACKET ? orEnd(bracketsEnd(bytes, start, end)) : start;
  // JSON
  if (/["']\s*:\s*$/.test(label)) return upTo((byte) => byte <= SPACE || ENDS_JSON_VALUE(byte), from);
  // An HTTP header or YAML
  if (/:\s+$/.test(label)) return upTo((byte) => byte === LF, from);
  // A URL's query
  if (/^[?&]/.test(label)) return upTo((byte) => byte <= SPACE || ENDS_PARAMETER(byte), from);
  const scheme =
    SCHEME.exec(bytes.toString("latin1", start, Math.min(end, start + SCHEME_BYTES_MAX)))?.[0] ?? "";
  const [, wordEnd] = upTo((byte) => byte <= SPACE, from + scheme.length);
  // The quote closes a string that the pair is in.
  return [start, wordEnd > start && bytes[wordEnd - 1] === QUOTE ? wordEnd - 1 : wordEnd];
}

const ENDS_JSON_VALUE = isOneOf(",}]");
const ENDS_PARAMETER = isOneOf('&"');

function isOneOf(characters: string): (byte: number) => boolean {
  const bytes = new Set(Buffer.from(characters));
  return (byte) => bytes.has(byte);
}
