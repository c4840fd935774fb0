import type { ShippedFile } from "./port.ts";

/**
 * The partition that the Java producer's default partitioner would choose for the key. Lines without a key are hashed
 * by `ip` and `path`, so the lines of a path stay in order across rotations.
 */
export function partitionFor(file: ShippedFile, key: Uint8Array | undefined, partitions: number): number {
  return partitionOf(partitionHash(file, key), partitions);
}

export function partitionOf(hash: number, partitions: number): number {
  return hash % partitions;
}

/** The step of {@link partitionFor} that does not depend on the partition count. */
export function partitionHash(file: ShippedFile, key: Uint8Array | undefined): number {
  return murmur2(key ?? Buffer.from((file.partitionBy ?? file.ip) + file.path)) & 0x7fffffff;
}

/** 32-bit MurmurHash2, with the seed of Kafka's default partitioner. */
function murmur2(bytes: Uint8Array): number {
  const m = 0x5bd1e995;
  let h = 0x9747b28c ^ bytes.length;
  let i = 0;
  for (; i + 4 <= bytes.length; i += 4) {
    let k = bytes[i]! | (bytes[i + 1]! << 8) | (bytes[i + 2]! << 16) | (bytes[i + 3]! << 24);
    k = Math.imul(k, m);
    k ^= k >>> 24;
    h = Math.imul(h, m) ^ Math.imul(k, m);
  }
  const rest = bytes.length - i;
  if (rest === 3) h ^= bytes[i + 2]! << 16;
  if (rest >= 2) h ^= bytes[i + 1]! << 8;
  if (rest >= 1) h = Math.imul(h ^ bytes[i]!, m);
  h ^= h >>> 13;
  h = Math.imul(h, m);
  return h ^ (h >>> 15);
}
