import { DEFAULT_REPLACEMENT } from "../../../conf/collect/redaction.ts";
import type { Span } from "../parse/span.ts";

export const PLAIN_MASK = Buffer.from(DEFAULT_REPLACEMENT);
const QUOTE = 0x22;

/** Replaces the range [start, end). */
export interface Mask {
  readonly start: number;
  readonly end: number;
  readonly replacement: Buffer;
}

/** The masks of one record, by offset. They apply to any text that was taken from it. */
export class Masks {
  /** Ascending by start and by end. */
  readonly #masks: Mask[] = [];

  /** A mask inside another has no effect. Of two with the same range, the first one applies. */
  constructor(masks: Mask[]) {
    for (const mask of masks.sort((a, b) => a.start - b.start || b.end - a.end))
      if (mask.end > (this.#masks.at(-1)?.end ?? -1)) this.#masks.push(mask);
  }

  touching(span: Span): readonly Mask[] {
    const masks = this.#masks;
    const start = span.offsetAt(span.start);
    const end = span.offsetAt(span.end);
    let first = 0;
    for (let high = masks.length; first < high;) {
      const middle = (first + high) >>> 1;
      if (masks[middle]!.end > start) high = middle;
      else first = middle + 1;
    }
    let last = first;
    while (last < masks.length && masks[last]!.start < end) last += 1;
    return masks.slice(first, last);
  }

  /** Whether one mask hides all of the span. */
  cover(span: Span): boolean {
    return this.touching(span).some(
      ({ start, end }) => start <= span.offsetAt(span.start) && end >= span.offsetAt(span.end),
    );
  }

  /** Undefined if nothing changes. A mask that ends in the middle of an escape, as `\S+` does before `\"`, leaves it. */
  apply(span: Span): Buffer | undefined {
    const edits: Mask[] = [];
    for (const mask of this.touching(span)) {
      const start = span.indexAt(mask.start);
      const end = span.indexAt(mask.end);
      // The quotes in such a replacement are syntax, which is not a part of the value.
      const isSyntax = !isInside(mask, span) && mask.replacement.includes(QUOTE);
      if (start < end) edits.push({ start, end, replacement: isSyntax ? PLAIN_MASK : mask.replacement });
    }
    return edits.length === 0 ? undefined : edited(span, edits);
  }
}

export function isInside({ start, end }: Mask, span: Span): boolean {
  return start >= span.offsetAt(span.start) && end <= span.offsetAt(span.end);
}

/** Applies edits that are given by index, ascending. */
export function edited({ bytes, start, end }: Span, edits: readonly Mask[]): Buffer {
  let size = end - start;
  for (const { replacement } of edits) size += replacement.length;
  const text = Buffer.allocUnsafe(size);
  let length = 0;
  let copiedTo = start;
  for (const edit of edits) {
    if (copiedTo < edit.start) length += bytes.copy(text, length, copiedTo, edit.start);
    text.set(edit.replacement, length);
    length += edit.replacement.length;
    copiedTo = edit.end;
  }
  return text.subarray(0, length + bytes.copy(text, length, copiedTo, end));
}

/**
 * The mask for an edit that is given by index, or undefined if it changes nothing. It leaves out what the replacement
 * repeats, so that replacing `"token":"abc"` with `"token":"***"` masks only the value.
 */
export function maskOf(span: Span, { start, end, replacement }: Mask): Mask | undefined {
  const { bytes } = span;
  const shorter = Math.min(end - start, replacement.length);
  let head = 0;
  while (head < shorter && bytes[start + head] === replacement[head]) head += 1;
  if (head === end - start && head === replacement.length) return undefined;
  // A mask is never empty, and holds whole characters.
  const sharedMax = Math.min(end - start - 1, replacement.length);
  head = Math.min(head, sharedMax);
  while (head > 0 && isContinuation(bytes[start + head]!)) head -= 1;
  let tail = 0;
  while (head + tail < sharedMax && bytes[end - 1 - tail] === replacement[replacement.length - 1 - tail])
    tail += 1;
  while (tail > 0 && isContinuation(bytes[end - tail]!)) tail -= 1;
  return {
    start: span.offsetAt(start + head),
    end: span.offsetAt(end - tail),
    replacement: head + tail === 0 ? replacement : replacement.subarray(head, replacement.length - tail),
  };
}

function isContinuation(byte: number): boolean {
  return byte >> 6 === 2;
}
