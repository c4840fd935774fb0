import { createReadStream } from "node:fs";
import type { Transform } from "node:stream";
import { createBrotliDecompress, createGunzip, createZstdDecompress } from "node:zlib";
import type { Packing } from "./packing.ts";

/** Takes compressed bytes and gives their content. It may stop before the end of them. */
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

/** The bytes of a file are not those of a whole compressed one. */
export class DamagedFile extends Error {}

export function isReadable(packing: Packing): boolean {
  return ENGINES[packing] !== undefined;
}

/**
 * The content of a compressed file, a chunk at a time: of all its members, which programs write one behind the other, with zeros behind
 * or between them. Throws DamagedFile, and what the disk throws.
 */
export async function* unpackedChunks(fd: number, packing: Packing): AsyncGenerator<Buffer, void> {
  const newEngine = ENGINES[packing];
  if (newEngine === undefined) throw new DamagedFile(`cannot read ${packing}`);
  // It has a descriptor of its own, and closes it.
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

/** As much as one engine reads. */
async function* contentOf(engine: Engine, input: Input): AsyncGenerator<Buffer, void> {
  const feeding = feed(engine, input);
  try {
    yield* engine as AsyncIterable<Buffer>;
  } catch (error) {
    throw input.failure ?? new DamagedFile("not whole", { cause: error });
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

/** False: nobody reads the engine any more, or it has failed, which its reader is told. */
function isWritten(engine: Engine, chunk: Buffer): Promise<boolean> {
  return new Promise((resolve) => engine.write(chunk, (error) => resolve(error == null)));
}

/** The compressed bytes. */
class Input {
  /** What reading them failed with. */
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

  /** Is anything behind them? */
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
