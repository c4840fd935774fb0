import { isCompressed } from "./decompress.ts";
import { HOLE_BYTES_MIN, isZeros } from "./holes.ts";
import { type FileBytes, readBytes } from "./probe.ts";

/** One poll searches this many trailing zeros for text. */
export const ZEROS_PER_POLL_BYTES = 1024 * 1024;
/** The reader waits this long at a gap of zeros in new text. Threads that share a memory mapping write in any order. */
export const GAP_WAIT_MS = 1_000;

const BLOCK_BYTES = 4096;
/** The sample size for detecting UTF-16. */
const UNITS_BYTES = 256;

class ShortRead extends Error {}

const scratch = Buffer.allocUnsafeSlow(64 * 1024);

/**
 * Finds where the text of an open file ends. A program that uses mmap or preallocates pads its file with zeros, and truncates it to
 * the text when it is done. So trailing zeros count as not written yet. The cost of a poll does not depend on the number
 * of zeros.
 */
export class WrittenEnd {
  /** The offset after the last known non-zero byte. */
  #textTo = 0;
  /** The search through the trailing zeros resumes here. */
  #nextZero = 0;
  /** The number of zeros that were not searched since the file changed. */
  #zerosLeft = 0;
  /** The result of the last poll. */
  #to: number | undefined;
  #wasPadded = false;
  #gap: { readonly at: number; readonly sinceMs: number } | undefined;

  /** Whether the last result covers all text: no zeros are left to search, and no gap is waited for. */
  get isSettled(): boolean {
    return this.#zerosLeft <= 0 && (this.#to ?? 0) >= this.#textTo;
  }

  /**
   * Returns how many bytes of a file of this size are written. `touched`: a stat shows a possible change since the last poll.
   * Unreadable bytes count as written, so the error shows when they are shipped.
   */
  find(
    file: FileBytes,
    size: number,
    options: { readonly touched: boolean; readonly nowMs: number },
  ): number {
    try {
      this.#to = this.#find(file, size, options);
    } catch (error) {
      // The file was truncated after its stat, and that size included the zeros.
      const keepsEnd = error instanceof ShortRead && this.#wasPadded;
      this.#to = keepsEnd ? Math.min(this.#to ?? size, size) : size;
    }
    this.#wasPadded = this.#to < size;
    return this.#to;
  }

  /** Like {@link find}, for a file whose last byte is known to be text. */
  endsInText(size: number): number {
    this.#textTo = size;
    this.#to = size;
    this.#wasPadded = false;
    return size;
  }

