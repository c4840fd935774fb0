import { type BigIntStats, fstatSync, readSync } from "node:fs";
import { errorCode } from "../../../base/errors.ts";

/** The checks of a content need this much of its start, and this much of its end. */
export const GLANCE_BYTES = 4096;

const NS_PER_SECOND = 1_000_000_000n;

/** What the checks of a content read from: a descriptor, or a glance at its file. */
export type FileBytes = number | Glance;

/** Reads like `pread`, and returns the number of bytes. Throws what `read` throws. */
export function readBytes(file: FileBytes, into: Buffer, range: ReadRange): number {
  if (typeof file !== "number") return file.read(into, range);
  return readSync(file, into, range.offset, range.length, range.position);
}

/** Returns a new buffer, which is shorter if the file ends earlier. Throws what `read` throws. */
export function bytesAt(file: FileBytes, position: number, length: number): Buffer {
  const bytes = Buffer.allocUnsafe(length);
  return bytes.subarray(0, readBytes(file, bytes, { offset: 0, length, position }));
}

export function descriptorOf(file: FileBytes): number {
  return typeof file === "number" ? file : file.fd;
}

interface ReadRange {
  /** In the buffer. */
  readonly offset: number;
  readonly length: number;
  /** In the file. */
  readonly position: number;
}

/** Bytes that all glances take turns to use. */
class Window {
  readonly bytes = Buffer.allocUnsafeSlow(GLANCE_BYTES);
  owner: Glance | undefined;
  /** False: the read failed, or the file no longer had the size of the glance. */
  isWhole = false;
}

const [head, end] = [new Window(), new Window()];

/**
 * An open file at one moment. To recognize a file takes ten checks of its first and last bytes, and a glance reads each end once
 * for all of them. So a glance must not be kept over an `await`, or used to see a change.
 */
export class Glance {
  readonly fd: number;
  readonly size: number;
  /** The same numbers as `fstat` gives without `bigint`. */
  readonly blocks: number;
  readonly mtimeMs: number;
  readonly ctimeMs: number;

  /** `stats` must be of just now. Throws what `fstat` throws. */
  constructor(fd: number, stats: BigIntStats = fstatSync(fd, { bigint: true })) {
    this.fd = fd;
    this.size = Number(stats.size);
    this.blocks = Number(stats.blocks);
    this.mtimeMs = exactMsOf(stats.mtimeNs);
    this.ctimeMs = exactMsOf(stats.ctimeNs);
  }

  /** A range that lies in neither end is read from the file. So is every range of a file that has changed, or has a bad page. */
  read(into: Buffer, { offset, length, position }: ReadRange): number {
    const to = Math.min(position + length, this.size);
    const window = to <= GLANCE_BYTES ? head : end;
    const from = window === head ? 0 : this.size - GLANCE_BYTES;
    if (position < from || position > to || !this.#fill(window, from))
      return readSync(this.fd, into, offset, length, position);
    return window.bytes.copy(into, offset, position - from, to - from);
  }

  #fill(window: Window, from: number): boolean {
    if (window.owner === this) return window.isWhole;
    window.owner = this;
    window.isWhole = false;
    try {
      const got = readSync(this.fd, window.bytes, 0, GLANCE_BYTES, from);
      window.isWhole = got === Math.min(this.size, GLANCE_BYTES);
    } catch (error) {
      if (errorCode(error) === undefined) throw error;
    }
    return window.isWhole;
  }
}

/** Node adds seconds and nanoseconds in this way. Another rounding would look like a change of the file. */
function exactMsOf(ns: bigint): number {
  return Number(ns / NS_PER_SECOND) * 1000 + Number(ns % NS_PER_SECOND) / 1e6;
}
