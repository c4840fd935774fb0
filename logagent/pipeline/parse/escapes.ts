import { codeLength, ESC } from "../framing/color-codes.ts";

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const CAPITAL_U = 0x55;
const LETTER_A = 0x61;
const LETTER_U = 0x75;
const LETTER_V = 0x76;
const LETTER_X = 0x78;
const REPLACEMENT = 0xfffd;
/** Codes from here on stand for a single byte, which need not be a character. */
const RAW_BYTES = 0x11_0000;
/** The code of an escape that stands for no text. */
const NOTHING = RAW_BYTES + 0x100;
const LENGTH_BITS = 6;
const HASH = 0x23;

/** The character for each two-character JSON escape (RFC 8259 §7), or 0 if the letter is not one. */
const SHORT_ESCAPES = new Uint8Array(256);
for (const itself of Buffer.from('"/\\')) SHORT_ESCAPES[itself] = itself;
for (const [letter, control] of Object.entries({ b: 8, f: 12, n: 10, r: 13, t: 9 })) {
  SHORT_ESCAPES[letter.charCodeAt(0)] = control;
}

/** A code point and the length of its escape, packed into an integer. */
export type Escape = number;
export const NO_ESCAPE: Escape = 0;

/** How a format writes special characters in a string. */
export interface Escaping {
  /** The first byte of every escape. */
  readonly mark: number;
  /** Reads the escape whose mark is at `at`. */
  read(bytes: Buffer, at: number, end: number): Escape;
}

export const JSON_ESCAPES: Escaping = { mark: BACKSLASH, read: jsonEscape };

/** JSON's escapes, and those that Go's `strconv.Quote` adds. Python and nginx write them too. */
export const GO_ESCAPES: Escaping = {
  mark: BACKSLASH,
  read(bytes, at, end) {
    const letter = at + 1 < end ? bytes[at + 1] : undefined;
    if (letter === LETTER_A || letter === LETTER_V) return packed(letter === LETTER_A ? 7 : 11, 2);
    if (letter !== LETTER_X && letter !== CAPITAL_U) return jsonEscape(bytes, at, end);
    const digits = letter === LETTER_X ? 2 : 8;
    const code = hexNumber(bytes, at + 2, digits, end);
    if (code === -1 || code >= RAW_BYTES) return NO_ESCAPE;
    return packed(letter === LETTER_X ? RAW_BYTES + code : code, 2 + digits);
  },
};

export const TERMINAL_CODES: Escaping = {
  mark: ESC,
  read(bytes, at, end) {
    const length = codeLength(bytes, at, end);
    return length === 0 ? NO_ESCAPE : packed(NOTHING, length);
  },
};

/** rsyslog writes a control character in octal, as in `#012`. */
export const RSYSLOG_ESCAPES: Escaping = {
  mark: HASH,
  read(bytes, at, end) {
    const digits = bytes.toString("latin1", at + 1, Math.min(end, at + 4));
    return /^0[0-3][0-7]$/.test(digits) ? packed(Number.parseInt(digits, 8), 4) : NO_ESCAPE;
  },
};

/** A quote that is written twice, as in RFC 4180. */
export function doubledQuotes(quote: number): Escaping {
  return {
    mark: quote,
    read: (bytes, at, end) => (at + 1 < end && bytes[at + 1] === quote ? packed(quote, 2) : NO_ESCAPE),
  };
}

export function escapeLength(escaped: Escape): number {
  return escaped & ((1 << LENGTH_BITS) - 1);
}

export function isUnpairedSurrogate(escaped: Escape): boolean {
  return (escaped >> LENGTH_BITS) >> 11 === 0xd800 >> 11;
}

/** Index of the closing quote of a string whose text starts at `from`, or -1 if there is none before `end`. */
export function closingQuote(bytes: Buffer, from: number, end: number, quote = QUOTE): number {
  for (let at = from; at < end; at++) {
    const byte = bytes[at];
    if (byte === quote) return at;
    if (byte === BACKSLASH) at += 1;
  }
  return -1;
}

