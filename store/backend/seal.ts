import { crc32c } from "@node-rs/crc32";
import { asBuffer } from "../../base/as-buffer.ts";

/** Of the seal in LMDB's main tree, beside the names of the buckets. There older releases neither see it nor hash it. */
export const SEAL_KEY = "seal";

const CRC_BYTES = 4;

/** Each commit writes one (docs/formats/backend.md). */
export interface Seal {
  /** LMDB's number of the commit. If the file has a later one, a release without seals wrote it, and the sums do not count. */
  readonly txn: number;
  /** For each bucket the sum of the checksums of its records, modulo 2^32. So a write changes it without a look at the others. */
  readonly sums: Readonly<Record<string, number>>;
}

export function encodeSeal(seal: Seal): Buffer {
  const text = JSON.stringify(seal);
  const bytes = Buffer.alloc(CRC_BYTES + text.length);
  bytes.writeUInt32BE(crc32c(text));
  bytes.write(text, CRC_BYTES);
  return bytes;
}

/** Undefined: the bytes are damaged. */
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
