import type { DiskFile } from "../../base/fs/disk.ts";
import { countZeroSectors, hex32, isZero, SECTOR_BYTES } from "./format.ts";
import {
  decodeFrameHeader,
  FRAME_HEADER_BYTES,
  type FrameContext,
  type FrameHeader,
  paddedFrameBytes,
  payloadCrc,
  startsFrame,
} from "./frame.ts";

const WINDOW_BYTES = 1024 * 1024;

/**
 * The result of reading a frame. "blank" is a zero sector or end of file. "torn" is an invalid frame that a crash
 * during its write can explain, and "damaged" is any other.
 */
export type FrameRead =
  | { readonly kind: "frame"; readonly header: FrameHeader; readonly payload: Buffer; readonly end: number }
  | { readonly kind: "blank" }
  | { readonly kind: "torn"; readonly found: string }
  | { readonly kind: "damaged"; readonly found: string };

/** Buffered sequential reader for one segment. */
export class SegmentReader {
  readonly #file: DiskFile;
  #window = Buffer.alloc(0);
  #windowStart = 0;

  constructor(file: DiskFile) {
    this.#file = file;
  }

  /** Returns `length` bytes at `position`, or fewer at end of file. They are valid until the next call. */
  async view(position: number, length: number): Promise<Buffer> {
    return this.#inWindow(position, length) ?? (await this.#refill(position, length));
  }

  /** Reads the frame at `position`, and verifies it against `context`. */
  async frame(position: number, context: FrameContext): Promise<FrameRead> {
    const sector = this.#inWindow(position, SECTOR_BYTES) ?? (await this.#refill(position, SECTOR_BYTES));
    if (isZero(sector)) return { kind: "blank" };
    if (sector.length < SECTOR_BYTES) {
      return { kind: "torn", found: `the file ends ${sector.length} bytes into a frame` };
    }
    const header = decodeFrameHeader(sector, context.salt);
    if (header === undefined) {
      return {
        kind: "damaged",
        found: `found no frame header with a valid CRC32C, expected frame ${context.number}`,
      };
    }
    if (header.number !== context.number) {
      return { kind: "damaged", found: `found frame ${header.number}, expected frame ${context.number}` };
    }
    return this.#checkPayload(position, header, context.chain);
  }

  async #checkPayload(position: number, header: FrameHeader, chain: number): Promise<FrameRead> {
    const frameBytes = paddedFrameBytes(header.payloadBytes);
    const bytes = this.#inWindow(position, frameBytes) ?? (await this.#refill(position, frameBytes));
    if (bytes.length < frameBytes) {
      return {
        kind: "torn",
        found: `the file ends ${bytes.length} bytes into a frame of ${frameBytes}`,
      };
    }
    const payload = bytes.subarray(FRAME_HEADER_BYTES, FRAME_HEADER_BYTES + header.payloadBytes);
    const actual = payloadCrc(payload, chain);
    if (actual === header.payloadCrc) {
      return { kind: "frame", header, payload, end: position + frameBytes };
    }
    const found = `frame ${header.number} has CRC32C ${hex32(actual)}, expected ${hex32(header.payloadCrc)}`;
    return { kind: countZeroSectors(bytes) > header.zeroSectors ? "torn" : "damaged", found };
  }

  /**
   * Scans from `position` to end of file. Returns the offsets of the first non-zero sector (`data`) and of the first
   * valid frame header (`frame`), if any.
   */
  async scan(
    position: number,
    salt: number,
  ): Promise<{ readonly data: number | undefined; readonly frame: number | undefined }> {
    let data: number | undefined;
    for (let start = position; ; start += WINDOW_BYTES) {
      const window = await this.view(start, WINDOW_BYTES);
      if (!isZero(window)) {
        for (let at = 0; at < window.length; at += SECTOR_BYTES) {
          const sector = window.subarray(at, at + SECTOR_BYTES);
          if (isZero(sector)) continue;
          data ??= start + at;
          if (startsFrame(sector, salt)) return { data, frame: start + at };
        }
      }
      if (window.length < WINDOW_BYTES) return { data, frame: undefined };
    }
  }

  #inWindow(position: number, length: number): Buffer | undefined {
    const start = position - this.#windowStart;
    return start < 0 || start + length > this.#window.length
      ? undefined
      : this.#window.subarray(start, start + length);
  }

  async #refill(position: number, length: number): Promise<Buffer> {
    const rest = Math.max(0, (await this.#file.size()) - position);
    const target = Buffer.allocUnsafeSlow(Math.min(rest, Math.max(length, WINDOW_BYTES)));
    const bytes = await this.#file.read(target, position);
    this.#window = target.subarray(0, bytes);
    this.#windowStart = position;
    return this.#window.subarray(0, length);
  }
}
