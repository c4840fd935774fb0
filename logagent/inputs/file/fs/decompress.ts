import { closeSync, constants, createReadStream, openSync, rmSync, unlinkSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { join } from "node:path";
import type { Transform } from "node:stream";
import { createBrotliDecompress, createGunzip, createZstdDecompress } from "node:zlib";
import type { Abortable } from "../../../../base/async/abort.ts";
import type { LossReason } from "../../../state/checkpoints/checkpoint.ts";
import {
  type CompressionFormat,
  compressionOf,
  mayBeUnfinishedArchive,
  startsCompressed,
} from "./formats.ts";
import { isZeros } from "./holes.ts";
import type { FileBytes } from "./probe.ts";

const NS_PER_SECOND = 1_000_000_000;

/** It may stop before the end of its input. */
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

/** The file is not a complete, valid compressed file. */
class DamagedFile extends Error {}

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
  },
): Promise<number | undefined> {
  const content = openUnlinked(join(options.folder, options.name));
  let isComplete = false;
  try {
    // A separate handle is used, because closing it waits for pending writes.
    const file = await open(`/proc/self/fd/${content}`, "r+");
    try {
      let size = 0;
      const append = (chunk: Buffer) => {
        size += chunk.byteLength;
        // Holes take no disk space.
        return isZeros(chunk) || writeAll(file, chunk, size - chunk.byteLength);
      };
      if (!(await eachChunk(fd, options, append))) return undefined;
      await file.truncate(size);
      const endedAtSeconds = Number(options.endedAtNs) / NS_PER_SECOND;
      await file.utimes(endedAtSeconds, endedAtSeconds);
    } finally {
      await file.close();
    }
    isComplete = true;
  } finally {
    if (!isComplete) closeSync(content);
  }
  return content;
}

/** Passes chunks of the content to `take` until `take` returns false. Returns false if the file is incomplete or damaged. */
export async function eachChunk(
  fd: number,
  { signal }: Abortable,
  take: (chunk: Buffer) => boolean | Promise<boolean>,
): Promise<boolean> {
  const format = compressionOf(fd);
  if (format === undefined) return false;
  try {
    let isFirst = true;
    for await (const chunk of decompressedChunks(fd, format)) {
      signal.throwIfAborted();
      // A file that was compressed twice has no lines either.
      if (isFirst && startsCompressed(chunk)) return false;
      isFirst = false;
      if (!(await take(chunk))) break;
    }
    return true;
  } catch (error) {
    if (error instanceof DamagedFile) return false;
    throw error;
  }
}

/** Creates a file that disappears when it is closed. It is unlinked in the same turn, so no other code can open it by name. */
function openUnlinked(path: string): number {
  rmSync(path, { force: true });
  const fd = openSync(path, constants.O_RDWR | constants.O_CREAT | constants.O_EXCL, 0o600);
  unlinkSync(path);
  return fd;
}

async function writeAll(file: FileHandle, chunk: Buffer, position: number): Promise<true> {
  for (let at = 0; at < chunk.byteLength; )
    at += (await file.write(chunk, at, chunk.byteLength - at, position + at)).bytesWritten;
  return true;
}

/**
 * Yields the content of a compressed file in chunks. It reads all concatenated members, and skips zeros between or after them.
 * Throws DamagedFile and disk errors.
 */
async function* decompressedChunks(fd: number, format: CompressionFormat): AsyncGenerator<Buffer, void> {
  const create = DECOMPRESSORS[format];
  if (create === undefined) throw new DamagedFile(`cannot read ${format}`);
  // The stream opens a separate descriptor, and closes it.
  const file = createReadStream(`/proc/self/fd/${fd}`);
  const input = new Input(file[Symbol.asyncIterator]());
  try {
    for (let isFirst = true; isFirst || (await input.skipZeros()); isFirst = false) {
      yield* contentOf(create(), input);
    }
  } finally {
    file.destroy();
  }
}

/** Yields the content of one member. */
async function* contentOf(decompressor: Decompressor, input: Input): AsyncGenerator<Buffer, void> {
  const feeding = feed(decompressor, input);
  try {
    yield* decompressor as AsyncIterable<Buffer>;
  } catch (error) {
    throw input.failure ?? new DamagedFile("incomplete compressed data", { cause: error });
  }
  await feeding;
}

/** Feeds chunks to a decompressor, and returns the bytes that it did not consume to the input. */
async function feed(decompressor: Decompressor, input: Input): Promise<void> {
  let given = 0;
  try {
    for (let chunk = await input.next(); chunk !== undefined; chunk = await input.next()) {
      if (!(await isWritten(decompressor, chunk))) return;
      given += chunk.byteLength;
      const left = given - decompressor.bytesWritten;
      if (left === 0) continue;
      input.unread(chunk.subarray(chunk.byteLength - left));
      return;
    }
    decompressor.end();
  } catch (error) {
    decompressor.destroy(error as Error);
  }
}

/** False if the decompressor has failed or its reader has stopped. The reader gets the error. */
function isWritten(decompressor: Decompressor, chunk: Buffer): Promise<boolean> {
  return new Promise((resolve) => decompressor.write(chunk, (error) => resolve(error == null)));
}

/** The compressed bytes. */
class Input {
  /** The error of a failed read. */
  failure: unknown;
  readonly #chunks: AsyncIterator<Buffer>;
  #rest: Buffer | undefined;

  constructor(chunks: AsyncIterator<Buffer>) {
    this.#chunks = chunks;
  }

  async next(): Promise<Buffer | undefined> {
    const rest = this.#rest;
    this.#rest = undefined;
    if (rest !== undefined) return rest;
    try {
      const { done, value } = await this.#chunks.next();
      return done === true ? undefined : value;
    } catch (error) {
      this.failure = error;
      throw error;
    }
  }

  unread(rest: Buffer): void {
    this.#rest = rest;
  }

  /** Returns true if more bytes follow the zeros. */
  async skipZeros(): Promise<boolean> {
    for (let chunk = await this.next(); chunk !== undefined; chunk = await this.next()) {
      const at = chunk.findIndex((byte) => byte !== 0);
      if (at === -1) continue;
      this.unread(chunk.subarray(at));
      return true;
    }
    return false;
  }
}
