import type { Transform } from "node:stream";
import zlib from "node:zlib";

/** A compression of Node's, with our settings. Each batch becomes one whole gzip member or zstd frame. */
export interface Codec {
  /** A stream that ends a member or frame with each write. Its output buffer has `chunkSize` bytes. */
  open(chunkSize: number): Context;
  /** Readies a stream for the next batch. */
  reset?(context: Context): void;
  /** On this thread, in a context that is made for this call. */
  compressNow(bytes: Buffer): Buffer;
}

export type Context = Transform & zlib.Zlib & Partial<zlib.ZlibReset>;

const { constants } = zlib;
/** Logs shrink well at the lowest level; higher ones cost several times the CPU for a few percent. */
const LEVEL = 1;
const ZSTD_PARAMS = {
  [constants.ZSTD_c_compressionLevel]: LEVEL,
  // A whole batch fits into the window.
  [constants.ZSTD_c_windowLog]: 20,
  // The table fits into the processor's first cache. Half of it would save a tenth of the time, and make a fifth more bytes of real text.
  [constants.ZSTD_c_hashLog]: 12,
};

export const CODECS: Readonly<Record<"gzip" | "zstd", Codec>> = {
  gzip: {
    open: (chunkSize) => zlib.createGzip({ level: LEVEL, chunkSize, flush: constants.Z_FINISH }),
    reset: (context) => context.reset?.(),
    compressNow: (bytes) =>
      zlib.gzipSync(bytes, { level: LEVEL, chunkSize: Math.max(1024, bytes.length >>> 2) }),
  },
  // Each frame says how long it is unpacked. Without that, older clients stop at the batch, and others unpack it several times.
  // zstd writes the length when it gets all input in the call that ends the frame.
  zstd: {
    open: (chunkSize) =>
      zlib.createZstdCompress({ params: ZSTD_PARAMS, chunkSize, flush: constants.ZSTD_e_end }),
    compressNow: (bytes) =>
      zlib.zstdCompressSync(bytes, { params: ZSTD_PARAMS, chunkSize: outputBytesFor(bytes.length) }),
  },
};

/**
 * More than either codec makes of so many bytes. An output buffer must never be filled exactly: Node then asks for more, and zstd
 * makes a second frame. Not every client reads two.
 */
export function outputBytesFor(inputBytes: number): number {
  return inputBytes + (inputBytes >>> 7) + 128;
}
