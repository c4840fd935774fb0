import { crc32c } from "@node-rs/crc32";
import { asBuffer } from "../../base/as-buffer.ts";

/** The seal's key in LMDB's main database, next to the bucket names, where older releases neither read nor hash it. */
export const SEAL_KEY = "seal";

const CRC_BYTES = 4;

/** The integrity record that every commit writes, with one checksum per bucket (store/backend/README.md). */
export interface Seal {
  /** The LMDB transaction id. If the file has a later one, an older release wrote to it and `sums` is stale. */
  readonly txn: number;
  /** Per bucket, the sum of its record checksums modulo 2^32, which can be updated incrementally. */
  readonly sums: Readonly<Record<string, number>>;
}

export function encodeSeal(seal: Seal): Buffer {
  const text = JSON.stringify(seal);
  const bytes = Buffer.alloc(CRC_BYTES + text.length);
  bytes.writeUInt32BE(crc32c(text));
  bytes.write(text, CRC_BYTES);
  return bytes;
}

/** Returns undefined if the record is corrupt. */
export function decodeSeal(record: Uint8Array): Seal | undefined {
  const bytes = asBuffer(record);
  const text = bytes.subarray(CRC_BYTES);
  if (text.length === 0 || bytes.readUInt32BE() !== crc32c(text)) return undefined;
  try {
    const { txn, sums } = JSON.parse(text.toString());
    return { txn: Number(txn), sums: { ...sums } };
  } catch {
    return undefined;
  }
}

/** Values of at least this size use native CRC32C. Below it, the call costs more than hashing in JavaScript. */
const LARGE_VALUE_BYTES = 1024;
/** FNV-1a, 32 bits. */
const KEY_BASIS = 0x811c9dc5;
const KEY_PRIME = 0x01000193;

/** Cached view of the last small value's ArrayBuffer, which consecutive values usually share. */
let view: DataView = new DataView(new ArrayBuffer(0));

/** Checksums a record with a latin1 key (store/backend/README.md). Detects every single-bit flip. */
export function checksumOf(key: string, value: Uint8Array): number {
  let seed = KEY_BASIS;
  for (let at = 0; at < key.length; at += 1) seed = Math.imul(seed ^ (key.charCodeAt(at) & 0xff), KEY_PRIME);
  if (value.length >= LARGE_VALUE_BYTES) return crc32c(value, seed >>> 0);
  const { buffer, byteOffset } = value;
  if (view.buffer !== buffer) view = new DataView(buffer);
  return murmur3(view, byteOffset, byteOffset + value.length, seed);
}

/** The same checksum, for a record inside an LMDB page. */
export function checksumInPage(record: {
  readonly page: Uint8Array;
  readonly keyStart: number;
  readonly keyEnd: number;
  readonly values: DataView;
  readonly valueStart: number;
  readonly valueEnd: number;
}): number {
  const { page, keyEnd, values, valueStart, valueEnd } = record;
  let seed = KEY_BASIS;
  for (let at = record.keyStart; at < keyEnd; at += 1) seed = Math.imul(seed ^ page[at]!, KEY_PRIME);
  const bytes = valueEnd - valueStart;
  if (bytes < LARGE_VALUE_BYTES) return murmur3(values, valueStart, valueEnd, seed);
  return crc32c(new Uint8Array(values.buffer, values.byteOffset + valueStart, bytes), seed >>> 0);
}

/** 32-bit MurmurHash3, as a signed integer. */
function murmur3(bytes: DataView, start: number, end: number, seed: number): number {
  let hash = seed | 0;
  let at = start;
  for (; at + 4 <= end; at += 4) {
    hash ^= scramble(bytes.getInt32(at, true));
    hash = (Math.imul((hash << 13) | (hash >>> 19), 5) + (0xe6546b64 | 0)) | 0;
  }
  let rest = 0;
  for (let shift = 0; at < end; at += 1, shift += 8) rest |= bytes.getUint8(at) << shift;
  hash ^= scramble(rest) ^ (end - start);
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return hash ^ (hash >>> 16);
}

function scramble(word: number): number {
  const mixed = Math.imul(word, 0xcc9e2d51);
  return Math.imul((mixed << 15) | (mixed >>> 17), 0x1b873593);
}
