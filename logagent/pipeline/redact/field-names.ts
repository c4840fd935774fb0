// Finds a field by its name: in parsed data, and in text such as `password=x`, `Password: x` or broken JSON.
import { closingQuote } from "../parse/escapes.ts";
import { bracketsEnd } from "../parse/json-scanner.ts";
import type { Span } from "../parse/span.ts";

const GROUP_SEPARATOR = 0x1d;
const QUOTE = 0x22;
const APOSTROPHE = 0x27;
const SEMICOLON = 0x3b;
const LESS_THAN = 0x3c;
const GREATER_THAN = 0x3e;
const BACKSLASH = 0x5c;
const WHITESPACE = " \t\r\n";
const BEFORE_STRING = `${WHITESPACE},:={[(`;
const AFTER_STRING = `${WHITESPACE},;&}])`;
/** The schemes of an Authorization header, which a space separates from the credentials. */
const SCHEME = /^(?:bearer|basic|token|negotiate|ntlm) /i;
const GO_STRINGS = "[]string";
/** This much of a value decides how it ends. */
const HEAD_BYTES = 64;
/** Limits on the search for a tag, bracket or quote that may not exist. */
const ELEMENT_BYTES_MAX = 16 * 1024;
const NEARBY_BYTES = 1024;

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

/** The names of the rule, and those that the parser has for fields which the record nests in `target`. */
export function withoutTarget(names: readonly string[], target: string | undefined): readonly string[] {
  const prefix = `${target}.`;
  return [
    ...names,
    ...names.flatMap((name) =>
      target !== undefined && name.startsWith(prefix) ? name.slice(prefix.length) : [],
    ),
  ];
}

/** The parents of a key or tag in broken text are unknown, so there `user.email` stands for any `email`. */
export function lastParts(names: readonly string[]): readonly string[] {
  return names.map((name) => name.split(".").findLast((part) => /[^*]/.test(part)) ?? name);
}

/** Matches the text before a value: an XML tag, a command's option, a JSON key, a name and a separator, or a key of a Scala map. */
export function labelPattern(names: readonly string[]): string {
  const name = namesPattern(names);
  const nested = namesPattern([...names, ...lastParts(names)]);
  return [
    String.raw`<(?:[\w.-]+:)?${nested}(?:\s[^<>]*)?>`,
    `--${name} +`,
    String.raw`(?:^|\W)${nested}["'][ \t]*:\s*`,
    // MySQL quotes a name in backticks, and a URL encodes the brackets of `user[password]`.
    String.raw`(?:^|\W|%5[Bb])${name}["'\x60]?(?:\]|%5[Dd])?[ \t]{0,32}(?:=>|:=|[:=])[ \t]*`,
    String.raw`(?:\(|, )(?:[\w.-]*[.-])?${name} -> `,
  ].join("|");
}

/** The text between the brackets of a label that is an XML tag. It may have labels of its own: `<token password="x">`. */
export function insideOfTag(span: Span, labelStart: number, labelEnd: number): Span | undefined {
  const isTag = span.bytes[labelStart] === LESS_THAN && span.bytes[labelEnd - 1] === GREATER_THAN;
  return isTag ? span.slice(labelStart + 1, labelEnd - 1) : undefined;
}

