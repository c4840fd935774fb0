import { hash } from "node:crypto";
import { fstatSync } from "node:fs";
import { type BytesHash, type Checkpoint, isHole, NO_BYTES } from "../state/checkpoints/checkpoint.ts";
import { findHole } from "./holes.ts";
import { descriptorOf, type FileBytes, readBytes } from "./probe.ts";
import { writtenSize } from "./zero-padding.ts";

/** This many bytes at the start of a file identify it. */
export const FINGERPRINT_BYTES = 1024;
/** This many bytes before the offset must match to resume there. A probe keeps as many. */
export const TAIL_BYTES = 4096;
/** How often a read is restarted if the file changes during it. */
const RESTARTS_MAX = 2;
/** Holds the first 64 bits of a hash. */
const hashBytes = Buffer.alloc(8);

const scratch = Buffer.allocUnsafeSlow(TAIL_BYTES);

export function hashOf(bytes: Buffer): BytesHash {
  if (bytes.byteLength === 0) return NO_BYTES;
  return bytes.byteLength <= FINGERPRINT_BYTES ? hashOfHead(bytes) : hashOfTail(bytes);
}

/** Whether these are the bytes that were hashed. */
export function isSameBytes(expected: BytesHash, bytes: Buffer): boolean {
  if (expected.length === 0) return true;
  return bytes.byteLength === expected.length && hashOf(bytes).hash === expected.hash;
}

/** Whether `bytes` start with the bytes that were hashed. */
export function beginsWithHash(bytes: Buffer, expected: BytesHash): boolean {
  return isSameBytes(expected, bytes.subarray(0, expected.length));
}

/** The hash of the TAIL_BYTES before `offset`, or of all when there are fewer. Throws what `read` throws. */
export function hashBefore(file: FileBytes, offset: number): BytesHash {
  const length = Math.min(TAIL_BYTES, offset);
  return length === 0 ? NO_BYTES : hashOf(readScratch(file, offset - length, length));
}

/** Like {@link hashBefore}, but NO_BYTES if those bytes include a hole. */
export function hashUnlessHole(file: FileBytes, offset: number): BytesHash {
  const length = Math.min(TAIL_BYTES, offset);
  const bytes = readScratch(file, offset - length, length);
  return findHole(bytes, 0) === undefined ? hashOf(bytes) : NO_BYTES;
}

/**
 * Hashes the first FINGERPRINT_BYTES, or all of a shorter file. Zeros that no text follows are left out, because text
 * may still replace them. Throws what `read` throws.
 */
export function hashHead(file: FileBytes): BytesHash {
  const head = readScratch(file, 0, FINGERPRINT_BYTES);
  if (head.at(-1) !== 0) return hashOf(head);
  // Text may have replaced the zeros meanwhile, so they are read again.
  const size = writtenSize(file, fstatSync(descriptorOf(file)).size);
  return hashOf(readScratch(descriptorOf(file), 0, Math.min(size, FINGERPRINT_BYTES)));
}

/**
 * A fingerprint of zeros fits every stream that starts with a hole, so such a stream is identified by its last text.
 * `size` is the written size. Throws what `read` throws.
 */
export function hashAfterHole(
  file: FileBytes,
  fingerprint: BytesHash,
  size: number,
): Pick<Checkpoint, "furthest"> {
  if (!isHole(fingerprint)) return {};
  const tail = hashBefore(file, size);
  // Otherwise the file has been truncated since its stat.
  return tail.length === Math.min(size, TAIL_BYTES) && !isHole(tail) ? { furthest: { to: size, tail } } : {};
}

/**
 * Hashes the first `length` bytes (at most FINGERPRINT_BYTES), or all of a shorter file. Undefined: the file does not
 * begin with the `known` bytes. Throws what `read` throws.
 */
export function longerHead(file: FileBytes, known: BytesHash, length: number): BytesHash | undefined {
  const bytes = readScratch(file, 0, length);
  return beginsWithHash(bytes, known) ? hashOf(bytes) : undefined;
}

/** A file as {@link compare} sees it. */
export function contentOf(file: FileBytes, size = Number.POSITIVE_INFINITY): Content {
  return { size, matches: (expected, end) => holdsBefore(file, expected, end) };
}

/** Whether an open file has the hashed bytes right before `to`. Throws what `read` throws. */
export function holdsBefore(file: FileBytes, expected: BytesHash, to: number): boolean {
  return holds(file, expected, to - expected.length);
}

/** Whether an open file still has the first bytes of `read` at `position`. Throws what `read` throws. */
export function holdsRead(file: FileBytes, read: Buffer, position: number): boolean {
  const beginning = read.subarray(0, TAIL_BYTES);
  return beginning.equals(readScratch(file, position, beginning.byteLength));
}

function holds(file: FileBytes, expected: BytesHash, position: number): boolean {
  if (expected.length === 0) return true;
  return isSameBytes(expected, readScratch(file, position, expected.length));
}

/**
 * Reads `length` bytes, or fewer at the end of the file. The result is valid until the next call. A short read means the end of
 * the file or an unreadable page. Only the next read tells which. Throws what `read` throws.
 */
function readScratch(file: FileBytes, position: number, length: number): Buffer {
  for (let end = 0, restarts = 0; ;) {
    const got = readBytes(file, scratch, { offset: end, length: length - end, position: position + end });
    // The file has grown or was rewritten, so the two parts may belong to different streams.
    if (end > 0 && got > 0 && restarts < RESTARTS_MAX) [end, restarts] = [0, restarts + 1];
    else end += got;
    if (got === 0 || end === length) return scratch.subarray(0, end);
  }
}

/** Caches the last hash: a poll, a read and a delivery hash the same bytes, and comparing is cheaper than hashing. */
function hasher(bytesMax: number): (bytes: Buffer) => BytesHash {
  const lastBytes = Buffer.allocUnsafeSlow(bytesMax);
  let last = NO_BYTES;
  return (bytes) => {
    const length = bytes.byteLength;
    if (length === last.length && bytes.compare(lastBytes, 0, Math.min(length, bytesMax)) === 0) return last;
    bytes.copy(lastBytes);
    // A slice of the hex digest would retain the whole string, once per file.
    hashBytes.write(hash("sha256", bytes, "binary"), "binary");
    last = { length, hash: hashBytes.toString("hex") };
    return last;
  };
}

const hashOfHead = hasher(FINGERPRINT_BYTES);
const hashOfTail = hasher(TAIL_BYTES);

/**
 * The size of a stream whose `head` was just read for the first time. `size` comes from an earlier stat, and belongs to
 * another stream if the file was truncated in between, so it is capped at the current size. Throws what `fstat` throws.
 */
export function firstSize(file: FileBytes, head: BytesHash, size: number): number {
  const sizeNow = size === 0 ? 0 : fstatSync(descriptorOf(file)).size;
  return Math.max(head.length, Math.min(size, sizeNow));
}

/** The bytes to compare with: an open file, a copy, an archive, or a chunk that was just read. */
export interface Content {
  /** Infinite if it is not known. */
  readonly size: number;
  /** Whether the bytes right before `end` have this hash. Undefined if they were not kept. May throw what `read` throws. */
  matches(expected: BytesHash, end: number): boolean | undefined;
}
