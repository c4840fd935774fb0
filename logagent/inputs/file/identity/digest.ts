import type { Abortable } from "../../../../base/async/abort.ts";
import type { BytesHash, Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import { eachChunk } from "../compressed/unpack.ts";
import { FINGERPRINT_BYTES, hashBefore, hashOf, holdsBefore, isSameBytes, TAIL_BYTES } from "./file-hash.ts";
import { endOfUnits, withoutZeros, writtenSize } from "./written-end.ts";

/** The facts that show whether a content is a copy of another one. Zeros at its end were never written, and do not count. */
export interface Digest {
  readonly size: number;
  /** The hash of its last bytes. */
  readonly tail: BytesHash;
  /** Are the hashed bytes right before `to`? Undefined: the digest has not kept these bytes. */
  readonly holds: (expected: BytesHash, to: number) => boolean | undefined;
}

/** Returns the digest of a plain file. It is valid while the file is open. Throws what `read` throws. */
export function digestOfFile(fd: number, fileSize: number): Digest {
  const size = writtenSize(fd, fileSize);
  return {
    size,
    tail: hashBefore(fd, size),
    holds: (tail, to) => holdsBefore(fd, tail, to),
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
  const ends = records.flatMap((record) => hashesOf(record).map(({ to }) => to));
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
  const holds = (expected: BytesHash, to: number) =>
    // An acknowledgement may have moved a record's offset while the file was read.
    to <= size && !kept.has(to)
      ? undefined
      : isSameBytes(expected, kept.get(to)?.subarray(-expected.length) ?? Buffer.alloc(0));
  return { size: textTo, tail: hashOf(last.subarray(-TAIL_BYTES)), holds };
}

/** Does a content have all bytes that a record knows? `mayBeShorter`: the file may have grown between the copy and its truncation. */
export function holdsRecord(
  digest: Digest,
  record: Checkpoint,
  { mayBeShorter }: { readonly mayBeShorter: boolean },
): boolean {
  const hashes = hashesOf(record).filter(({ to }) => !mayBeShorter || to <= digest.size);
  const results = hashes.map(({ tail, to }) => digest.holds(tail, to));
  return results.includes(true) && !results.includes(false);
}

/** Does an open file begin with this content? Throws what `read` throws. */
export function beginsWith(fd: number, { size, tail }: Digest): boolean {
  return holdsBefore(fd, tail, size);
}

function hashesOf({ fingerprint, offset, tail, furthest }: Checkpoint): { to: number; tail: BytesHash }[] {
  const all = [
    { to: fingerprint.length, tail: fingerprint },
    { to: offset, tail },
    ...(furthest === undefined ? [] : [furthest]),
  ];
  return all.filter((one) => one.tail.length > 0);
}
