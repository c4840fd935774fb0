import { availableParallelism } from "node:os";
import { promisify } from "node:util";
import zlib from "node:zlib";
import PQueue from "p-queue";
import type { Compression } from "./batch-header.ts";
import { ZstdContexts } from "./zstd-contexts.ts";

const zstdDecompress = promisify<zlib.InputType, NonSharedBuffer>(zlib.zstdDecompress);
const gzip = promisify<zlib.InputType, zlib.ZlibOptions, NonSharedBuffer>(zlib.gzip);
const gunzip = promisify<zlib.InputType, NonSharedBuffer>(zlib.gunzip);

/** Logs shrink well at the lowest level; higher ones cost several times the CPU for a few percent. */
const LEVEL = 1;
/** Output is gathered in pieces of this size. */
const CHUNK_BYTES = 256 * 1024;

/** The way through the thread pool costs more than compressing this much. */
const AT_ONCE_BYTES_MAX = 32 * 1024;

/** Batches that are compressed at one time. One core is left to the main thread, and one of the pool's four threads to the files. */
const inPool = new PQueue({ concurrency: Math.max(1, Math.min(3, availableParallelism() - 1)) });
const zstdContexts = new ZstdContexts({ level: LEVEL, chunkBytes: CHUNK_BYTES });

/** Compresses all but small batches in the thread pool. `bytes` must not change until it resolves. */
export async function compress(bytes: Buffer, compression: Exclude<Compression, "none">): Promise<Buffer> {
  const isSmall = bytes.length <= AT_ONCE_BYTES_MAX;
  const chunkSize = Math.min(CHUNK_BYTES, Math.max(1024, bytes.length >>> 2));
  switch (compression) {
    case "gzip":
      return isSmall
        ? zlib.gzipSync(bytes, { level: LEVEL, chunkSize })
        : inPool.add(() => gzip(bytes, { level: LEVEL, chunkSize, memLevel: 9 }));
    case "zstd":
      return isSmall ? zstdContexts.compressNow(bytes) : inPool.add(() => zstdContexts.compress(bytes));
    default:
      return compression satisfies never;
  }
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