  #find(
    file: FileBytes,
    size: number,
    { touched, nowMs }: { readonly touched: boolean; readonly nowMs: number },
  ): number {
    if (size === 0 || textEndIn(file, size - 1, size) === size) {
      this.#textTo = size;
      return size;
    }
    const before = this.#textTo;
    // The file may have been truncated and rewritten.
    const isSame = before === 0 || (before <= size && textEndIn(file, before - 1, before) === before);
    if ((before === 0 || !isSame) && isCompressed(file)) {
      // A compressed file may end in zeros, and does not grow.
      this.#textTo = size;
      return size;
    }
    if (!isSame) this.#textTo = 0;
    // Text may end in a few zeros, and follow a hole that is too long to search.
    const lastBlock = Math.max(this.#textTo, size - BLOCK_BYTES);
    const last = textEndIn(file, lastBlock, size);
    if (last > lastBlock) this.#textTo = last;
    if (touched || !isSame) this.#zerosLeft = size - this.#textTo;
    const next = textEndIn(file, this.#textTo, Math.min(this.#textTo + BLOCK_BYTES, size));
    if (next > this.#textTo) this.#textTo = endOfText(file, next, size);
    this.#searchZeros(file, size);
    return this.#withoutGap(file, size, nowMs);
  }

  /** A crashed program leaves its zeros in the file, and the next one writes after them. Each poll searches some of them. */
  #searchZeros(file: FileBytes, size: number): void {
    for (let left = ZEROS_PER_POLL_BYTES; left > 0;) {
      // Don't count bytes that turned out to be text, or the remaining zeros would be searched over and over.
      this.#zerosLeft = Math.min(this.#zerosLeft, size - this.#textTo);
      if (this.#zerosLeft <= 0) return;
      const canResume = this.#nextZero > this.#textTo && this.#nextZero < size;
      const from = canResume ? this.#nextZero : this.#textTo;
      const to = Math.min(from + scratch.byteLength, size);
      const text = textEndIn(file, from, to);
      if (text > from) this.#textTo = endOfText(file, text, size);
      this.#nextZero = to;
      this.#zerosLeft -= to - from;
      left -= to - from;
    }
  }

  #withoutGap(file: FileBytes, size: number, nowMs: number): number {
    const to = this.#textTo;
    const unitsTo = endOfUnits(bytesBetween(file, Math.max(0, to - UNITS_BYTES), to), to);
    if (unitsTo !== undefined) return Math.min(unitsTo, size);
    const before = Math.min(this.#to ?? to, to);
    const from = Math.max(before, to - scratch.byteLength);
    const zero = bytesBetween(file, from, to).indexOf(0);
    if (zero === -1) {
      this.#gap = undefined;
      return to;
    }
    // The gap may start before `from`, and the written size must not end inside it.
    const at = zero === 0 ? before : from + zero;
    if (this.#gap?.at !== at) this.#gap = { at, sinceMs: nowMs };
    return nowMs - this.#gap.sinceMs < GAP_WAIT_MS ? at : to;
  }
}

/** How many bytes of a file of this size are written, as far as one poll can tell. Never throws. */
export function writtenSize(file: FileBytes, size: number): number {
  return new WrittenEnd().find(file, size, { touched: true, nowMs: 0 });
}

/** UTF-16 text may end with the zero byte of a code unit. `text` ends with its last non-zero byte, at `to`. Undefined: not UTF-16. */
export function endOfUnits(text: Buffer, to: number): number | undefined {
  const sample = text.subarray(-UNITS_BYTES);
  const hole = sample.lastIndexOf(Buffer.alloc(HOLE_BYTES_MIN));
  return isUtf16(hole === -1 ? sample : sample.subarray(hole + HOLE_BYTES_MIN)) ? to + (to % 2) : undefined;
}

/** Strips trailing zeros. */
export function withoutZeros(bytes: Buffer): Buffer {
  let end = isZeros(bytes) ? 0 : bytes.byteLength;
  while (end > 0 && bytes[end - 1] === 0) end -= 1;
  return bytes.subarray(0, end);
}

/** The offset after the last non-zero byte. `from` must follow a non-zero byte. The search may miss text after a long gap. */
function endOfText(file: FileBytes, from: number, size: number): number {
  let text = from;
  for (let zeros = size; ;) {
    if (zeros - text <= BLOCK_BYTES) return textEndIn(file, text, zeros);
    const middle = text + Math.floor((zeros - text) / 2);
    const found = textEndIn(file, middle, Math.min(middle + BLOCK_BYTES, zeros));
    if (found > middle) text = found;
    else zeros = middle;
  }
}

/** The offset after the last non-zero byte in this range, or `from` if there is none. */
function textEndIn(file: FileBytes, from: number, to: number): number {
  const bytes = bytesBetween(file, from, to);
  return from + withoutZeros(bytes).byteLength;
}

/** The result is valid until the next call. Throws if the range cannot be read in full. */
function bytesBetween(file: FileBytes, from: number, to: number): Buffer {
  const got = readBytes(file, scratch, { offset: 0, length: to - from, position: from });
  if (got < to - from) throw new ShortRead(`Cannot read ${to - from} bytes at offset ${from}: got ${got}`);
  return scratch.subarray(0, got);
}

/** In UTF-16 text, every second byte is usually zero. Other text has runs of zeros, or none. */
function isUtf16(bytes: Buffer): boolean {
  let zeros = 0;
  for (let i = 1; i < bytes.byteLength - 1; i++) {
    if (bytes[i] !== 0) continue;
    if (bytes[i - 1] === 0 || bytes[i + 1] === 0) return false;
    zeros += 1;
  }
  return zeros > 1;
}

/** Where a full chunk's text ends. Zeros at its end may be the start of a hole, so they are left for the next chunk. */
export function endBeforePossibleHole(chunk: Buffer): number {
  const last = chunk.subarray(-HOLE_BYTES_MIN);
  return chunk.byteLength - last.byteLength + withoutZeros(last).byteLength;
}