/** The value after the label at [labelStart, start). One that is not closed extends to the end of the text. */
export function valueAfter(span: Span, labelStart: number, start: number): readonly [number, number] {
  const { bytes, end } = span;
  const label = bytes.toString("latin1", labelStart, start);
  const head = bytes.toString("latin1", start, Math.min(end, start + HEAD_BYTES));
  const orEnd = (index: number) => (index === -1 ? end : index);
  const upTo = (stops: string, from = start) =>
    [start, unquotedEnd(span, from, stops, isInString(span, labelStart))] as const;

  const [, tag] = /^<([^\s>]+)(?:\s[^<>]*)?>$/.exec(label) ?? [];
  if (tag !== undefined) {
    if (label.endsWith("/>")) return [start, start];
    const close = bytes
      .subarray(0, Math.min(end, start + ELEMENT_BYTES_MAX))
      .indexOf(`</${tag}`, start, "latin1");
    return close === -1 ? upTo(head.trimStart().startsWith("<") ? "" : "<") : [start, close];
  }
  // A URL's query
  if (/^[?&]/.test(label) && label.endsWith("=") && !/^"|^'[^"&]*'/.test(head)) return upTo(`${WHITESPACE}&`);
  // In logfmt, `password= user=ann` has no password. Base64 may end in `=`.
  if (/\S=\s+$/.test(label) && /^[\w.-]+=[^=\s]/.test(head)) return [start, start];
  // Scala prints a map's values without quotes, and Spring's validation errors repeat the value.
  if (label.endsWith("-> ") || head.startsWith("rejected value [")) return upTo("\n");
  // Python may write `b'…'`, and PHP's `var_dump` writes `=> string(1) "…"`.
  const [opening] =
    (/=>\s*$/.test(label) ? /^(?:[bu]|\s*string\(\d+\) )?["']/ : /^[bu]?["']/).exec(head) ?? [];
  if (opening !== undefined) {
    const [from, quote] = [start + opening.length, opening.charCodeAt(opening.length - 1)];
    let close = closingQuote(bytes, from, end, quote);
    // SQL and YAML write a quote twice.
    while (close !== -1 && close + 1 < end && bytes[close + 1] === quote)
      close = closingQuote(bytes, close + 2, end, quote);
    if (close === -1) return [from, quote === QUOTE ? end : upTo("", from)[1]];
    // A word that goes on after its quotes is not quoted.
    if (endsString(span, close) || (quote === QUOTE && opening.length === 1)) return [from, close];
    return upTo(WHITESPACE, close + 1);
  }
  // Go's `%#v` of a header
  if (head.startsWith(GO_STRINGS)) return [start, orEnd(bracketsEnd(bytes, start + GO_STRINGS.length, end))];
  const hasBracket = /^[[{]/.test(head);
  // JSON
  if (/["']\s*:\s*$/.test(label))
    return hasBracket ? [start, orEnd(bracketsEnd(bytes, start, end))] : upTo(`${WHITESPACE},}]`);
  // A block scalar of YAML
  if (/^[|>][+-]?\r?\n/.test(head)) return [start, end];
  // An HTTP header or YAML, which may be quoted as a whole
  if (/:\s+$/.test(label) || /^digest /i.test(head)) {
    const [, lineEnd] = upTo("\n");
    return [
      start,
      lineEnd > start && label.startsWith("'") && bytes[lineEnd - 1] === APOSTROPHE ? lineEnd - 1 : lineEnd,
    ];
  }
  // A connection string. ODBC puts a value with a semicolon in braces, and writes a closing brace twice.
  if (label.startsWith(";") && head.startsWith("{")) {
    const nearby = bytes.toString("latin1", start, Math.min(end, start + NEARBY_BYTES));
    const [braced = ""] = /^(?:[^}\n]|\}\})*/.exec(nearby) ?? [];
    return upTo("\n;", start + braced.length);
  }
  if (label.startsWith(";") && /^[^=;\n]*(?:;|$)/.test(head)) return upTo("\n;");
  // An unquoted value may start with a bracket by chance, so it goes on after the closing one.
  const from = hasBracket ? bracketsEnd(bytes, start, Math.min(end, start + NEARBY_BYTES)) : -1;
  const word = upTo(WHITESPACE, Math.max(from, start + (SCHEME.exec(head)?.[0].length ?? 0)));
  // A Java map of headers has several cookies in one value.
  return bytes[word[1] - 1] === SEMICOLON && /cookie=$/i.test(label) ? upTo("\n") : word;
}

/** Like {@link valueAfter}, but a value also ends at the separator before the fields that auditd adds. */
export function auditValueAfter(span: Span, labelStart: number, start: number): readonly [number, number] {
  const length = span.bytes
    .subarray(start, Math.min(span.end, start + NEARBY_BYTES))
    .indexOf(GROUP_SEPARATOR);
  return valueAfter(length === -1 ? span : span.slice(span.start, start + length), labelStart, start);
}

/** The index of the first of the `stops`, or if the label is in a string, of the quote that closes it. */
function unquotedEnd(span: Span, from: number, stops: string, isQuoted: boolean): number {
  const { bytes, end } = span;
  let isInQuotes = false;
  for (let at = from; at < end; at++) {
    if (stops.includes(String.fromCharCode(bytes[at]!))) return at;
    if (!isQuoted || bytes[at] !== QUOTE || bytes[at - 1] === BACKSLASH) continue;
    if (!isInQuotes && endsString(span, at)) return at;
    isInQuotes = !isInQuotes;
  }
  return end;
}

/** Whether the nearest quote up to this index looks like an opening one. */
function isInString({ bytes, start }: Span, index: number): boolean {
  for (let at = index; at >= Math.max(start, index - NEARBY_BYTES); at--)
    if (bytes[at] === QUOTE && bytes[at - 1] !== BACKSLASH)
      return at === start || BEFORE_STRING.includes(String.fromCharCode(bytes[at - 1]!));
  return false;
}

function endsString({ bytes, end }: Span, quote: number): boolean {
  return quote + 1 === end || AFTER_STRING.includes(String.fromCharCode(bytes[quote + 1]!));
}
