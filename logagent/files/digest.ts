import type { Abortable } from "../../base/async/abort.ts";
import { type BytesHash, type Checkpoint, hashesOf } from "../state/checkpoints/checkpoint.ts";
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
import { isZeros } from "./holes.ts";
import { endOfUnits, withoutZeros, writtenSize } from "./zero-padding.ts";

/** What is needed to tell whether a file is a copy of a stream. Trailing zeros are padding, and don't count. */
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

/** Decompresses the bytes that a fingerprint covers. `isIntact`: the file is not damaged up to there. */
export async function archiveHead(
  fd: number,
  options: Abortable,
): Promise<{ head: Buffer; isIntact: boolean }> {
  let head = Buffer.alloc(0);
  let hasMoreText = false;
  const isIntact = await eachChunk(fd, options, (chunk) => {
    const missing = FINGERPRINT_BYTES - head.byteLength;
    head = Buffer.concat([head, chunk.subarray(0, missing)]);
    hasMoreText = !isZeros(chunk.subarray(missing));
    // Zeros are a hole if text follows them, and padding otherwise.
    return head.byteLength < FINGERPRINT_BYTES || (head.at(-1) === 0 && !hasMoreText);
  });
  return { head: hasMoreText ? head : withoutZeros(head), isIntact };
}

/** Decompresses a file, keeping only the bytes that the checkpoints have hashes of. Undefined: it is incomplete or damaged. */
export async function digestOfArchive(
  fd: number,
  checkpoints: readonly Checkpoint[],
  options: Abortable,
): Promise<Digest | undefined> {
  const ends = checkpoints.flatMap((checkpoint) => hashesOf(checkpoint).map(({ to }) => to));
  const kept = new Map<number, Buffer>();
  let window = Buffer.alloc(0);
  let size = 0;
  /** Up to the last byte that is not zero. */
  let text: { readonly to: number; readonly last: Buffer } = { to: 0, last: window };
  const isComplete = await eachChunk(fd, options, (chunk) => {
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
  if (!isComplete) return undefined;
  const textTo = Math.min(endOfUnits(text.last, text.to) ?? text.to, size);
  const last = Buffer.concat([text.last, Buffer.alloc(textTo - text.to)]);
  if (!kept.has(textTo)) kept.set(textTo, last);
  const matches = (expected: BytesHash, to: number) =>
    // An acknowledgement may have moved a checkpoint's offset while the file was read.
    to <= size && !kept.has(to)
      ? undefined
      : isSameBytes(expected, kept.get(to)?.subarray(-expected.length) ?? Buffer.alloc(0));
  return { size: textTo, tail: hashOf(last.subarray(-TAIL_BYTES)), matches };
}

/** Whether an open file starts with this content. Throws what `read` throws. */
export function beginsWith(fd: number, { size, tail }: Digest): boolean {
  return holdsBefore(fd, tail, size);
}
