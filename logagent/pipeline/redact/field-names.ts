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
/** This much of a value decides how it ends. */
const HEAD_BYTES = 64;
const ENDS_JSON_VALUE = [...Buffer.from(",}]")];
const ENDS_PARAMETER = [...Buffer.from('&"')];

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

/** Text without a known structure has no parents, so there `user.email` stands for any `email`. */
export function lastParts(names: readonly string[]): readonly string[] {
  return names.map((name) => name.split(".").findLast((part) => /[^*]/.test(part)) ?? name);
}

/** Matches the text before a value: an XML tag, a JSON key, or a name and a separator. */
export function labelPattern(names: readonly string[]): string {
  const name = namesPattern(lastParts(names));
  const separator = String.raw`["'][ \t]*:\s*|["']?\]?[ \t]{0,32}(?:=>|[:=])[ \t]*`;
  return String.raw`<(?:[\w.-]+:)?${name}(?:\s[^<>]*)?>|(?:^|\W)${name}(?:${separator})`;
}

/** The value after the label at [labelStart, start). One that is not closed extends to the end of the text. */
export function valueAfter(
  { bytes, end }: Span,
  labelStart: number,
  start: number,
): readonly [number, number] {
  const first = start < end ? bytes[start] : undefined;
  const label = bytes.toString("latin1", labelStart, start);
  const head = bytes.toString("latin1", start, Math.min(end, start + HEAD_BYTES));
  const orEnd = (index: number) => (index === -1 ? end : index);
  const upTo = (isStop: (byte: number) => boolean, from: number): [number, number] => {
    let at = from;
    while (at < end && !isStop(bytes[at]!)) at += 1;
    return [start, at];
  };
  const [, tag] = /^<([^\s>]+)(?:\s[^<>]*)?>$/.exec(label) ?? [];
  if (tag !== undefined)
    return [
      start,
      label.endsWith("/>") ? start : orEnd(bytes.subarray(0, end).indexOf(`</${tag}`, start, "latin1")),
    ];
  // In logfmt, `password= user=ann` has no password. Base64 may end in `=`.
  if (/\S=\s+$/.test(label) && /^[\w.-]+=[^=\s]/.test(head)) return [start, start];
  if (first === QUOTE || first === APOSTROPHE) {
    let close = closingQuote(bytes, start + 1, end, first);
    // SQL and YAML write a quote twice.
    while (close !== -1 && close + 1 < end && bytes[close + 1] === first)
      close = closingQuote(bytes, close + 2, end, first);
    return [start + 1, orEnd(close)];
  }
  // An unquoted value may start with a bracket by chance, so it can go on after the closing one.
  const from =
    first === OPENING_BRACE || first === OPENING_BRACKET ? orEnd(bracketsEnd(bytes, start, end)) : start;
  // JSON
  if (/["']\s*:\s*$/.test(label))
    return upTo((byte) => byte <= SPACE || ENDS_JSON_VALUE.includes(byte), from);
  // An HTTP header or YAML
  if (/:\s+$/.test(label) || /^digest /i.test(head)) return upTo((byte) => byte === LF, from);
  // A URL's query
  if (/^[?&]/.test(label)) return upTo((byte) => byte <= SPACE || ENDS_PARAMETER.includes(byte), from);
  const [, wordEnd] = upTo((byte) => byte <= SPACE, from + (SCHEME.exec(head)?.[0].length ?? 0));
  // The quote closes a string that the pair is in.
  return [start, wordEnd > start && bytes[wordEnd - 1] === QUOTE ? wordEnd - 1 : wordEnd];
}
