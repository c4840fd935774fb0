import { parseGoBoolean, parseGoDuration } from "../../conf/schema/go-parse.ts";
import { CommandFailed, UsageError } from "../errors.ts";

/** Go's text formats (packages fmt, strconv and time), as etcdctl reads and prints them. */

const ESCAPES: ReadonlyMap<number, string> = new Map([
  [0x07, "\\a"],
  [0x08, "\\b"],
  [0x09, "\\t"],
  [0x0a, "\\n"],
  [0x0b, "\\v"],
  [0x0c, "\\f"],
  [0x0d, "\\r"],
  [0x22, '\\"'],
  [0x5c, "\\\\"],
]);

const PRINTABLE = /^[ \p{L}\p{M}\p{N}\p{P}\p{S}]$/u;

/** Go's `%q`: double quotes, with unprintable characters escaped and invalid UTF-8 as `\xff`. */
export function goQuote(bytes: Uint8Array): string {
  let text = '"';
  for (let at = 0; at < bytes.length;) {
    const length = utf8Length(bytes, at);
    if (length === 0) {
      text += `\\x${hex(bytes[at] as number, 2)}`;
      at += 1;
      continue;
    }
    text += quoteRune(Buffer.from(bytes.subarray(at, at + length)).toString("utf8"));
    at += length;
  }
  return `${text}"`;
}

