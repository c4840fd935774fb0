import { crc32c } from "@node-rs/crc32";
import { asBuffer } from "../../base/as-buffer.ts";

/** The seal's key in LMDB's main database, next to the bucket names, where older releases neither read nor hash it. */
export const SEAL_KEY = "seal";

const CRC_BYTES = 4;

/** The integrity record that every commit writes, with one checksum per bucket (docs/formats/backend.md). */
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
