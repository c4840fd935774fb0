import type { Run } from "../../../pipeline/encode/encode-records.ts";
import {
  type LineSpans,
  type PartMark,
  type RuntimeStamps,
  STREAM_NAMES,
} from "../../../pipeline/framing/types.ts";
import { copyBytes } from "../../batching/copy-bytes.ts";
import { type HeaderTemplate, onlyPartHeader } from "./header-template.ts";

const DIGIT_0 = 48;
const STDOUT = STREAM_NAMES.indexOf("stdout");
/** A header count of 0. */
const NO_HEADERS = Buffer.alloc(1);
const NOTHING = Buffer.alloc(0);

/** A cursor that encodes the headers of a delivery's records. It allocates only for parts of split lines. */
export class RecordHeaders {
  readonly #template: HeaderTemplate | undefined;
  readonly #base: number;
  readonly #positions: Uint32Array;
  readonly #parts: readonly PartMark[];
  readonly #stamps: RuntimeStamps | undefined;
  #nextPart: number;
  #markedRecord: number;
  /** File offset of the current record. */
  #position = 0;
  #digits = 0;
  /** The first offset that needs more digits. */
  #digitsLimit = 0;
  #defaultPrefix: Buffer = NO_HEADERS;
  #prefix: Buffer = NO_HEADERS;
  /** For a container record: the encoded bytes before its timestamp, and the timestamp's place in the chunk. */
  #stamped: Buffer = NOTHING;
  #time = 0;
  #timeLength = 0;

  /** `first` is the first record that will be passed to `moveTo`. */
  constructor(
    spans: LineSpans,
    options: { readonly template: HeaderTemplate | undefined; readonly first: number },
  ) {
    this.#template = options.template;
    this.#base = spans.base;
    this.#positions = spans.positions ?? spans.starts;
    this.#parts = spans.parts ?? [];
    this.#stamps = options.template?.hasBuiltIn === true ? spans.stamps : undefined;
    if (options.template?.hasBuiltIn === false) this.#defaultPrefix = options.template.prefix(0);
    const { first } = options;
    const nextPart = this.#parts.findIndex(({ record }) => record >= first);
    this.#nextPart = nextPart === -1 ? this.#parts.length : nextPart;
    this.#markedRecord = this.#parts[this.#nextPart]?.record ?? -1;
  }

  /** Encoded size of the current record's headers, including their count. */
  get bytes(): number {
    return this.#stamped.length + this.#timeLength + this.#prefix.length + this.#digits;
  }

  /** Whether records can be encoded in runs. If so, `moveTo` may skip records. */
  get haveRuns(): boolean {
    return this.#parts.length === 0;
  }

  /** The end of the run that starts at `first`. In a container log, a line without a timestamp is in no run. */
  runEnd(first: number, count: number): number {
    const timeLengths = this.#stamps?.timeLengths;
    if (timeLengths === undefined) return count;
    const unstamped = timeLengths.subarray(first, count).indexOf(0);
    return unstamped === -1 ? count : first + unstamped;
  }

  /** The headers of a run that follows the current record. */
  get layout(): Pick<Run, "headers" | "digits" | "stamp"> {
    const digits = this.#digits;
    if (this.#stamps === undefined || this.#template === undefined)
      return { headers: this.#prefix, digits, stamp: undefined };
    const stamp = { headers: this.#template.stamped(STDOUT, 0), stamps: this.#stamps };
    return { headers: this.#template.position(digits), digits, stamp };
  }

  /** Call once for each record, in order. */
  moveTo(record: number): void {
    if (this.#template?.hasBuiltIn === true)
      this.#moveTo(this.#base + this.#positions[record]!, this.#template);
    const mark = record === this.#markedRecord ? this.#nextMark() : undefined;
    if (this.#stamps !== undefined && this.#template !== undefined) {
      this.#stamp(record, this.#stamps, this.#template, mark);
      if (this.#timeLength > 0) return;
    }
    this.#prefix = mark === undefined ? this.#defaultPrefix : this.#prefixOfPart(mark);
  }

  /** Writes the current record's headers at `target[at]`, and returns the end position. */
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
    this.#defaultPrefix = template.prefix(this.#digits);
  }

  /** A line that is not in a runtime's format has no timestamp, and gets the headers of a plain file. */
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

/** Writes `value` in decimal, ending just before `end`. Returns `end`. */
function writeDigits(target: Uint8Array, end: number, value: number): number {
  let at = end;
  let rest = value;
  // Above 31 bits division needs doubles, so divide once and handle the low nine digits as an int32.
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
