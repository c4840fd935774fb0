/** Character lengths in an encoding other than UTF-8. Positions are indexes into `bytes`. */
export interface Characters {
  /** Length (1 to 4) of the character at `at`, going by the bytes before `to`. The character may extend past `to`. */
  length(bytes: Buffer, at: number, to: number): number;
  /** The UTF-8 length of the possibly incomplete character [at, next). */
  utf8Length(bytes: Buffer, at: number, next: number): number;
}

/** Invalid bytes decode to U+FFFD. */
const REPLACEMENT_UTF8_BYTES = 3;

/** `low` is the index of a code unit's low byte: 0 for little-endian, 1 for big-endian. */
export function utf16Characters(low: 0 | 1): Characters {
  const highByte = (bytes: Buffer, at: number) => bytes[at + 1 - low] as number;
  const startsPair = (bytes: Buffer, at: number, to: number) =>
    at + 4 <= to && (highByte(bytes, at) & 0xfc) === 0xd8 && (highByte(bytes, at + 2) & 0xfc) === 0xdc;
  return {
    length: (bytes, at, to) => (startsPair(bytes, at, to) ? 4 : 2),
    utf8Length(bytes, at, next) {
      if (next - at === 4) return 4;
      if (next - at === 1) return REPLACEMENT_UTF8_BYTES;
      const high = highByte(bytes, at);
      if (high >= 0x08) return 3;
      return high > 0 || (bytes[at + low] as number) >= 0x80 ? 2 : 1;
    },
  };
}

/** `encoding` is a canonical name from the WHATWG Encoding Standard, other than UTF-8 and UTF-16. */
export function characters(encoding: string): Characters {
  const decoder = new TextDecoder(encoding, { ignoreBOM: true });
  const measure = (character: Buffer) => Buffer.byteLength(decoder.decode(character));
  // Caches the UTF-8 length of one-byte and two-byte characters. 0 means not decoded yet.
  const known = new Uint8Array(2 ** 16);
  return {
    length: MULTI_BYTE[encoding] ?? (() => 1),
    utf8Length(bytes, at, next) {
      const length = next - at;
      if (length > 2) return measure(bytes.subarray(at, next));
      const first = bytes[at] as number;
      const code = length === 1 ? first : first * 256 + (bytes[at + 1] as number);
      const utf8Bytes = known[code] || measure(bytes.subarray(at, next));
      known[code] = utf8Bytes;
      return utf8Bytes;
    },
  };
}

type CharBytes = (bytes: Buffer, at: number, to: number) => number;

const doubleByte: CharBytes = (bytes, at) => ((bytes[at] as number) > 0x80 ? 2 : 1);
const MULTI_BYTE: Readonly<Record<string, CharBytes>> = {
  gbk: chineseBytes,
  gb18030: chineseBytes,
  big5: doubleByte,
  "euc-kr": doubleByte,
  "euc-jp": (bytes, at, to) =>
    bytes[at] === 0x8f && byteAt(bytes, at + 1, to) > 0xa0 ? 3 : doubleByte(bytes, at, to),
  shift_jis: (bytes, at) => {
    const byte = bytes[at] as number;
    // The bytes between the two ranges are single-byte katakana.
    return (byte > 0x80 && byte < 0xa0) || byte > 0xdf ? 2 : 1;
  },
};

function chineseBytes(bytes: Buffer, at: number, to: number): number {
  if ((bytes[at] as number) <= 0x80) return 1;
  const second = byteAt(bytes, at + 1, to);
  return second >= 0x30 && second <= 0x39 ? 4 : 2;
}

/** Returns 0 from `to` on, where the bytes are unread or outside the line. */
function byteAt(bytes: Buffer, at: number, to: number): number {
  return at < to ? (bytes[at] as number) : 0;
}
