import { availableParallelism } from "node:os";
import { promisify } from "node:util";
import zlib from "node:zlib";
import PQueue from "p-queue";
import { SharedPromise } from "../../base/async/shared-promise.ts";
import { finishInto, isReusable } from "../../base/runtime/zlib.ts";
import type { Compression } from "../records/batch-header.ts";
import { CODECS, type Codec, CodecContexts, codecAt, LEVEL_DEFAULT } from "./codecs.ts";
import { InlineZstd } from "./inline-zstd.ts";

const zstdDecompress = promisify<zlib.InputType, NonSharedBuffer>(zlib.zstdDecompress);
const gunzip = promisify<zlib.InputType, NonSharedBuffer>(zlib.gunzip);

/** Only a single oversized line makes a larger batch. */
const FULL_BATCH_BYTES = 1024 * 1024;
/** Below this size, the thread pool costs more than it saves, and separates batches that could share a request. */
const SYNC_BYTES_MAX = 96 * 1024;
/** Limit on synchronous compressions per event loop turn. Further batches go to the thread pool. */
export const SYNC_BATCHES_MAX = 8;
/** A small batch counts as this much of one, so that a trickle to many partitions stays in one request. */
const SMALL_BATCH_SHARE = 1 / 4;
let batchesInTurn = 0;

/** Limits concurrent compressions, leaving one core for the main thread and one of libuv's four threads for file I/O. */
const inPool = new PQueue({ concurrency: Math.max(1, Math.min(3, availableParallelism() - 1)) });
/** By codec and level. */
const pools = new Map<string, { readonly codec: Codec; readonly contexts: CodecContexts }>();
const inlineZstd = new InlineZstd({ inputBytesMax: FULL_BATCH_BYTES });

/** Each library has native code, which is loaded on first use. */
const LIBRARIES = {
  lz4: new SharedPromise(async () => (await import("./lz4.ts")).lz4),
  snappy: new SharedPromise(async () => (await import("./snappy.ts")).snappy),
};

type CodecName = Exclude<Compression, "none">;

/**
 * Compresses all but small or repetitive batches in the thread pool. `bytes` must not change until it resolves. `take` only
 * borrows the result, and must copy what it keeps. Only gzip and zstd have a `level`.
 */
export async function withCompressed<Result>(
  bytes: Buffer,
  { name, level = LEVEL_DEFAULT }: { readonly name: CodecName; readonly level?: number | undefined },
  take: (compressed: Buffer) => Result,
): Promise<Result> {
  if (name === "lz4" || name === "snappy") {
    const library = await LIBRARIES[name].get();
    if (bytes.length <= SYNC_BYTES_MAX && takeSyncQuota(bytes)) return take(library.compressSync(bytes));
    return take(await inPool.add(() => library.compress(bytes)));
  }
  const { codec, contexts } = poolOf(name, level);
  if (bytes.length <= SYNC_BYTES_MAX && takeSyncQuota(bytes))
    return take(codec === CODECS.zstd ? inlineZstd.compress(bytes) : codec.compressSync(bytes));
  const inline = codec === CODECS.zstd && bytes.length > SYNC_BYTES_MAX ? inlineZstd : undefined;
  const observeAndTake = (compressed: Buffer) => {
    inline?.observe(bytes, compressed);
    return take(compressed);
  };
  if (inline?.isCheap(bytes) && takeSyncQuota(bytes)) return observeAndTake(inline.compress(bytes));
  return await inPool.add(() => contexts.compress(bytes, observeAndTake));
}

/** Like {@link withCompressed}, but returns a new buffer. */
export function compress(bytes: Buffer, name: CodecName, level?: number): Promise<Buffer> {
  return withCompressed(bytes, { name, level }, (compressed) => Buffer.from(compressed));
}

export async function decompress(bytes: Buffer, name: CodecName): Promise<Buffer> {
  switch (name) {
    case "gzip":
      return await gunzip(bytes);
    case "zstd":
      return await zstdDecompress(bytes);
    case "lz4":
    case "snappy":
      return await (await LIBRARIES[name].get()).decompress(bytes);
    default:
      return name satisfies never;
  }
}

/**
 * Returns a function like {@link decompress} that blocks for gzip and zstd, and whose result is valid only until its next
 * call. The thread pool and a new output buffer for each batch would triple the cost.
 */
export function reusingDecompressor(): typeof decompress {
  const output = Buffer.allocUnsafeSlow(FULL_BATCH_BYTES + zlib.constants.Z_DEFAULT_CHUNK);
  return async (bytes, name) => {
    if (name !== "gzip" && name !== "zstd") return await decompress(bytes, name);
    const { Z_FINISH, ZSTD_e_end } = zlib.constants;
    const [engine, flush] =
      name === "gzip" ? [zlib.createGunzip(), Z_FINISH] : [zlib.createZstdDecompress(), ZSTD_e_end];
    return isReusable(engine) ? finishInto(engine, bytes, flush, output) : await decompress(bytes, name);
  };
}

function poolOf(name: "gzip" | "zstd", level: number) {
  const key = `${name} ${level}`;
  let pool = pools.get(key);
  if (pool === undefined) {
    const codec = codecAt(name, level);
    pool = { codec, contexts: new CodecContexts(codec, { inputBytesMax: FULL_BATCH_BYTES }) };
    pools.set(key, pool);
  }
  return pool;
}

/** Returns false once this event loop turn has used up its synchronous compressions. */
function takeSyncQuota({ length }: Buffer): boolean {
  if (batchesInTurn === 0)
    setImmediate(() => {
      batchesInTurn = 0;
    });
  batchesInTurn += Math.min(1, Math.max(SMALL_BATCH_SHARE, length / SYNC_BYTES_MAX));
  return batchesInTurn <= SYNC_BATCHES_MAX;
}
