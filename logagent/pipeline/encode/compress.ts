import { availableParallelism } from "node:os";
import { promisify } from "node:util";
import zlib from "node:zlib";
import PQueue from "p-queue";
import type { Compression } from "./batch-header.ts";
import { CODECS, CodecContexts } from "./codecs.ts";

const zstdDecompress = promisify<zlib.InputType, NonSharedBuffer>(zlib.zstdDecompress);
const gunzip = promisify<zlib.InputType, NonSharedBuffer>(zlib.gunzip);

/** Only a single oversized line makes a larger batch. */
const FULL_BATCH_BYTES = 1024 * 1024;
/** Below this size, the thread pool costs more than it saves, and separates batches that could share a request. */
const SYNC_BYTES_MAX = 96 * 1024;
/** Limit on synchronous compressions per event loop turn. Further batches go to the thread pool. */
export const SYNC_BATCHES_MAX = 8;
let batchesInTurn = 0;

/** Limits concurrent compressions, leaving one core for the main thread and one of libuv's four threads for file I/O. */
const inPool = new PQueue({ concurrency: Math.max(1, Math.min(3, availableParallelism() - 1)) });
const contexts = {
  gzip: new CodecContexts(CODECS.gzip, { inputBytesMax: FULL_BATCH_BYTES }),
  zstd: new CodecContexts(CODECS.zstd, { inputBytesMax: FULL_BATCH_BYTES }),
};

/**
 * Compresses all but small batches in the thread pool. `bytes` must not change until it resolves. `take` only borrows
 * the result, and must copy what it keeps.
 */
export async function withCompressed<Result>(
  bytes: Buffer,
  compression: Exclude<Compression, "none">,
  take: (compressed: Buffer) => Result,
): Promise<Result> {
  if (bytes.length <= SYNC_BYTES_MAX && takeSyncQuota()) return take(CODECS[compression].compressSync(bytes));
  return await inPool.add(() => contexts[compression].compress(bytes, take));
}

/** Like {@link withCompressed}, but returns a new buffer. */
export function compress(bytes: Buffer, compression: Exclude<Compression, "none">): Promise<Buffer> {
  return withCompressed(bytes, compression, (compressed) => Buffer.from(compressed));
}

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

/** Returns false once this event loop turn has used up its synchronous compressions. */
function takeSyncQuota(): boolean {
  if (batchesInTurn === 0)
    setImmediate(() => {
      batchesInTurn = 0;
    });
  batchesInTurn += 1;
  return batchesInTurn <= SYNC_BATCHES_MAX;
}
