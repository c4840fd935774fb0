import { availableParallelism } from "node:os";
import { promisify } from "node:util";
import zlib from "node:zlib";
import PQueue from "p-queue";
import type { Compression } from "./batch-header.ts";
import { CodecContexts } from "./codec-contexts.ts";
import { CODECS } from "./codecs.ts";

const zstdDecompress = promisify<zlib.InputType, NonSharedBuffer>(zlib.zstdDecompress);
const gunzip = promisify<zlib.InputType, NonSharedBuffer>(zlib.gunzip);

/** Only a single line makes a larger batch. */
const FULL_BATCH_BYTES = 1024 * 1024;
/** The way through the thread pool costs more than compressing this much. It also parts batches that could share a request. */
const AT_ONCE_BYTES_MAX = 96 * 1024;
/** So many small batches in one turn of the event loop. Further ones go to the pool. */
export const AT_ONCE_BATCHES_MAX = 8;
let batchesInTurn = 0;

/** Batches that are compressed at one time. One core is left to the main thread, and one of the pool's four threads to the files. */
const inPool = new PQueue({ concurrency: Math.max(1, Math.min(3, availableParallelism() - 1)) });
const contexts = {
  gzip: new CodecContexts(CODECS.gzip, { inputBytesMax: FULL_BATCH_BYTES }),
  zstd: new CodecContexts(CODECS.zstd, { inputBytesMax: FULL_BATCH_BYTES }),
};

/**
 * Compresses all but small batches in the thread pool. `bytes` must not change until it resolves. `take` only borrows the result,
 * and copies what it keeps.
 */
export async function withCompressed<Result>(
  bytes: Buffer,
  compression: Exclude<Compression, "none">,
  take: (packed: Buffer) => Result,
): Promise<Result> {
  if (bytes.length <= AT_ONCE_BYTES_MAX && countIntoTurn())
    return take(CODECS[compression].compressNow(bytes));
  return await inPool.add(() => contexts[compression].compress(bytes, take));
}

/** The same into a new buffer. */
export function compress(bytes: Buffer, compression: Exclude<Compression, "none">): Promise<Buffer> {
  return withCompressed(bytes, compression, (packed) => Buffer.from(packed));
}

/** The inverse of {@link compress}. */
export function decompress(bytes: Buffer, compression: Exclude<Compression, "none">): Promise<Buffer> {
  switch (compression) {
    case "gzip":
      return gunzip(bytes);
    case "zstd":
      return zstdDecompress(bytes);
    default:
      return compression satisfies never;
  }
}

/** False: this turn has had its share. */
function countIntoTurn(): boolean {
  if (batchesInTurn === 0)
    setImmediate(() => {
      batchesInTurn = 0;
    });
  batchesInTurn += 1;
  return batchesInTurn <= AT_ONCE_BATCHES_MAX;
}
