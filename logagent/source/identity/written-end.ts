import { readSync } from "node:fs";
import { isCompressed } from "../compressed/unpack.ts";

/** Zeros that one look goes through, in search of text that stands further down. */
export const ZEROS_PER_LOOK_BYTES = 1024 * 1024;
/** A gap of zeros in new text is waited for so long: threads that share a mapping fill their places in any order. */
export const GAP_WAIT_MS = 1_000;

const BLOCK_BYTES = 4096;
/** Bytes of text that tell whether it is in UTF-16. */
const UNITS_BYTES = 256;

const scratch = Buffer.allocUnsafeSlow(64 * 1024);
const ZEROS = Buffer.alloc(scratch.byteLength);

/**
 * Where the text of an open file ends. A program that writes through a mapping, or preallocates, makes its file longer than its
 * text by a region of zeros, and cuts it to its length at the end. So the zeros at the end of a file are not written yet. A look
 * costs the same however many they are.
 */
export class WrittenEnd {
  /** Behind the last byte that is known and not zero. */
  #textTo = 0;
  /** The zeros behind it are looked through from here on. */
  #nextZero = 0;
  /** Zeros that were not looked through since the file has changed. */
  #zerosLeft = 0;
  /** The result of the last look. */
  #to: number | undefined;
  #gap: { readonly at: number; readonly sinceMs: number } | undefined;

  /**
   * How many bytes of a file of this size are written. `touched`: a stat shows that something may have happened since the last
   * look. What cannot be read counts as written: whoever ships it finds out why.
   */
  look(fd: number, size: number, options: { readonly touched: boolean; readonly nowMs: number }): number {
    try {
      this.#to = this.#find(fd, size, options);
    } catch {
      this.#to = size;
    }
    return this.#to;
  }

  #find(
    fd: number,
    size: number,
    { touched, nowMs }: { readonly touched: boolean; readonly nowMs: number },
  ): number {
    if (size === 0 || textEndIn(fd, size - 1, size) === size) {
      this.#textTo = size;
      return size;
    }
    const before = this.#textTo;
    // Another content may have taken the place of what was there.
    const isSame = before === 0 || (before <= size && textEndIn(fd, before - 1, before) === before);
    if ((before === 0 || !isSame) && isCompressed(fd)) {
      // It may end in zeros, and nobody adds to it.
      this.#textTo = size;
      return size;
    }
    if (!isSame) this.#textTo = 0;
    if (touched || !isSame) this.#zerosLeft = size - this.#textTo;
    const next = textEndIn(fd, this.#textTo, Math.min(this.#textTo + BLOCK_BYTES, size));
    if (next > this.#textTo) this.#textTo = endOfText(fd, next, size);
    this.#lookThroughZeros(fd, size);
    return this.#withoutGap(fd, size, nowMs);
  }

  /** A program that died left its region behind, and the next one writes behind that: a part of the zeros at each look. */
  #lookThroughZeros(fd: number, size: number): void {
    for (let left = Math.min(this.#zerosLeft, ZEROS_PER_LOOK_BYTES); left > 0; ) {
      const isBehind = this.#nextZero > this.#textTo && this.#nextZero < size;
      const from = isBehind ? this.#nextZero : this.#textTo;
      const to = Math.min(from + scratch.byteLength, size);
      const text = textEndIn(fd, from, to);
      if (text > from) this.#textTo = endOfText(fd, text, size);
      this.#nextZero = to;
      this.#zerosLeft -= to - from;
      left -= to - from;
    }
  }

  #withoutGap(fd: number, size: number, nowMs: number): number {
    const to = this.#textTo;
    // Its last byte may be the zero of a unit.
    if (isUtf16(bytesAt(fd, Math.max(0, to - UNITS_BYTES), to))) return Math.min(to + (to % 2), size);
    const from = Math.max(Math.min(this.#to ?? to, to), to - scratch.byteLength);
    const zero = bytesAt(fd, from, to).indexOf(0);
    if (zero === -1) {
      this.#gap = undefined;
      return to;
    }
    const at = from + zero;
    if (this.#gap?.at !== at) this.#gap = { at, sinceMs: nowMs };
    return nowMs - this.#gap.sinceMs < GAP_WAIT_MS ? at : to;
  }
}

/** How many bytes of a file of this size are written, as far as one look tells. Never throws. */
export function writtenSize(fd: number, size: number): number {
  return new WrittenEnd().look(fd, size, { touched: true, nowMs: 0 });
}

/** Without the zeros at their end. */
export function withoutZeros(bytes: Buffer): Buffer {
  let end = bytes.byteLength;
  while (end > 0 && bytes[end - 1] === 0) end -= 1;
  return bytes.subarray(0, end);
}

/** Behind the last byte that is not zero; `from` is behind such a one. Finds the text before a long gap, perhaps, not the one behind. */
function endOfText(fd: number, from: number, size: number): number {
  let text = from;
  for (let zeros = size; ; ) {
    if (zeros - text <= BLOCK_BYTES) return textEndIn(fd, text, zeros);
    const middle = text + Math.floor((zeros - text) / 2);
    const found = textEndIn(fd, middle, Math.min(middle + BLOCK_BYTES, zeros));
    if (found > middle) text = found;
    else zeros = middle;
  }
}

/** Behind the last byte in this range that is not zero; `from` when there is none. */
function textEndIn(fd: number, from: number, to: number): number {
  const bytes = bytesAt(fd, from, to);
  return bytes.equals(ZEROS.subarray(0, bytes.byteLength)) ? from : from + withoutZeros(bytes).byteLength;
}

/** Valid until the next call. Throws when not all of them can be read. */
function bytesAt(fd: number, from: number, to: number): Buffer {
  const got = readSync(fd, scratch, 0, to - from, from);
  if (got < to - from) throw new Error(`Cannot read ${to - from} bytes at ${from}: got ${got}`);
  return scratch.subarray(0, got);
}

/** Every other byte of text in UTF-16 is mostly zero; elsewhere zeros stand in rows, or nowhere. */
function isUtf16(bytes: Buffer): boolean {
  let zeros = 0;
  for (let i = 1; i < bytes.byteLength - 1; i++) {
    if (bytes[i] !== 0) continue;
    if (bytes[i - 1] === 0 || bytes[i + 1] === 0) return false;
    zeros += 1;
  }
  return zeros > 1;
}
