import { UTF_8, UTF_16 } from "../../../conf/collect/encodings.ts";
import { type Characters, characters, utf16Characters } from "./characters.ts";

const LF = 10;
const CR = 13;

/** How lines and characters stand in the bytes of an encoding. Positions are indexes into `bytes`. */
export interface LineCoding {
  /** A newline, and whatever counts as one unit, has so many bytes. A line starts at a multiple of it from the file's start. */
  readonly unitBytes: 1 | 2;
  /** What a file in this encoding may start with. It is no part of the first line. */
  readonly byteOrderMark: readonly number[];
  /** A byte of the text becomes at most so many in UTF-8, */
  readonly utf8BytesMax: number;
  /** and a byte of its UTF-8 stands for at most so many. */
  readonly bytesPerUtf8Max: number;
  /** A line goes on behind a place for sure when so many bytes are there and no newline: no half character, no half `\r\n`. */
  readonly restBytesMin: number;
  /** Of the next newline at or after `from`, where a line starts; -1: none that is whole before `end`. */
  newline(bytes: Buffer, from: number, end: number): number;
  /** Is there a carriage return at `at`? */
  isReturn(bytes: Buffer, at: number): boolean;
  /** The last end of a character that is not behind `to`; `from`, where one starts, when there is none. */
  cut(bytes: Buffer, from: number, to: number): number;
  /**
   * Behind as many characters from `from` on as have no more than `utf8Bytes` in UTF-8, but at least one; `to` when all before it
   * fit. It depends on the bytes from `from` on alone.
   */
  fit(bytes: Buffer, from: number, to: number, utf8Bytes: number): number;
}

/** For an encoding by its canonical name (WHATWG Encoding Standard). */
export function lineCoding(encoding: string): LineCoding {
  if (encoding === UTF_8) return UTF_8_LINES;
  if (encoding === "utf-16le" || encoding === UTF_16) return utf16Lines(0);
  if (encoding === "utf-16be") return utf16Lines(1);
  return {
    unitBytes: 1,
    byteOrderMark: encoding === "gb18030" ? [0x84, 0x31, 0x95, 0x33] : [],
    utf8BytesMax: 3,
    // Four bytes of GB 18030 may be two in UTF-8.
    bytesPerUtf8Max: 2,
    restBytesMin: 4,
    newline: byteNewline,
    isReturn: isByteReturn,
    ...cutsBetween(characters(encoding), 1),
  };
}

/** In all of them but UTF-16 the byte of `\n` is never a part of another character. */
const byteNewline = (bytes: Buffer, from: number, end: number): number => {
  // A search does not stop at `end`, and the rest of a chunk may be a megabyte of zeros.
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

/** A character that begins before `to` and does not end there is left out; what is no UTF-8 is cut anywhere. */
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

/** `low`: which byte of a unit holds its lower half. */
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
      for (let found = from; ; ) {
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
      for (let at = from; at < to; ) {
        // Most of most logs, and the same byte in every encoding but UTF-16.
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
