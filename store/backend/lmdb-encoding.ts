/** The overlay's keys go straight into LMDB's instructions, and what is read goes into Node's pool. */
export const BUCKET_ENCODING = {
  encoding: "binary",
  cache: false,
  encoder: { encode: (value: Buffer) => value, decode: copyLent },
  keyEncoder: {
    writeKey(key: Uint8Array | string, target: Uint8Array, start: number): number {
      if (typeof key !== "string") target.set(key, start);
      else for (let i = 0; i < key.length; i++) target[start + i] = key.charCodeAt(i);
      return start + key.length;
    },
    readKey(source: Uint8Array, start: number, end: number): Buffer {
      const key = Buffer.allocUnsafe(end - start);
      for (let at = start; at < end; at++) key[at - start] = source[at]!;
      return key;
    },
  },
} as const;

/** LMDB lends its own buffer and sets its `length`. Its own copies take new memory each, which makes collections long. */
export function copyLent(lent: Uint8Array, length = lent.length): Buffer {
  const copy = Buffer.allocUnsafe(length);
  Buffer.prototype.copy.call(lent, copy, 0, 0, length);
  return copy;
}
