/** Writes latin1 keys directly into lmdb's instruction buffer, and copies read results into Node's Buffer pool. */
export const BUCKET_ENCODING = {
  encoding: "binary",
  cache: false,
  encoder: { encode: (value: Buffer) => value, decode: copyBorrowed },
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

/** Copies from lmdb's reused buffer, whose `length` it overrides. Its own copies are unpooled and slow down GC. */
export function copyBorrowed(borrowed: Uint8Array, length = borrowed.length): Buffer {
  const copy = Buffer.allocUnsafe(length);
  Buffer.prototype.copy.call(borrowed, copy, 0, 0, length);
  return copy;
}
