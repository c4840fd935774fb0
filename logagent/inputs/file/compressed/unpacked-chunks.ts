import { createReadStream } from "node:fs";
import type { Transform } from "node:stream";
import { createBrotliDecompress, createGunzip, createZstdDecompress } from "node:zlib";
import type { Packing } from "./packing.ts";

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
export class DamagedFile extends Error {}

export function isReadable(packing: Packing): boolean {
  return ENGINES[packing] !== undefined;
}

/**
 * Yields the content of a compressed file in chunks. It reads all concatenated members, and skips zeros between or after them.
 * Throws DamagedFile and disk errors.
 */
export async function* unpackedChunks(fd: number, packing: Packing): AsyncGenerator<Buffer, void> {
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
