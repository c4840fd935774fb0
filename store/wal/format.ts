import { CodedError } from "../../base/errors.ts";
import { invariant } from "../../base/invariant.ts";

/** The unit of atomic disk writes. Frames and the segment header are aligned to it. */
export const SECTOR_BYTES = 512;

/** The segment format version that this release writes, and the only one so far. */
export const WAL_VERSION = 1;

/** The message of each error names the file, and the byte offset if there is one. */
export type WalErrorCode = "EWALCORRUPT" | "EWALVERSION" | "EWALMISMATCH" | "EWALWRITE";

export class WalError extends CodedError<WalErrorCode> {
  override readonly name = "WalError";
}

/** `found` describes the damage, with the actual and expected values. */
export function corrupt(path: string, offset: number, found: string): WalError {
  return new WalError("EWALCORRUPT", `Cannot read WAL segment ${path}: at offset ${offset} ${found}`);
}

export function hex32(value: number): string {
  return `0x${value.toString(16).padStart(8, "0")}`;
}

/** 16 hex digits without a prefix, for file names. */
export function hex64(value: number): string {
  return value.toString(16).padStart(16, "0");
}

/** Writes a safe integer as a little-endian uint64. */
export function writeSafeUint64(target: Buffer, value: number, at: number): void {
  if (!Number.isSafeInteger(value) || value < 0) invariant(false, `${value} is a safe unsigned integer`);
  target.writeUInt32LE(value >>> 0, at);
  target.writeUInt32LE(Math.floor(value / 2 ** 32), at + 4);
}

/** Reads a little-endian uint64. The result is inexact above 2^53. */
export function readSafeUint64(source: Buffer, at: number): number {
  return source.readUInt32LE(at + 4) * 2 ** 32 + source.readUInt32LE(at);
}

export function roundUpToSector(bytes: number): number {
  return Math.ceil(bytes / SECTOR_BYTES) * SECTOR_BYTES;
}

const ZERO_SECTOR = Buffer.alloc(SECTOR_BYTES);

export function isZero(bytes: Buffer): boolean {
  for (let at = 0; at < bytes.length; at += SECTOR_BYTES) {
    const length = Math.min(SECTOR_BYTES, bytes.length - at);
    if (bytes.compare(ZERO_SECTOR, 0, length, at, at + length) !== 0) return false;
  }
  return true;
}

/** `bytes` must be a whole number of sectors. */
export function countZeroSectors(bytes: Buffer): number {
  let count = 0;
  for (let at = 0; at < bytes.length; at += SECTOR_BYTES) {
    if (bytes[at] === 0 && bytes.compare(ZERO_SECTOR, 0, SECTOR_BYTES, at, at + SECTOR_BYTES) === 0)
      count += 1;
  }
  return count;
}