/**
 * Unescapes the text [from, to) into `target[at]`, and returns the end position. The text never grows. An unknown escape
 * stays as it is.
 */
export function writeUnescaped(
  target: Buffer,
  at: number,
  bytes: Buffer,
  from: number,
  to: number,
  { mark, read }: Escaping = JSON_ESCAPES,
): number {
  let next = at;
  for (let i = from; i < to;) {
    const byte = bytes[i]!;
    const escaped = byte === mark ? read(bytes, i, to) : NO_ESCAPE;
    if (escaped === NO_ESCAPE) {
      target[next++] = byte;
      i += 1;
    } else {
      next = writeEscaped(target, next, escaped);
      i += escapeLength(escaped);
    }
  }
  return next;
}

/** Decodes the content of a JSON string. */
export function unescapeJson(bytes: Buffer, start = 0, end = bytes.length): string {
  let at = start;
  while (at < end && bytes[at] !== BACKSLASH) at += 1;
  if (at === end) return bytes.toString("utf8", start, end);
  const text = Buffer.allocUnsafe(end - start);
  return text.toString("utf8", 0, writeUnescaped(text, 0, bytes, start, end));
}

/** Writes an escape's character in UTF-8, and returns its end. An unpaired surrogate becomes U+FFFD. */
export function writeEscaped(target: Buffer, at: number, escaped: Escape): number {
  const code = isUnpairedSurrogate(escaped) ? REPLACEMENT : escaped >> LENGTH_BITS;
  if (code === NOTHING) return at;
  let next = at;
  if (code < 0x80 || code >= RAW_BYTES) {
    target[next++] = code & 0xff;
    return next;
  }
  if (code < 0x800) target[next++] = 0xc0 | (code >> 6);
  else {
    if (code < 0x10000) target[next++] = 0xe0 | (code >> 12);
    else {
      target[next++] = 0xf0 | (code >> 18);
      target[next++] = 0x80 | ((code >> 12) & 0x3f);
    }
    target[next++] = 0x80 | ((code >> 6) & 0x3f);
  }
  target[next++] = 0x80 | (code & 0x3f);
  return next;
}

/** A surrogate pair is one escape. */
function jsonEscape(bytes: Buffer, at: number, end: number): Escape {
  const plain = at + 1 < end ? SHORT_ESCAPES[bytes[at + 1]!]! : 0;
  if (plain > 0) return packed(plain, 2);
  const unit = codeUnit(bytes, at, end);
  if (unit === -1) return NO_ESCAPE;
  const low = unit >> 10 === 0xd800 >> 10 ? codeUnit(bytes, at + 6, end) : -1;
  if (low >> 10 !== 0xdc00 >> 10) return packed(unit, 6);
  return packed(0x10000 + ((unit - 0xd800) << 10) + (low - 0xdc00), 12);
}

/** The value of `\uXXXX` at `at`, or -1. */
function codeUnit(bytes: Buffer, at: number, end: number): number {
  return bytes[at] === BACKSLASH && bytes[at + 1] === LETTER_U ? hexNumber(bytes, at + 2, 4, end) : -1;
}

function hexNumber(bytes: Buffer, from: number, digits: number, end: number): number {
  if (from + digits > end) return -1;
  let value = 0;
  for (let i = from; i < from + digits; i++) {
    const digit = hexDigit(bytes[i]!);
    if (digit === -1) return -1;
    value = value * 16 + digit;
  }
  return value;
}

function hexDigit(byte: number): number {
  if (byte >= 48 && byte <= 57) return byte - 48;
  const letter = byte | 32;
  return letter >= 97 && letter <= 102 ? letter - 87 : -1;
}

function packed(code: number, length: number): Escape {
  return (code << LENGTH_BITS) | length;
}
