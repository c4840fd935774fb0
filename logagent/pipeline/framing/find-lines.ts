import { scanLines } from "../encode/scan-lines.ts";
import { type LineCoding, UTF_8_LINES } from "./line-coding.ts";
import { LINE_START, type LinePosition, type PartMark } from "./types.ts";

/** The input and output arrays of {@link findLines}. Positions are indexes into `bytes`. */
export interface LineSearch {
  readonly bytes: Buffer;
  /** The start of a line, unless `position` says otherwise. */
  readonly from: number;
  readonly position?: LinePosition;
  /** The end of the valid bytes. */
  readonly end: number;
  readonly coding?: LineCoding;
  /** A line that is longer in UTF-8 is split into parts of at most this size, at character boundaries. */
  readonly lineBytesMax: number;
  /** If set, a long line is truncated to this many UTF-8 bytes instead of being split. */
  readonly truncatedBytes?: number | undefined;
  /** The file is complete at `end`, so trailing bytes without a newline are a line too. */
  readonly final: boolean;
  /** Emit trailing bytes without a newline as a part of a line that may continue. */
  readonly partialLine?: boolean;
  /** Output arrays of equal length, filled from index 0. The search stops when they are full. */
  readonly starts: Uint32Array;
  readonly ends: Uint32Array;
}

export interface FoundLines {
  readonly count: number;
  /** Where the next search starts: after the last newline or skipped byte, or `from` if nothing was consumed. */
  readonly to: number;
  /** The state at `to`. */
  readonly position: LinePosition;
  /** Marks for the records that are parts of a split line, ascending. */
  readonly parts: readonly PartMark[];
  /** The number of splits caused by the length limit. */
  readonly cuts: number;
  /** Indexes of truncated lines, ascending. The skipped bytes of each extend to the start of the next line. */
  readonly truncated: readonly number[];
  /** The last line is the start of one that `partialLine` has flushed. */
  readonly endsUnfinished?: boolean;
}

/**
 * A line is known to be too long only if this many bytes past the limit have no newline, because it may end in `\r\n`
 * with two bytes per unit. A buffer with this slack can always ship or split its first line.
 */
export const NEWLINE_BYTES_MAX = 4;

/**
 * Finds lines as [starts[i], ends[i]), without `\n` or `\r\n`. An unterminated line is left for the next search, unless
 * it exceeds `lineBytesMax` or is flushed. A part's end depends only on the bytes from its own start, so a search that
 * resumes at any part finds the same parts.
 */
export function findLines(search: LineSearch): FoundLines {
  return new LineFinder(search).find();
}

class LineFinder {
  readonly #search: LineSearch;
  readonly #coding: LineCoding;
  /** A line of up to this many bytes can't exceed the limit in UTF-8. */
  readonly #shortBytes: number;
  /** The last newline found, -1 if none is left, or NOT_SOUGHT. */
  #newline = NOT_SOUGHT;
  #position: LinePosition;
  #at: number;
  #count = 0;
  #parts: PartMark[] = NONE;
  #truncated: number[] = NONE;
  #cuts = 0;
  #endsUnfinished = false;

  constructor(search: LineSearch) {
    this.#search = search;
    this.#coding = search.coding ?? UTF_8_LINES;
    this.#shortBytes = Math.floor(search.lineBytesMax / this.#coding.utf8BytesMax);
    const { part, within } = search.position ?? LINE_START;
    this.#position = part === 1 && within === "line" ? LINE_START : { part, within };
    this.#at = search.from;
  }

