import { closeSync, constants, openSync, rmSync, unlinkSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { join } from "node:path";
import type { Transform } from "node:stream";
import { createBrotliDecompress, createGunzip, createZstdDecompress } from "node:zlib";
import type { Abortable } from "../../base/async/abort.ts";
import type { LossReason } from "../state/checkpoints/checkpoint.ts";
import {
  type CompressionFormat,
  compressionOf,
  mayBeUnfinishedArchive,
  startsCompressed,
} from "./formats.ts";
import { isZeros } from "./holes.ts";
import type { FileBytes } from "./probe.ts";

const NS_PER_SECOND = 1_000_000_000;
const CHUNK_BYTES = 64 * 1024;

/** A decompressor may stop before the end of its input. */
interface Decompressor extends Transform {
  /** The compressed bytes that it has consumed. */
  readonly bytesWritten: number;
}

/** The formats that can be read. */
const DECOMPRESSORS: { readonly [format in CompressionFormat]?: () => Decompressor } = {
  gzip: createGunzip,
  zstd: createZstdDecompress,
  brotli: createBrotliDecompress,
};

/** Whether an open file is compressed, or is an archive that is about to be written. */
export function isCompressed(file: FileBytes): boolean {
  return compressionOf(file) !== undefined || mayBeUnfinishedArchive(file);
}

/** Why an archive could not be decompressed. */
export function whyUnreadable(fd: number): LossReason {
  const format = compressionOf(fd);
  return format === undefined || DECOMPRESSORS[format] !== undefined
    ? "compressed, and damaged"
    : `compressed as ${format}, which is not read`;
}

/**
 * Decompresses a file into an unlinked temporary file with the mtime `endedAtNs`. Returns its descriptor, which the caller
 * closes, or undefined if the archive is incomplete or damaged. Throws disk errors.
 */
export async function decompress(
  fd: number,
  options: Abortable & {
    /** The directory and name of the temporary file. */
    readonly folder: string;
    readonly name: string;
    readonly endedAtNs: bigint;
    /** Called with the size before each write. It may throw. */
    readonly onSize?: (bytes: number) => void;
  },
): Promise<number | undefined> {
  const content = openUnlinked(join(options.folder, options.name));
  let isComplete = false;
  try {
    // A separate handle is used, because closing it waits for pending writes.
    await using file = await open(`/proc/self/fd/${content}`, "r+");
    let size = 0;
    const append = (chunk: Buffer) => {
      size += chunk.byteLength;
      options.onSize?.(size);
      // Holes take no disk space.
      return isZeros(chunk) || writeAll(file, chunk, size - chunk.byteLength);
    };
    if (!(await eachChunk(fd, options, append))) return undefined;
    await file.truncate(size);
    const endedAtSeconds = Number(options.endedAtNs) / NS_PER_SECOND;
    await file.utimes(endedAtSeconds, endedAtSeconds);
    // Closing may fail too.
    await file.close();
    isComplete = true;
    return content;
  } finally {
    if (!isComplete) closeSync(content);
  }
}

/** Passes chunks of the content to `take` until `take` returns false. Returns false if the file is incomplete or damaged. */
export async function eachChunk(
  fd: number,
  { signal }: Abortable,
  take: (chunk: Buffer) => boolean | Promise<boolean>,
): Promise<boolean> {
  const format = compressionOf(fd);
  const create = format && DECOMPRESSORS[format];
  if (create === undefined) return false;
  let isFirst = true;
  for await (const chunk of decompressedChunks(fd, create)) {
    signal.throwIfAborted();
    // A file that was compressed twice has no lines either.
    if (chunk === "damaged" || (isFirst && startsCompressed(chunk))) return false;
    isFirst = false;
    if (!(await take(chunk))) break;
  }
  return true;
}

/** Creates a file that disappears when it is closed. It is unlinked in the same turn, so no other code can open it by name. */
function openUnlinked(path: string): number {
  rmSync(path, { force: true });
  const fd = openSync(path, constants.O_RDWR | constants.O_CREAT | constants.O_EXCL, 0o600);
  unlinkSync(path);
  return fd;
}

async function writeAll(file: FileHandle, chunk: Buffer, position: number): Promise<true> {
  for (let at = 0; at < chunk.byteLength;)
    at += (await file.write(chunk, at, chunk.byteLength - at, position + at)).bytesWritten;
  return true;
}

/**
 * Yields the content of all concatenated members, and skips zeros between or after them. Each member gets its own
 * decompressor, because Node's stop silently after a zstd frame, or at zeros after a gzip member. Throws disk errors.
 */
async function* decompressedChunks(
  fd: number,
  create: () => Decompressor,
): AsyncGenerator<Buffer | "damaged", void> {
  await using file = await open(`/proc/self/fd/${fd}`);
  const read = windowOn(file);
  for (let start: number | undefined = 0; start !== undefined;) {
    const decompressor = create();
    feed(decompressor, read, start).catch((error) => decompressor.destroy(error));
    try {
      yield* decompressor as AsyncIterable<Buffer>;
    } catch (error) {
      if (error instanceof Error && "syscall" in error) throw error;
      return yield "damaged";
    }
    start = await skipZeros(read, start + decompressor.bytesWritten);
  }
}

/** Returns some of the bytes from a position on. Empty at the end of the file. */
type Read = (position: number) => Promise<Buffer>;

/** Keeps the last chunk, because it may hold hundreds of members. */
function windowOn(file: FileHandle): Read {
  let [from, chunk] = [0, Buffer.alloc(0)];
  return async (position) => {
    if (position < from || position >= from + chunk.byteLength) {
      const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(CHUNK_BYTES), { position });
      [from, chunk] = [position, buffer.subarray(0, bytesRead)];
    }
    return chunk.subarray(position - from);
  };
}

/** Writes to a decompressor until it leaves bytes unconsumed, fails, or is destroyed. Its reader gets the error. */
async function feed(decompressor: Decompressor, read: Read, start: number): Promise<void> {
  for (let at = start; at === start + decompressor.bytesWritten && !decompressor.destroyed;) {
    const chunk = await read(at);
    if (chunk.byteLength === 0) return void decompressor.end();
    await new Promise((resolve) => decompressor.write(chunk, resolve));
    at += chunk.byteLength;
  }
}

/** The position of the next byte that is not zero, if there is one. */
async function skipZeros(read: Read, from: number): Promise<number | undefined> {
  for (let at = from; ;) {
    const chunk = await read(at);
    if (chunk.byteLength === 0) return undefined;
    const index = chunk.findIndex((byte) => byte !== 0);
    if (index !== -1) return at + index;
    at += chunk.byteLength;
  }
}
