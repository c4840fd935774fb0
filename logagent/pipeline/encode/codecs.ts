import type { Transform } from "node:stream";
import zlib from "node:zlib";

/** A node:zlib codec with our settings. Each batch becomes exactly one gzip member or zstd frame. */
export interface Codec {
  /** Opens a stream that finishes a member or frame on every write. Its output buffer has `chunkSize` bytes. */
  open(chunkSize: number): Context;
  /** Prepares a stream for the next batch. */
  reset?(context: Context): void;
  /** Compresses on the calling thread, with a one-off context. */
  compressSync(bytes: Buffer): Buffer;
}

export type Context = Transform & zlib.Zlib & Partial<zlib.ZlibReset>;

const { constants } = zlib;
/** Logs compress well at the lowest level. Higher levels cost several times the CPU for a few percent. */
const LEVEL = 1;
const ZSTD_PARAMS = {
  [constants.ZSTD_c_compressionLevel]: LEVEL,
  // A whole batch fits into the window.
  [constants.ZSTD_c_windowLog]: 20,
  // The table fits into the L1 cache. Halving it saves 10% of the time, but makes real logs 20% larger.
  [constants.ZSTD_c_hashLog]: 12,
};

export const CODECS: Readonly<Record<"gzip" | "zstd", Codec>> = {
  gzip: {
    open: (chunkSize) => zlib.createGzip({ level: LEVEL, chunkSize, flush: constants.Z_FINISH }),
    reset: (context) => context.reset?.(),
    compressSync: (bytes) =>
      zlib.gzipSync(bytes, { level: LEVEL, chunkSize: Math.max(1024, bytes.length >>> 2) }),
  },
  // Each frame must state its decompressed size. Without it, older clients get stuck on the batch, and others
  // decompress it repeatedly. zstd writes the size only if it gets all input in the call that ends the frame.
  zstd: {
    open: (chunkSize) =>
      zlib.createZstdCompress({ params: ZSTD_PARAMS, chunkSize, flush: constants.ZSTD_e_end }),
    compressSync: (bytes) =>
      zlib.zstdCompressSync(bytes, { params: ZSTD_PARAMS, chunkSize: outputBytesFor(bytes.length) }),
  },
};

/**
 * Exceeds the worst-case output of both codecs. If the buffer were filled exactly, Node would ask for more and zstd
 * would emit a second frame, which some clients can't read.
 */
export function outputBytesFor(inputBytes: number): number {
  return inputBytes + (inputBytes >>> 7) + 128;
}
