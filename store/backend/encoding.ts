import { asBuffer } from "../../base/as-buffer.ts";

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
