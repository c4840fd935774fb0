// The global `Buffer` is a getter, so importing it saves a call on every use.
import { Buffer } from "node:buffer";

/** Returns a Buffer view of the same memory. */
export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
