import { closeSync, constants, createReadStream, openSync, rmSync, unlinkSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { join } from "node:path";
import type { Transform } from "node:stream";
import { createBrotliDecompress, createGunzip, createZstdDecompress } from "node:zlib";
import type { Abortable } from "../../../../base/async/abort.ts";
import type { LossReason } from "../../../state/checkpoints/checkpoint.ts";
import { beginsPacked, mayBecomePacked, type Packing, packingOf } from "./formats.ts";
import { isZeros } from "./holes.ts";
import type { FileBytes } from "./probe.ts";

const NS_PER_SECOND = 1_000_000_000;

/** Is the content of an open file compressed, or will it be? Then its bytes are no lines. */
export function isCompressed(file: FileBytes): boolean {
  return packingOf(file) !== undefined || mayBecomePacked(file);
}

/** Why the content of a compressed file could not be unpacked. */
export function whyUnreadable(fd: number): LossReason {
  const packing = packingOf(fd);
  return packing === undefined || isReadable(packing)
    ? "compressed, and damaged"
    : `compressed as ${packing}, which is not read`;
}

/**
 * Unpacks a file into an unlinked file with the modification time `endedAtNs`. Returns its descriptor, which the caller closes.
 * Undefined: the compressed file is incomplete or damaged. Throws disk errors.
 */
export async function unpack(
  fd: number,
  options: Abortable & {
    /** The folder that stores the content while it is open, and its temporary name. */
    readonly folder: string;
    readonly name: string;
    readonly endedAtNs: bigint;
  },
): Promise<number | undefined> {
  const content = openNameless(join(options.folder, options.name));
  let isWhole = false;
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
    isWhole = true;
  } finally {
    if (!isWhole) closeSync(content);
  }
  return content;
}

/** Creates a file that disappears when it is closed. It is unlinked in the same turn, so no other code can open it by name. */
function openNameless(path: string): number {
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

/** Passes chunks of the content to `take` until `take` returns false. Returns false if the file is incomplete or damaged. */
export async function eachChunk(
  fd: number,
  { signal }: Abortable,
  take: (chunk: Buffer) => boolean | Promise<boolean>,
): Promise<boolean> {
  const packing = packingOf(fd);
  if (packing === undefined) return false;
  try {
    let isFirst = true;
    for await (const chunk of unpackedChunks(fd, packing)) {
      signal.throwIfAborted();
      // A file that was compressed twice has no lines either.
      if (isFirst && beginsPacked(chunk)) return false;
      isFirst = false;
      if (!(await take(chunk))) break;
    }
    return true;
  } catch (error) {
    if (error instanceof DamagedFile) return false;
    throw error;
  }
}

/** A decompressor. It may stop before the end of its input. */
interface Engine extends Transform {
  /** Compressed bytes that it has used. */
  readonly bytesWritten: number;
}

/** The formats that can be read. */
const ENGINES: { readonly [packing in Packing]?: () => Engine } = {
  gzip: createGunzip,
  zstd: createZstdDecompress,
  brotli: createBrotliDecompress,
};

/** The file is not a complete, valid compressed file. */
class DamagedFile extends Error {}

function isReadable(packing: Packing): boolean {
  return ENGINES[packing] !== undefined;
}

/**
 * Yields the content of a compressed file in chunks. It reads all concatenated members, and skips zeros between or after them.
 * Throws DamagedFile and disk errors.
 */
async function* unpackedChunks(fd: number, packing: Packing): AsyncGenerator<Buffer, void> {
  const newEngine = ENGINES[packing];
  if (newEngine === undefined) throw new DamagedFile(`cannot read ${packing}`);
  // The stream opens a separate descriptor, and closes it.
  const file = createReadStream(`/proc/self/fd/${fd}`);
  const input = new Input(file[Symbol.asyncIterator]());
  try {
    for (let isFirst = true; isFirst || (await input.skipZeros()); isFirst = false) {
      yield* contentOf(newEngine(), input);
    }
  } finally {
    file.destroy();
  }
}

/** Yields the output of one engine. */
async function* contentOf(engine: Engine, input: Input): AsyncGenerator<Buffer, void> {
  const feeding = feed(engine, input);
  try {
    yield* engine as AsyncIterable<Buffer>;
  } catch (error) {
    throw input.failure ?? new DamagedFile("incomplete compressed data", { cause: error });
  }
  await feeding;
}

/** Gives an engine one chunk after another, and takes back what it did not use. */
async function feed(engine: Engine, input: Input): Promise<void> {
  let given = 0;
  try {
    for (let chunk = await input.next(); chunk !== undefined; chunk = await input.next()) {
      if (!(await isWritten(engine, chunk))) return;
      given += chunk.byteLength;
      const left = given - engine.bytesWritten;
      if (left === 0) continue;
      input.takeBack(chunk.subarray(chunk.byteLength - left));
      return;
    }
    engine.end();
  } catch (error) {
    engine.destroy(error as Error);
  }
}

/** False: the engine has no reader any more, or it has failed. The reader gets that error. */
function isWritten(engine: Engine, chunk: Buffer): Promise<boolean> {
  return new Promise((resolve) => engine.write(chunk, (error) => resolve(error == null)));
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

  takeBack(rest: Buffer): void {
    this.#rest = rest;
  }

  /** Returns true if more bytes follow the zeros. */
  async skipZeros(): Promise<boolean> {
    for (let chunk = await this.next(); chunk !== undefined; chunk = await this.next()) {
      const at = chunk.findIndex((byte) => byte !== 0);
      if (at === -1) continue;
      this.takeBack(chunk.subarray(at));
      return true;
    }
    return false;
  }
}
