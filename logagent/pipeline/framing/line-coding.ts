import { UTF_8, UTF_16 } from "../../../conf/collect/encodings.ts";
import { type Characters, characters, utf16Characters } from "./characters.ts";

const LF = 10;
const CR = 13;

/** Finds line and character boundaries in one encoding. Positions are indexes into `bytes`. */
export interface LineCoding {
  /** The size of a code unit. Lines start at file offsets that are multiples of it. */
  readonly unitBytes: 1 | 2;
  /** Not part of the first line. */
  readonly byteOrderMark: readonly number[];
  /** The maximum number of UTF-8 bytes per source byte. */
  readonly utf8BytesMax: number;
  /** The maximum number of source bytes per UTF-8 byte. */
  readonly bytesPerUtf8Max: number;
  /** This many bytes without a newline prove that a line continues: they are more than half a character or `\r\n`. */
  readonly restBytesMin: number;
  /** The first complete newline in [from, end), or -1. `from` must be at a code unit boundary. */
  newline(bytes: Buffer, from: number, end: number): number;
  isReturn(bytes: Buffer, at: number): boolean;
  /** The last character boundary at or before `to`. `from` must be a boundary. */
  cut(bytes: Buffer, from: number, to: number): number;
  /**
   * The end of the longest prefix of [from, to) that has at most `utf8Bytes` in UTF-8, but at least one character. It
   * depends only on the bytes from `from` on.
   */
  fit(bytes: Buffer, from: number, to: number, utf8Bytes: number): number;
}

/** `encoding` is a canonical name from the WHATWG Encoding Standard. */
export function lineCoding(encoding: string): LineCoding {
  if (encoding === UTF_8) return UTF_8_LINES;
  if (encoding === "utf-16le" || encoding === UTF_16) return utf16Lines(0);
  if (encoding === "utf-16be") return utf16Lines(1);
  return {
    unitBytes: 1,
    byteOrderMark: encoding === "gb18030" ? [0x84, 0x31, 0x95, 0x33] : [],
    utf8BytesMax: 3,
    // Four bytes of GB 18030 can be two in UTF-8.
    bytesPerUtf8Max: 2,
    restBytesMin: 4,
    newline: byteNewline,
    isReturn: isByteReturn,
    ...cutsBetween(characters(encoding), 1),
  };
}

/** In every supported encoding except UTF-16, the byte 0x0A is never part of another character. */
const byteNewline = (bytes: Buffer, from: number, end: number): number => {
  // `indexOf` does not stop at `end`, and the rest of a chunk can be a megabyte of zeros.
  if (from >= end) return -1;
  const found = bytes.indexOf(LF, from);
  return found < end ? found : -1;
};
const isByteReturn = (bytes: Buffer, at: number): boolean => bytes[at] === CR;

export const UTF_8_LINES: LineCoding = {
  unitBytes: 1,
  byteOrderMark: [0xef, 0xbb, 0xbf],
  utf8BytesMax: 1,
  bytesPerUtf8Max: 1,
  restBytesMin: 2,
  newline: byteNewline,
  isReturn: isByteReturn,
  cut: cutUtf8,
  fit(bytes, from, to, utf8Bytes) {
    const limit = from + utf8Bytes;
    if (limit >= to) return to;
    const cut = cutUtf8(bytes, from, limit);
    return cut > from ? cut : limit;
  },
};

/** Backs up to exclude a character that straddles `to`. Invalid UTF-8 may be split anywhere. */
function cutUtf8(bytes: Buffer, from: number, to: number): number {
  for (let at = to - 1; at >= from && at > to - 4; at--) {
    const byte = bytes[at] as number;
    if (byte < 0x80) return to;
    if (byte < 0xc0) continue;
    const characterBytes = byte >= 0xf0 ? 4 : byte >= 0xe0 ? 3 : 2;
    return at + characterBytes > to ? at : to;
  }
  return to;
}

/** `low` is the index of a code unit's low byte: 0 for little-endian, 1 for big-endian. */
function utf16Lines(low: 0 | 1): LineCoding {
  const isUnit = (bytes: Buffer, at: number, unit: number) =>
    bytes[at + low] === unit && bytes[at + 1 - low] === 0;
  return {
    unitBytes: 2,
    byteOrderMark: low === 0 ? [0xff, 0xfe] : [0xfe, 0xff],
    utf8BytesMax: 2,
    bytesPerUtf8Max: 2,
    restBytesMin: 4,
    newline(bytes, from, end) {
      for (let found = from; ;) {
        const low10 = bytes.indexOf(LF, found);
        if (low10 === -1) return -1;
        const at = low10 - low;
        if (at + 2 > end) return -1;
        if ((at - from) % 2 === 0 && at >= from && isUnit(bytes, at, LF)) return at;
        found = low10 + 1;
      }
    },
    isReturn: (bytes, at) => isUnit(bytes, at, CR),
    fit: cutsBetween(utf16Characters(low), 2).fit,
    cut(bytes, from, to) {
      const whole = to - ((to - from) % 2);
      const high = (bytes[whole - 1 - low] as number) & 0xfc;
      return whole > from && high === 0xd8 ? whole - 2 : whole;
    },
  };
}

function cutsBetween(
  { length, utf8Length }: Characters,
  unitBytes: LineCoding["unitBytes"],
): Pick<LineCoding, "cut" | "fit"> {
  return {
    cut(bytes, from, to) {
      let at = from;
      for (let next = at; next <= to; next += length(bytes, at, to)) {
        at = next;
        if (at === to) break;
      }
      return at;
    },
    fit(bytes, from, to, utf8Bytes) {
      let left = utf8Bytes;
      for (let at = from; at < to;) {
        // Fast path: most log bytes are ASCII, which is the same in every encoding except UTF-16.
        const isAscii = unitBytes === 1 && (bytes[at] as number) < 0x80;
        const next = isAscii ? at + 1 : Math.min(at + length(bytes, at, to), to);
        left -= isAscii ? 1 : utf8Length(bytes, at, next);
        if (left < 0 && at > from) return at;
        at = next;
      }
      return to;
    },
  };
}
