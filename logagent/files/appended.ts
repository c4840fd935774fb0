import { readSync } from "node:fs";
import { unlessSystemError } from "../../base/errors.ts";
import type { BytesHash } from "../state/checkpoints/checkpoint.ts";
import { type Content, FINGERPRINT_BYTES, holdsBefore, isSameBytes } from "./hash.ts";

/** More would block the event loop on a slow disk. */
const APPENDED_BYTES_MAX = 64 * 1024;

const shared = Buffer.allocUnsafeSlow(APPENDED_BYTES_MAX);
let owner: Appended | undefined;

/**
 * The new end of a file that has grown a little, with the known bytes before it. One read serves both the poll's comparison and the
 * shipment that follows. All instances share a buffer, so only the newest has its bytes.
 */
export class Appended implements Content {
  readonly size: number;
  readonly #fd: number;
  readonly #base: number;

  private constructor(fd: number, base: number, size: number) {
    this.#fd = fd;
    this.#base = base;
    this.size = size;
  }

  /** Undefined if the range is too long, can't be read whole, or has zeros, which may be a hole or preallocated space. */
  static read(fd: number, base: number, size: number): Appended | undefined {
    const length = size - base;
    if (length >= APPENDED_BYTES_MAX) return undefined;
    owner = undefined;
    if (unlessSystemError(() => readSync(fd, shared, 0, length, base)) !== length) return undefined;
    shared[length] = 0;
    if (shared.indexOf(0) < length) return undefined;
    owner = new Appended(fd, base, size);
    return owner;
  }

  /** The file's first bytes are always read anew. If they are unchanged after this read, no truncation has torn it. */
  matches(expected: BytesHash, end: number): boolean {
    const from = end - expected.length;
    if ((from === 0 && end <= FINGERPRINT_BYTES) || from < this.#base || owner !== this)
      return holdsBefore(this.#fd, expected, end);
    return isSameBytes(expected, shared.subarray(from - this.#base, end - this.#base));
  }

  /** Returns the number of bytes. Undefined unless it still has them, and they begin at `base` and fit. */
  copyTo(buffer: Buffer, base: number): number | undefined {
    const length = this.size - base;
    if (owner !== this || base !== this.#base || length >= buffer.byteLength) return undefined;
    return shared.copy(buffer, 0, 0, length);
  }
}
