import { asBuffer } from "../../base/as-buffer.ts";
import { invariant } from "../../base/invariant.ts";

/**
 * Represents bytes as a string with one char per byte. Such strings sort bytewise with `<`, work as Map keys, and take
 * one byte per char. A string argument is returned unchanged.
 */
export function latin1FromBytes(bytes: Uint8Array | string): string {
  return typeof bytes === "string" ? bytes : asBuffer(bytes).toString("latin1");
}

/** Returns a copy. */
export function bytesFromLatin1(text: string): Buffer {
  return Buffer.from(text, "latin1");
}

/** Bytewise order. */
export function compareLatin1(a: string, b: string): number {
  return a < b ? -1 : a === b ? 0 : 1;
}

const TWO_32 = 2 ** 32;

/** Writes a safe integer as a big-endian uint64, as etcd does in its backend. */
export function writeUint64(target: Buffer, offset: number, value: number): void {
  target.writeUInt32BE(Math.floor(value / TWO_32), offset);
  target.writeUInt32BE(value >>> 0, offset + 4);
}

/** Only safe integers are ever written, so a larger value violates an invariant. */
export function readUint64(source: Buffer, offset: number): number {
  const value = source.readUInt32BE(offset) * TWO_32 + source.readUInt32BE(offset + 4);
  if (!Number.isSafeInteger(value)) invariant(false, `${value} in the backend is a safe integer`);
  return value;
}