/** Go's `%q` in Sscanf: double quotes with escapes, or back quotes without. Undefined if malformed. */
export function goUnquote(quoted: string): Buffer | undefined {
  const inner = quoted.slice(1, -1);
  if (quoted.startsWith("`")) return Buffer.from(inner, "utf8");
  const parts: Buffer[] = [];
  const unit =
    /\\(?:([abfnrtv\\"'])|x([\dA-Fa-f]{2})|u([\dA-Fa-f]{4})|U([\dA-Fa-f]{8})|([0-7]{3}))|[^\\"]+/gy;
  let at = 0;
  while (at < inner.length) {
    unit.lastIndex = at;
    const found = unit.exec(inner);
    if (found === null) return undefined;
    const bytes = unquoteUnit(found);
    if (bytes === undefined) return undefined;
    parts.push(bytes);
    at = unit.lastIndex;
  }
  return Buffer.concat(parts);
}

const WORD = /"(?:[^"\\]|\\.)*"|'[^']*'|[^'"\s]\S*[^'"\s]?/g;

/** Splits a line like etcdctl: quotes protect spaces, and double quotes allow Go's escapes. */
export function splitWords(line: string): string[] {
  return (line.match(WORD) ?? []).map((word) => {
    if (word.startsWith("'")) return word.slice(1, -1);
    if (!word.startsWith('"')) return word;
    const text = goUnquote(word);
    if (text === undefined) throw new UsageError(`bad quoted string ${word}`);
    return text.toString("utf8");
  });
}

/** Go's ParseInt. Throws UsageError with Go's message. */
export function parseInt64(text: string, radix: 10 | 16): bigint {
  const digits = radix === 10 ? /^[+-]?[0-9]+$/ : /^[+-]?[0-9a-f]+$/i;
  if (!digits.test(text))
    throw new UsageError(`strconv.ParseInt: parsing ${JSON.stringify(text)}: invalid syntax`);
  const magnitude = BigInt(`${radix === 16 ? "0x" : ""}${text.replace(/^[+-]/, "")}`);
  const value = text.startsWith("-") ? -magnitude : magnitude;
  if (BigInt.asIntN(64, value) !== value) {
    throw new UsageError(`strconv.ParseInt: parsing ${JSON.stringify(text)}: value out of range`);
  }
  return value;
}

/** Go's ParseUint in base 16. Throws UsageError with Go's message. */
export function parseUint64(text: string): bigint {
  const shown = JSON.stringify(text);
  if (!/^[0-9a-f]+$/i.test(text)) throw new UsageError(`strconv.ParseUint: parsing ${shown}: invalid syntax`);
  const value = BigInt(`0x${text}`);
  if (BigInt.asUintN(64, value) === value) return value;
  throw new UsageError(`strconv.ParseUint: parsing ${shown}: value out of range`);
}

/** Like {@link parseInt64}, for values that must fit a number: revisions, limits and TTLs. */
export function parseCount(text: string): number {
  const value = parseInt64(text, 10);
  if (BigInt.asIntN(54, value) !== value) {
    throw new UsageError(`strconv.ParseInt: parsing ${JSON.stringify(text)}: value out of range`);
  }
  return Number(value);
}

/** Go's ParseBool. Throws UsageError with Go's message. */
export function parseBoolean(text: string): boolean {
  const value = parseGoBoolean(text);
  if (value !== undefined) return value;
  throw new UsageError(`strconv.ParseBool: parsing ${JSON.stringify(text)}: invalid syntax`);
}

export const EXPECTED_DURATION = "expected a duration such as 90s or 2m";

/** In milliseconds. Undefined if invalid: see {@link EXPECTED_DURATION}. */
export function readDuration(text: string): number | undefined {
  const ms = parseGoDuration(text);
  return ms === undefined || ms < 0 ? undefined : ms;
}

/** Parses a Go duration ("5s", "1m30s", "300ms") into milliseconds. Throws UsageError with Go's message. */
export function parseDuration(text: string): number {
  const ms = parseGoDuration(text);
  if (ms !== undefined) return ms;
  const problem = /^[0-9.]*[0-9]$/.test(text) ? "missing unit in" : "invalid";
  throw new UsageError(`time: ${problem} duration ${JSON.stringify(text)}`);
}

/** A duration as Go prints it: "1.652946ms", "2.5s", "1m0s". */
export function formatDuration(milliseconds: number): string {
  const ns = Math.round(milliseconds * 1e6);
  if (ns === 0) return "0s";
  if (ns < 1_000) return `${ns}ns`;
  if (ns < 1_000_000) return `${ns / 1_000}µs`;
  if (ns < 1_000_000_000) return `${ns / 1_000_000}ms`;
  const minutes = Math.floor(ns / 60e9);
  const seconds = `${(ns - minutes * 60e9) / 1e9}s`;
  if (minutes === 0) return seconds;
  const hours = Math.floor(minutes / 60);
  return hours === 0 ? `${minutes}m${seconds}` : `${hours}h${minutes % 60}m${seconds}`;
}

/** Like {@link formatDuration}, rounded to whole seconds. */
export function formatSeconds(milliseconds: number): string {
  return formatDuration(Math.round(milliseconds / 1000) * 1000);
}

const SI_UNITS = ["B", "kB", "MB", "GB", "TB", "PB", "EB"] as const;

/** Bytes as etcdctl shows them: "20 kB", "2.1 GB", powers of 1000. */
export function formatBytes(bytes: number): string {
  if (bytes < 10) return `${bytes} B`;
  const power = Math.floor(Math.log(bytes) / Math.log(1000));
  const value = Math.floor((bytes / 1000 ** power) * 10 + 0.5) / 10;
  const unit = SI_UNITS[power];
  if (unit === undefined) throw new CommandFailed(`cannot format ${bytes} bytes: the value is too large`);
  return `${value < 10 ? value.toFixed(1) : roundHalfToEven(value)} ${unit}`;
}

/** Matches Go's `%.0f`; toFixed() rounds half up. */
function roundHalfToEven(value: number): number {
  const floor = Math.floor(value);
  if (value - floor !== 0.5) return Math.round(value);
  return floor % 2 === 0 ? floor : floor + 1;
}

function quoteRune(rune: string): string {
  const code = rune.codePointAt(0) ?? 0;
  const escaped = ESCAPES.get(code);
  if (escaped !== undefined) return escaped;
  if (PRINTABLE.test(rune)) return rune;
  if (code < 0x80) return `\\x${hex(code, 2)}`;
  return code < 0x10000 ? `\\u${hex(code, 4)}` : `\\U${hex(code, 8)}`;
}

function unquoteUnit(found: RegExpExecArray): Buffer | undefined {
  const [whole, letter, byte, short, long, octal] = found;
  if (letter !== undefined) return Buffer.from([LETTERS[letter] ?? letter.charCodeAt(0)]);
  if (byte !== undefined) return Buffer.from([Number.parseInt(byte, 16)]);
  if (octal !== undefined) {
    const value = Number.parseInt(octal, 8);
    return value > 255 ? undefined : Buffer.from([value]);
  }
  const rune = short ?? long;
  if (rune === undefined) return Buffer.from(whole, "utf8");
  const code = Number.parseInt(rune, 16);
  return code > 0x10ffff ? undefined : Buffer.from(String.fromCodePoint(code), "utf8");
}

const LETTERS: Readonly<Record<string, number>> = { a: 7, b: 8, f: 12, n: 10, r: 13, t: 9, v: 11 };

/** The length of the UTF-8 sequence at `at`, or 0 if it's invalid. */
function utf8Length(bytes: Uint8Array, at: number): number {
  const first = bytes[at] as number;
  if (first < 0x80) return 1;
  const length = first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : 2;
  const sequence = Buffer.from(bytes.subarray(at, at + length));
  return sequence.length === length && Buffer.from(sequence.toString("utf8")).equals(sequence) ? length : 0;
}

function hex(value: number, digits: number): string {
  return value.toString(16).padStart(digits, "0");
}