  find(): FoundLines {
    const { starts, ends } = this.#search;
    const capacity = Math.min(starts.length, ends.length);
    if (this.#coding === UTF_8_LINES && this.#position === LINE_START)
      ({ count: this.#count, to: this.#at } = scanLines(this.#search));
    while (this.#count < capacity) {
      if (this.#position.within === "skipped" && !this.#skip()) break;
      if (this.#position === LINE_START) this.#wholeLines(capacity);
      if (this.#count === capacity || !this.#slowLine()) break;
    }
    return {
      count: this.#count,
      to: this.#at,
      position: this.#position,
      parts: this.#parts,
      cuts: this.#cuts,
      truncated: this.#truncated,
      ...(this.#endsUnfinished && { endsUnfinished: true }),
    };
  }

  /** Fast path for complete lines within the length limit. */
  #wholeLines(capacity: number): void {
    const { bytes, end, starts, ends } = this.#search;
    const coding = this.#coding;
    const { unitBytes } = coding;
    const shortBytes = this.#shortBytes;
    let at = this.#at;
    let count = this.#count;
    while (count < capacity) {
      const newline = coding.newline(bytes, at, end);
      if (newline === -1) {
        this.#newline = -1;
        break;
      }
      const lineEnd =
        newline > at && coding.isReturn(bytes, newline - unitBytes) ? newline - unitBytes : newline;
      if (lineEnd - at > shortBytes) break;
      starts[count] = at;
      ends[count++] = lineEnd;
      at = newline + unitBytes;
    }
    this.#at = at;
    this.#count = count;
  }

  /** Cached, so that a line is scanned only once however many parts it has. */
  #nextNewline(): number {
    const at = this.#at;
    if (this.#newline !== -1 && this.#newline < at) {
      this.#newline = this.#coding.newline(this.#search.bytes, at, this.#search.end);
    }
    return this.#newline;
  }

  /** The furthest allowed end of the current line or part, which is `to` if it fits. */
  #limit(to: number): number {
    const { bytes, lineBytesMax } = this.#search;
    return to - this.#at <= this.#shortBytes ? to : this.#coding.fit(bytes, this.#at, to, lineBytesMax);
  }

  /** Slow path for one long, continued or unterminated line. Returns false if more bytes are needed. */
  #slowLine(): boolean {
    const { bytes } = this.#search;
    const { unitBytes } = this.#coding;
    const at = this.#at;
    const newline = this.#nextNewline();
    if (newline === -1) return this.#atEnd();
    const hasReturn = newline > at && this.#coding.isReturn(bytes, newline - unitBytes);
    const lineEnd = hasReturn ? newline - unitBytes : newline;
    const limit = this.#limit(lineEnd);
    if (limit < lineEnd) this.#cut(limit);
    else {
      if (this.#position.part > 1) this.#mark(true);
      this.#push(lineEnd);
      this.#at = newline + unitBytes;
    }
    return true;
  }

  /** Handles the bytes after the last newline. Returns false if more bytes are needed. */
  #atEnd(): boolean {
    const { end, final, partialLine } = this.#search;
    const limit = this.#limit(end);
    if (end - limit >= (final ? 1 : this.#restBytesMin(limit))) {
      this.#cut(limit);
      return true;
    }
    if (end === this.#at) return false;
    if (final) {
      if (this.#position.part > 1) this.#mark(true);
      this.#push(end);
      return true;
    }
    return partialLine === true && this.#partial(limit);
  }

  /** The number of bytes after `limit` that prove the line too long, whatever follows. */
  #restBytesMin(limit: number): number {
    const { restBytesMin, utf8BytesMax } = this.#coding;
    // In UTF-8 a part ends early to avoid splitting a character, or an invalid byte that looks like the start of one.
    const earlyBytes = utf8BytesMax === 1 ? this.#search.lineBytesMax - (limit - this.#at) : 0;
    return restBytesMin + earlyBytes;
  }

  /** Flushes an unterminated line as a part, but holds back an incomplete character or `\r\n`. */
  #partial(limit: number): boolean {
    const { bytes } = this.#search;
    const { unitBytes } = this.#coding;
    let to = this.#coding.cut(bytes, this.#at, limit);
    if (to - this.#at < unitBytes) return false;
    if (this.#coding.isReturn(bytes, to - unitBytes)) to -= unitBytes;
    if (to === this.#at) return false;
    this.#endsUnfinished = this.#position.part === 1;
    this.#mark(false);
    this.#push(to);
    return false;
  }

  /** Splits or truncates the current line, which may extend no further than `limit`. */
  #cut(limit: number): void {
    const { bytes, truncatedBytes } = this.#search;
    const to =
      truncatedBytes === undefined ? limit : this.#coding.fit(bytes, this.#at, limit, truncatedBytes);
    if (truncatedBytes === undefined) {
      this.#mark(false);
      this.#cuts += 1;
    } else {
      // A timeout has flushed the start of this line, so the truncated rest is its last part.
      if (this.#position.part > 1) this.#mark(true);
      if (this.#truncated === NONE) this.#truncated = [];
      this.#truncated.push(this.#count);
      this.#position = SKIPPED;
    }
    this.#push(to);
  }

  /** Skips the rest of a truncated line. Returns false if its newline has not been read yet. */
  #skip(): boolean {
    const { end, final } = this.#search;
    const { unitBytes } = this.#coding;
    const from = this.#at;
    const newline = this.#nextNewline();
    if (newline !== -1) this.#at = newline + unitBytes;
    else this.#at = final ? end : end - ((end - from) % unitBytes);
    if (newline !== -1) this.#position = LINE_START;
    return newline !== -1;
  }

  #push(to: number): void {
    this.#search.starts[this.#count] = this.#at;
    this.#search.ends[this.#count++] = to;
    this.#at = to;
  }

  /** Marks the next record as a part of its line. */
  #mark(isLast: boolean): void {
    const { part } = this.#position;
    if (this.#parts === NONE) this.#parts = [];
    this.#parts.push({ record: this.#count, part, isLast, of: "line" });
    this.#position = isLast ? LINE_START : { part: part + 1, within: "line" };
  }
}

/** A shared empty array, never mutated: it is replaced before the first push. */
const NONE: never[] = [];
const NOT_SOUGHT = -2;
const SKIPPED: LinePosition = { part: 1, within: "skipped" };
