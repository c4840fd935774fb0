import { CodedError } from "../../base/errors.ts";
import { varintBytes } from "./varint.ts";

/** Small messages are written consecutively into a shared slab. Keeping one pins the whole slab. */
const SLAB_BYTES = 32 * 1024;
/** Extra space when a buffer grows, for the small fields that follow a large one. */
const SPARE_BYTES = 256;
/** Below this a byte loop is faster than a call to copy. */
const LOOP_BYTES_MAX = 24;
const TWO_32 = 2 ** 32;

const EMPTY = Buffer.alloc(0);
const words = new DataView(new ArrayBuffer(8));

/** The free space for the next writer, which owns it from its constructor until finish(). */
let freeSlab: Buffer = EMPTY;
let freeFrom = 0;

interface Fork {
  readonly at: number;
  readonly outer: Fork | undefined;
}

/**
 * Writes the protobuf wire format for the generated encoders (protobuf.dev, "Encoding"). Each writer encodes one
 * message, and ends with `finish()`. Throws CodedError PROTO_RANGE if an integer does not fit its field.
 */
export class BinaryWriter {
  #target = freeSlab;
  #start = freeFrom;
  #pos = freeFrom;
  /** The innermost open length-delimited field. `at` is relative to the start of the message. */
  #fork: Fork | undefined;

  constructor() {
    freeSlab = EMPTY;
    freeFrom = 0;
  }

  /** Returns the encoded message, which the caller owns. */
  finish(): Buffer {
    const result = this.#target.subarray(this.#start, this.#pos);
    this.#leaveSlab(this.#pos);
    this.#target = EMPTY;
    this.#start = 0;
    this.#pos = 0;
    return result;
  }

  /** Begins a length-delimited field. join() ends it and writes the length prefix. */
  fork(): this {
    this.#reserve(1);
    this.#pos += 1; // most lengths fit into one byte
    this.#fork = { at: this.#pos - this.#start, outer: this.#fork };
    return this;
  }

  join(): this {
    if (this.#fork === undefined) throw new Error("BinaryWriter.join() without fork()");
    // Reserve first, because that may move the message.
    this.#reserve(4);
    const start = this.#start + this.#fork.at;
    this.#fork = this.#fork.outer;
    const length = this.#pos - start;
    const extra = varintBytes(length) - 1;
    if (extra > 0) this.#target.copyWithin(start + extra, start, this.#pos);
    this.#pos = start - 1;
    this.#varint32(length);
    this.#pos += length;
    return this;
  }

  uint32(value: number): this {
    if (value >>> 0 !== value) throw outOfRange("uint32", value);
    this.#reserve(5);
    this.#varint32(value);
    return this;
  }

  int32(value: number): this {
    if ((value | 0) !== value) throw outOfRange("int32", value);
    this.#reserve(10);
    if (value >= 0) this.#varint32(value);
    else this.#varint64(value >>> 0, 0xffffffff);
    return this;
  }

  bool(value: boolean): this {
    this.#reserve(1);
    this.#target[this.#pos++] = value ? 1 : 0;
    return this;
  }

  /** Accepts a safe integer or a signed 64-bit bigint. */
  int64(value: number | bigint): this {
    this.#reserve(10);
    if (typeof value === "bigint") {
      words.setBigInt64(0, value, true);
      if (words.getBigInt64(0, true) !== value) throw outOfRange("int64", value);
      this.#varint64(words.getUint32(0, true), words.getUint32(4, true));
      return this;
    }
    if (!Number.isSafeInteger(value)) throw outOfRange("int64", value);
    this.#varint64(value >>> 0, Math.floor(value / TWO_32) >>> 0);
    return this;
  }

  /** Accepts a non-negative safe integer or an unsigned 64-bit bigint. */
  uint64(value: number | bigint): this {
    this.#reserve(10);
    if (typeof value === "bigint") {
      words.setBigUint64(0, value, true);
      if (words.getBigUint64(0, true) !== value) throw outOfRange("uint64", value);
      this.#varint64(words.getUint32(0, true), words.getUint32(4, true));
      return this;
    }
    if (!Number.isSafeInteger(value) || value < 0) throw outOfRange("uint64", value);
    this.#varint64(value >>> 0, Math.floor(value / TWO_32));
    return this;
  }

  /** Copies the bytes. */
  bytes(value: Uint8Array): this {
    return this.uint32(value.length).raw(value);
  }

  /** Copies fields that are already encoded. */
  raw(value: Uint8Array): this {
    const { length } = value;
    this.#reserve(length);
    if (length <= LOOP_BYTES_MAX) {
      for (let i = 0; i < length; i++) this.#target[this.#pos + i] = value[i]!;
    } else {
      this.#target.set(value, this.#pos);
    }
    this.#pos += length;
    return this;
  }

  string(value: string): this {
    const length = Buffer.byteLength(value);
    this.#reserve(length + 5);
    this.#varint32(length);
    this.#target.write(value, this.#pos, "utf8");
    this.#pos += length;
    return this;
  }

  #reserve(bytes: number): void {
    if (this.#pos + bytes > this.#target.length) this.#move(bytes);
  }

  #move(moreBytes: number): void {
    const length = this.#pos - this.#start;
    const wanted = length + Math.max(length, moreBytes) + SPARE_BYTES;
    const larger = Buffer.allocUnsafeSlow(wanted > SLAB_BYTES / 4 ? wanted : SLAB_BYTES);
    this.#target.copy(larger, 0, this.#start, this.#pos);
    this.#leaveSlab(this.#start);
    this.#target = larger;
    this.#start = 0;
    this.#pos = length;
  }

  /** Frees the rest of a slab for the next writer. The buffer of a large message is not shared. */
  #leaveSlab(from: number): void {
    if (this.#target.length !== SLAB_BYTES) return;
    freeSlab = this.#target;
    freeFrom = from;
  }

  #varint32(value: number): void {
    let rest = value;
    while (rest > 0x7f) {
      this.#target[this.#pos++] = (rest & 0x7f) | 0x80;
      rest >>>= 7;
    }
    this.#target[this.#pos++] = rest;
  }

  /** Both halves unsigned. */
  #varint64(low: number, high: number): void {
    let lowRest = low;
    let highRest = high;
    while (highRest > 0) {
      this.#target[this.#pos++] = (lowRest & 0x7f) | 0x80;
      lowRest = ((lowRest >>> 7) | (highRest << 25)) >>> 0;
      highRest >>>= 7;
    }
    this.#varint32(lowRest);
  }
}

function outOfRange(type: string, value: number | bigint): CodedError<"PROTO_RANGE"> {
  return new CodedError("PROTO_RANGE", `Cannot encode protobuf message: ${value} does not fit ${type}`);
}
