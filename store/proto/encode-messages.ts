import { varintBytes, writeField } from "./varint.ts";

/** Bytes copied between two yields, which takes about a millisecond. */
const BYTES_PER_STEP = 1024 * 1024;

/**
 * Encodes a repeated message field from messages that are already encoded, copying each once. `tag` must be below 0x80.
 * The caller owns the result.
 */
export function encodeMessages(tag: number, messages: readonly Uint8Array[]): Buffer {
  const target = Buffer.allocUnsafe(fieldBytes(messages));
  let at = 0;
  for (const message of messages) at = writeMessage(target, at, { tag, message });
  return target;
}

/** Like {@link encodeMessages}, between two encoded parts. Yields periodically: a response can be a gigabyte. */
export function* encodeMessagesBetween(
  before: Uint8Array,
  { tag, messages }: { readonly tag: number; readonly messages: readonly Uint8Array[] },
  after: Uint8Array,
): Generator<undefined, Buffer> {
  const target = Buffer.allocUnsafe(before.length + fieldBytes(messages) + after.length);
  target.set(before);
  let at = before.length;
  let yieldAt = at + BYTES_PER_STEP;
  for (const message of messages) {
    at = writeMessage(target, at, { tag, message });
    if (at < yieldAt) continue;
    yieldAt = at + BYTES_PER_STEP;
    yield;
  }
  target.set(after, at);
  return target;
}

function fieldBytes(messages: readonly Uint8Array[]): number {
  let total = 0;
  for (const message of messages) total += 1 + varintBytes(message.length) + message.length;
  return total;
}

/** Returns the offset after the written bytes. */
function writeMessage(
  target: Buffer,
  start: number,
  { tag, message }: { readonly tag: number; readonly message: Uint8Array },
): number {
  const at = writeField(target, start, tag, message.length);
  target.set(message, at);
  return at + message.length;
}
