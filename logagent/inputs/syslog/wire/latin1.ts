import { isUtf8 } from "node:buffer";

/** One good character beyond ASCII shows UTF-8: senders cut long messages anywhere. */
export function isLatin1(bytes: Buffer): boolean {
  return !isUtf8(bytes) && !/[\u0080-\uFFFC]/.test(bytes.toString());
}

/** Returns UTF-8. */
export function fromLatin1(bytes: Buffer): Buffer {
  return Buffer.from(bytes.toString("latin1"));
}

/** Undoes {@link fromLatin1}, byte for byte. A character that Latin-1 does not have stays in UTF-8. */
export function toLatin1(utf8: Buffer): Buffer {
  const text = utf8.toString().replace(/[\u0100-\uFFFF]+/g, (other) => Buffer.from(other).toString("latin1"));
  return Buffer.from(text, "latin1");
}
