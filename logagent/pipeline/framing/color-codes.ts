// A terminal's colors and other control sequences (ECMA-48 §5.4), which a reader never sees.
import type { ByteRange } from "../../../base/patterns/linear-pattern.ts";

export const ESC = 0x1b;
const OPENING_PARENTHESIS = 0x28;
const CAPITAL_B = 0x42;
const OPENING_BRACKET = 0x5b;
/** The longest length that an `Escape` can hold. */
const CODE_BYTES_MAX = 63;
/** A code, also as JSON, Go and rsyslog escape it. An escaped backslash is matched so that it starts no escape. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: a code starts with ESC
const WRITTEN_CODE = /(\\\\)|(?:\x1b|\\u001[bB]|\\x1[bB]|#033)(?:\[[0-?]{0,60}[A-Za-z]|\(B)/g;

/** The length of the code whose ESC is at `at`, or 0 if no code starts there. */
export function codeLength(bytes: Uint8Array, at: number, end: number): number {
  const limit = Math.min(end, at + CODE_BYTES_MAX);
  let last = at + 2;
  // `tput sgr0` also selects the ASCII character set.
  if (last < limit && bytes[at + 1] === OPENING_PARENTHESIS && bytes[last] === CAPITAL_B) return 3;
  if (bytes[at + 1] !== OPENING_BRACKET) return 0;
  // Parameter bytes are 0x30 to 0x3f.
  while (last < limit && bytes[last]! >> 4 === 3) last += 1;
  const hasFinalByte = last < limit && bytes[last]! >= 0x40 && bytes[last]! <= 0x7e;
  return hasFinalByte ? last + 1 - at : 0;
}

/** A copy of the text without its codes. Undefined if it has none. */
export function uncolored({
  bytes,
  start,
  end,
}: ByteRange): (ByteRange & { readonly bytes: Buffer }) | undefined {
  let first = start;
  while (first < end && bytes[first] !== ESC) first += 1;
  if (first === end) return undefined;
  const plain = Buffer.allocUnsafe(end - start);
  let length = 0;
  for (let at = start; at < end;) {
    const skipped = bytes[at] === ESC ? codeLength(bytes, at, end) : 0;
    if (skipped === 0) plain[length++] = bytes[at++]!;
    at += skipped;
  }
  return length < plain.length ? { bytes: plain, start: 0, end: length } : undefined;
}

/** Implements `stripColors`. Returns `bytes` itself if it has no codes. */
export function stripColors(bytes: Buffer): Buffer {
  const plain = bytes.toString("latin1").replace(WRITTEN_CODE, "$1");
  return plain.length === bytes.length ? bytes : Buffer.from(plain, "latin1");
}
