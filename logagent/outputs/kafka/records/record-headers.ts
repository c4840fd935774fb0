import type { RuntimeStamps } from "../../../pipeline/framing/runtime-stamps.ts";
import type { LineSpans, PartMark } from "../../../pipeline/framing/types.ts";
import { copyBytes } from "../../copy-bytes.ts";
import { type HeaderTemplate, onlyPartHeader } from "./header-template.ts";

const DIGIT_0 = 48;
/** A count of 0. */
const NO_HEADERS = Buffer.alloc(1);
const NOTHING = Buffer.alloc(0);

/** The headers of the records of a delivery, one record after another: no object for a line that is no part of one. */
export class RecordHeaders {
  readonly #template: HeaderTemplate | undefined;
  readonly #base: number;
  readonly #positions: Uint32Array;
  readonly #parts: readonly PartMark[];
  readonly #stamps: RuntimeStamps | undefined;
  #nextPart: number;
  #markedRecord: number;
  /** Of the record, in the file. */
  #position = 0;
  #digits = 0;
  /** From here on positions have more digits. */
  #digitsLimit = 0;
  #usualPrefix: Buffer = NO_HEADERS;
  #prefix: Buffer = NO_HEADERS;
  /** Of a container's record, what stands before its time, and the time. */
  #stamped: Buffer = NOTHING;
  #time = 0;
  #timeLength = 0;

  /** `first`: the record that is moved to first. */
  constructor(
    spans: LineSpans,
    options: { readonly template: HeaderTemplate | undefined; readonly first: number },
  ) {
    this.#template = options.template;
    this.#base = spans.base;
    this.#positions = spans.positions ?? spans.starts;
    this.#parts = spans.parts ?? [];
    this.#stamps = options.template === undefined ? undefined : spans.stamps;
    const { first } = options;
    const nextPart = this.#parts.findIndex(({ record }) => record >= first);
    this.#nextPart = nextPart === -1 ? this.#parts.length : nextPart;
    this.#markedRecord = this.#parts[this.#nextPart]?.record ?? -1;
  }

  /** Of the record that was moved to, with their count. */
  get bytes(): number {
    return this.#stamped.length + this.#timeLength + this.#prefix.length + this.#digits;
  }

  /** Do the records differ only in the digits of their positions? Then `moveTo` may skip some. */
  get areAlike(): boolean {
    return this.#parts.length === 0 && this.#stamps === undefined;
  }

  /** Of the record that was moved to, if they are alike. */
  get form(): { readonly headers: Buffer; readonly digits: number } {
    return { headers: this.#prefix, digits: this.#digits };
  }

  /** Each record once, in order. */
  moveTo(record: number): void {
    if (this.#template !== undefined) this.#moveTo(this.#base + this.#positions[record]!, this.#template);
    const mark = record === this.#markedRecord ? this.#nextMark() : undefined;
    if (this.#stamps !== undefined && this.#template !== undefined) {
      this.#stamp(record, this.#stamps, this.#template, mark);
      if (this.#timeLength > 0) return;
    }
    this.#prefix = mark === undefined ? this.#usualPrefix : this.#prefixOfPart(mark);
  }

  /** Writes them at `target[at]`; returns the position behind. */
  write(target: Uint8Array, at: number): number {
    let next = at;
    if (this.#stamps !== undefined && this.#timeLength > 0) {
      next = copyBytes(target, next, this.#stamped, 0, this.#stamped.length);
      next = copyBytes(target, next, this.#stamps.bytes, this.#time, this.#time + this.#timeLength);
    }
    next = copyBytes(target, next, this.#prefix, 0, this.#prefix.length);
    return this.#digits > 0 ? writeDigits(target, next + this.#digits, this.#position) : next;
  }

  #moveTo(position: number, template: HeaderTemplate): void {
    this.#position = position;
    if (position < this.#digitsLimit) return;
    this.#digits = digitsOf(position);
    this.#digitsLimit = 10 ** this.#digits;
    this.#usualPrefix = template.prefix(this.#digits);
  }

  /** Of a record that no runtime wrote there is no time, and the headers are those of any file. */
  #stamp(record: number, stamps: RuntimeStamps, template: HeaderTemplate, mark: PartMark | undefined): void {
    this.#timeLength = stamps.timeLengths[record]!;
    this.#time = stamps.timeStarts[record]!;
    const isStamped = this.#timeLength > 0;
    this.#stamped = isStamped ? template.stamped(stamps.streams[record]!, this.#timeLength, mark) : NOTHING;
    if (isStamped) this.#prefix = template.position(this.#digits);
  }

  #nextMark(): PartMark {
    const mark = this.#parts[this.#nextPart]!;
    this.#nextPart += 1;
    this.#markedRecord = this.#parts[this.#nextPart]?.record ?? -1;
    return mark;
  }

  #prefixOfPart(mark: PartMark): Buffer {
    return this.#template?.prefixOfPart(this.#digits, mark) ?? onlyPartHeader(mark);
  }
}

function digitsOf(value: number): number {
  let digits = 1;
  for (let limit = 10; value >= limit; limit *= 10) digits += 1;
  return digits;
}

/** Writes the decimal digits of `value` so that they end before `end`; returns `end`. */
function writeDigits(target: Uint8Array, end: number, value: number): number {
  let at = end;
  let rest = value;
  // Beyond 31 bits a division is one of doubles, so it is done once for nine digits.
  if (value > 0x7fff_ffff) {
    const high = Math.floor(value / 1e9);
    let low = value - high * 1e9;
    for (let i = 0; i < 9; i++) {
      const quotient = (low / 10) | 0;
      target[--at] = DIGIT_0 + low - quotient * 10;
      low = quotient;
    }
    rest = high;
  }
  let small = rest | 0;
  do {
    const quotient = (small / 10) | 0;
    target[--at] = DIGIT_0 + small - quotient * 10;
    small = quotient;
  } while (small > 0);
  return end;
}
