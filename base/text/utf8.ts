export const REPLACEMENT_CHARACTER = 0xfffd;

/**
 * Measures the non-ASCII character at `at` (Unicode §3.9, table 3-7). Returns its length, 2 to 4. If it is invalid,
 * returns minus the length of its maximal subpart, which decoders replace with one U+FFFD.
 */
export function utf8Length(bytes: Uint8Array, at: number, end: number): number {
  const first = bytes[at]!;
  if (first < 0xc2 || first > 0xf4) return -1;
  const length = first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
  let low = first === 0xe0 ? 0xa0 : first === 0xf0 ? 0x90 : 0x80;
  let high = first === 0xed ? 0x9f : first === 0xf4 ? 0x8f : 0xbf;
  for (let i = 1; i < length; i++) {
    if (at + i === end || bytes[at + i]! < low || bytes[at + i]! > high) return -i;
    low = 0x80;
    high = 0xbf;
  }
  return length;
}

/** Decodes a valid character of `length` bytes, 2 to 4. */
export function codePointAt(bytes: Uint8Array, at: number, length: number): number {
  let codePoint = bytes[at]! & (0x7f >> length);
  for (let i = 1; i < length; i++) codePoint = (codePoint << 6) | (bytes[at + i]! & 0x3f);
  return codePoint;
}
