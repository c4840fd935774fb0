import type { DiskFile } from "../../base/fs/disk.ts";
import { readInPool } from "../pipeline/encode/read-bytes.ts";
import { isZeros } from "./holes.ts";

const CHUNK_BYTES = 1024 * 1024;

export interface ByteRange {
  readonly from: number;
  readonly to: number;
}

/**
 * Copies ranges of an open file to the same offsets of another file. The ranges must be ascending, and the gaps between
 * them become holes. Throws disk errors, and leaves a shorter copy.
 */
export async function copyRanges(
  source: number,
  copy: DiskFile,
  ranges: readonly ByteRange[],
): Promise<void> {
  const buffer = Buffer.allocUnsafeSlow(Math.min(CHUNK_BYTES, ranges.at(-1)?.to ?? 0));
  let at = 0;
  for (const { from, to } of ranges) {
    for (at = from; at < to;) {
      const chunk = buffer.subarray(0, await readInPool(source, buffer.subarray(0, to - at), at));
      // The source was truncated.
      if (chunk.byteLength === 0) break;
      if (!isZeros(chunk)) await copy.write([chunk], at);
      at += chunk.byteLength;
    }
  }
  await copy.truncate(at);
}
