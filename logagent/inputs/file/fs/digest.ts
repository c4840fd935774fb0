import type { Abortable } from "../../../../base/async/abort.ts";
import { type BytesHash, type Checkpoint, hashesOf } from "../../../state/checkpoints/checkpoint.ts";
import { eachChunk } from "./decompress.ts";
import {
  type Content,
  FINGERPRINT_BYTES,
  hashBefore,
  hashOf,
  holdsBefore,
  isSameBytes,
  TAIL_BYTES,
} from "./hash.ts";
import { endOfUnits, withoutZeros, writtenSize } from "./zero-padding.ts";

/** The facts that show whether a content is a copy of another one. Zeros at its end were never written, and do not count. */
export interface Digest extends Content {
  /** The hash of its last bytes. */
  readonly tail: BytesHash;
}

/** Returns the digest of a plain file. It is valid while the file is open. Throws what `read` throws. */
export function digestOfFile(fd: number, fileSize: number): Digest {
  const size = writtenSize(fd, fileSize);
  return {
    size,
    tail: hashBefore(fd, size),
    matches: (tail, to) => holdsBefore(fd, tail, to),
  };
}

/** The first bytes in a compressed file, as many as a fingerprint has. `isIntact`: the file has no damage up to there. */
export async function packedHead(
  fd: number,
  options: Abortable,
): Promise<{ head: Buffer; isIntact: boolean }> {
  let head = Buffer.alloc(0);
  const isIntact = await eachChunk(fd, options, (chunk) => {
    head = Buffer.concat([head, chunk.subarray(0, FINGERPRINT_BYTES - head.byteLength)]);
    return head.byteLength < FINGERPRINT_BYTES;
  });
  return { head: withoutZeros(head), isIntact };
}

/** Reads a compressed file through, and keeps only the bytes that these records have hashes of. Undefined: the file is not whole. */
export async function digestOfPacked(
  fd: number,
  records: readonly Checkpoint[],
  options: Abortable,
): Promise<Digest | undefined> {
  const ends = records.flatMap((checkpoint) => hashesOf(checkpoint).map(({ to }) => to));
  const kept = new Map<number, Buffer>();
  let window = Buffer.alloc(0);
  let size = 0;
  /** Up to the last byte that is not zero. */
  let text: { readonly to: number; readonly last: Buffer } = { to: 0, last: window };
  const isWhole = await eachChunk(fd, options, (chunk) => {
    window = Buffer.concat([window.subarray(-TAIL_BYTES), chunk]);
    const from = size;
    size += chunk.byteLength;
    for (const to of ends)
      if (to > from && to <= size) kept.set(to, window.subarray(0, window.byteLength - (size - to)));
    const zeros = chunk.byteLength - withoutZeros(chunk).byteLength;
    if (zeros < chunk.byteLength)
      text = { to: size - zeros, last: window.subarray(0, window.byteLength - zeros) };
    return true;
  });
  if (!isWhole) return undefined;
  const textTo = Math.min(endOfUnits(text.last, text.to) ?? text.to, size);
  const last = Buffer.concat([text.last, Buffer.alloc(textTo - text.to)]);
  const matches = (expected: BytesHash, to: number) =>
    // An acknowledgement may have moved a checkpoint's offset while the file was read.
    to <= size && !kept.has(to)
      ? undefined
      : isSameBytes(expected, kept.get(to)?.subarray(-expected.length) ?? Buffer.alloc(0));
  return { size: textTo, tail: hashOf(last.subarray(-TAIL_BYTES)), matches };
}

/** Does an open file begin with this content? Throws what `read` throws. */
export function beginsWith(fd: number, { size, tail }: Digest): boolean {
  return holdsBefore(fd, tail, size);
}
