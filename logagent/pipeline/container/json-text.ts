const QUOTE = 34;
const BACKSLASH = 92;
const LETTER_N = 110;
const LETTER_U = 117;
const REPLACEMENT = 0xfffd;

/** The byte for each two-character JSON escape (RFC 8259 §7), or 0 if the letter is not one. */
const SHORT_ESCAPES = new Uint8Array(256);
for (const itself of Buffer.from('"/\\')) SHORT_ESCAPES[itself] = itself;
for (const [letter, control] of Object.entries({ b: 8, f: 12, n: 10, r: 13, t: 9 })) {
  SHORT_ESCAPES[letter.charCodeAt(0)] = control;
}

/** Index of the closing quote of a JSON string whose text starts at `from`, or -1 if there is none before `end`. */
export function closingQuote(bytes: Buffer, from: number, end: number): number {
  for (let at = from; at < end; at++) {
    const byte = bytes[at];
    if (byte === QUOTE) return at;
    if (byte === BACKSLASH) at += 1;
  }
  return -1;
}

/** Whether the JSON string text [from, to) ends with an escaped newline. */
export function endsWithNewline(bytes: Buffer, from: number, to: number): boolean {
  if (to - from < 2 || bytes[to - 1] !== LETTER_N) return false;
  let backslashes = 0;
  for (let at = to - 2; at >= from && bytes[at] === BACKSLASH; at--) backslashes += 1;
  return backslashes % 2 === 1;
}

/** Unescapes the JSON string text [from, to) into `target[at]`, and returns the end position. The text never grows. */
export function writeJsonText(target: Buffer, at: number, bytes: Buffer, from: number, to: number): number {
  let next = at;
  for (let i = from; i < to; ) {
    const byte = bytes[i++]!;
    if (byte !== BACKSLASH || i === to) {
      target[next++] = byte;
      continue;
    }
    const letter = bytes[i]!;
    const plain = SHORT_ESCAPES[letter]!;
    const unit = letter === LETTER_U ? codeUnit(bytes, i + 1, to) : -1;
    if (plain > 0) {
      target[next++] = plain;
      i += 1;
    } else if (unit === -1) {
      target[next++] = byte;
    } else {
      i += 5;
      const isPair = isHigh(unit) && bytes[i] === BACKSLASH && bytes[i + 1] === LETTER_U;
      const low = isPair ? codeUnit(bytes, i + 2, to) : -1;
      if (isLow(low)) i += 6;
      next = writeCharacter(
        target,
        next,
        isLow(low) ? 0x10000 + ((unit - 0xd800) << 10) + (low - 0xdc00) : unit,
      );
    }
  }
  return next;
}

function isHigh(unit: number): boolean {
  return unit >= 0xd800 && unit < 0xdc00;
}

function isLow(unit: number): boolean {
  return unit >= 0xdc00 && unit < 0xe000;
}

/** Parses four hex digits before `to`, or returns -1. */
function codeUnit(bytes: Buffer, from: number, to: number): number {
  if (from + 4 > to) return -1;
  let unit = 0;
  for (let i = from; i < from + 4; i++) {
    const digit = hexDigit(bytes[i]!);
    if (digit === -1) return -1;
    unit = unit * 16 + digit;
  }
  return unit;
}

function hexDigit(byte: number): number {
  if (byte >= 48 && byte <= 57) return byte - 48;
  const letter = byte | 32;
  return letter >= 97 && letter <= 102 ? letter - 87 : -1;
}

/** An unpaired surrogate becomes U+FFFD. */
function writeCharacter(target: Buffer, at: number, unit: number): number {
  const code = isHigh(unit) || isLow(unit) ? REPLACEMENT : unit;
  let next = at;
  if (code < 0x80) {
    target[next++] = code;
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
