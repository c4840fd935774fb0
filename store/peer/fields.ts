import { isUtf8 } from "node:buffer";
import { crc32c } from "@node-rs/crc32";
import { readSafeUint64, writeSafeUint64 } from "../wal/format.ts";
import { PeerError } from "./peer-error.ts";

const SCRATCH_BYTES = 16 * 1024;
/** Above this, `take()` gives the scratch buffer away instead of copying it. */
const COPIED_BYTES_MAX = 64 * 1024;

/** Appends little-endian fields to a growing buffer. */
export class FieldWriter {
  readonly #scratchBytes: number;
  #scratch = Buffer.alloc(0);
  #at = 0;

  /** `scratchBytes` is the initial capacity. */
  constructor({ scratchBytes = SCRATCH_BYTES }: { readonly scratchBytes?: number } = {}) {
    this.#scratchBytes = scratchBytes;
  }

  /** Bytes written since the last {@link take}. */
  get length(): number {
    return this.#at;
  }

  /** Returns the written bytes in a buffer that the caller owns, and resets the writer. */
  take(): Buffer {
    const written = this.#scratch.subarray(0, this.#at);
    this.#at = 0;
    if (written.length <= COPIED_BYTES_MAX) return Buffer.from(written);
    this.#scratch = Buffer.alloc(0);
    return written;
  }

  uint8(value: number): void {
    this.#reserve(1);
    this.#at = this.#scratch.writeUInt8(value, this.#at);
  }

  bool(value: boolean): void {
    this.uint8(value ? 1 : 0);
  }

  uint16(value: number): void {
    this.#reserve(2);
    this.#at = this.#scratch.writeUInt16LE(value, this.#at);
  }

  uint32(value: number): void {
    this.#reserve(4);
    this.#at = this.#scratch.writeUInt32LE(value, this.#at);
  }

  /** Writes a safe integer as 64 bits. */
  safeUint64(value: number): void {
    this.#reserve(8);
    writeSafeUint64(this.#scratch, value, this.#at);
    this.#at += 8;
  }

  uint64(value: bigint): void {
    this.#reserve(8);
    this.#at = this.#scratch.writeBigUInt64LE(value, this.#at);
  }

  /** Writes raw bytes, without a length prefix. */
  bytes(value: Uint8Array): void {
    this.#reserve(value.byteLength);
    this.#scratch.set(value, this.#at);
    this.#at += value.byteLength;
  }

  /** Writes UTF-8 with a 16-bit length prefix. */
  string(value: string): void {
    const encoded = Buffer.from(value, "utf8");
    this.uint16(encoded.length);
    this.bytes(encoded);
  }

  /** Overwrites 32 bits that were already written. */
  patchUint32(value: number, at: number): void {
    this.#scratch.writeUInt32LE(value, at);
  }

  /** The CRC32C of the bytes written from `at` on. */
  crcFrom(at: number, seed: number): number {
    return crc32c(this.#scratch.subarray(at, this.#at), seed);
  }

  #reserve(bytes: number): void {
    const needed = this.#at + bytes;
    if (needed <= this.#scratch.length) return;
    const larger = Buffer.allocUnsafeSlow(Math.max(needed, 2 * this.#scratch.length, this.#scratchBytes));
    this.#scratch.copy(larger, 0, 0, this.#at);
    this.#scratch = larger;
  }
}

/** Reads what a FieldWriter wrote. Throws PeerError EPEERMESSAGE on malformed input, which `what` names. */
export class FieldReader {
  readonly #what: string;
  readonly #source: Buffer;
  #at = 0;

  constructor(source: Buffer, what: string) {
    this.#source = source;
    this.#what = what;
  }

  get remaining(): number {
    return this.#source.length - this.#at;
  }

  uint8(): number {
    return this.#source.readUInt8(this.#advance(1));
  }

  bool(): boolean {
    const value = this.uint8();
    if (value > 1) throw this.malformed(`expected 0 or 1 at byte ${this.#at - 1}, not ${value}`);
    return value === 1;
  }

  uint16(): number {
    return this.#source.readUInt16LE(this.#advance(2));
  }

  uint32(): number {
    return this.#source.readUInt32LE(this.#advance(4));
  }

  safeUint64(): number {
    const at = this.#advance(8);
    const value = readSafeUint64(this.#source, at);
    if (!Number.isSafeInteger(value)) {
      throw this.malformed(
        `expected at most ${Number.MAX_SAFE_INTEGER} at byte ${at}, not ${this.#source.readBigUInt64LE(at)}`,
      );
    }
    return value;
  }

  uint64(): bigint {
    return this.#source.readBigUInt64LE(this.#advance(8));
  }

  /** Returns a view of the source, not a copy. */
  bytes(length: number): Buffer {
    const at = this.#advance(length);
    return this.#source.subarray(at, at + length);
  }

  string(): string {
    const bytes = this.bytes(this.uint16());
    if (!isUtf8(bytes)) throw this.malformed(`the string that ends at byte ${this.#at} is not UTF-8`);
    return bytes.toString("utf8");
  }

  /** Reads an element count and checks that the remaining bytes can hold it, at `eachBytes` or more per element. */
  count(limits: { readonly max: number; readonly eachBytes: number }): number {
    const count = this.uint32();
    const max = Math.min(limits.max, Math.floor(this.remaining / limits.eachBytes));
    if (count > max) throw this.malformed(`expected a count of at most ${max}, not ${count}`);
    return count;
  }

  /** Call after the last field to reject trailing bytes. */
  end(): void {
    if (this.remaining > 0) throw this.malformed(`${this.remaining} bytes are left over at byte ${this.#at}`);
  }

  malformed(reason: string): PeerError {
    return new PeerError("EPEERMESSAGE", `Cannot decode ${this.#what}: ${reason}`);
  }

  #advance(bytes: number): number {
    const at = this.#at;
    if (bytes > this.remaining) {
      throw this.malformed(`expected ${bytes} bytes at byte ${at}, ${this.remaining} are left`);
    }
    this.#at += bytes;
    return at;
  }
}
