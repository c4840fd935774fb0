import {
  constants,
  createZstdCompress,
  type ZstdCompress,
  type ZstdOptions,
  zstdCompressSync,
} from "node:zlib";

/** A whole batch fits into the window. For one that wraps around, zstd takes a slower way. */
const WINDOW_LOG = 20;
const EMPTY_FRAME = Buffer.from("28b52ffd2000010000", "hex");

/**
 * Makes one zstd frame of each batch, in contexts that live on. Each frame says how long it is unpacked. Without that, older clients
 * stop at the batch, and others unpack it several times. zstd writes the length when it gets all input in the call that ends the frame.
 */
export class ZstdContexts {
  readonly #options: ZstdOptions;
  readonly #spares: ZstdCompress[] = [];

  constructor({ level, chunkBytes }: { readonly level: number; readonly chunkBytes: number }) {
    this.#options = {
      flush: constants.ZSTD_e_end,
      chunkSize: chunkBytes,
      params: { [constants.ZSTD_c_compressionLevel]: level, [constants.ZSTD_c_windowLog]: WINDOW_LOG },
    };
  }

  /** In the thread pool. As many contexts are kept as there were calls at one time. */
  async compress(bytes: Buffer): Promise<Buffer> {
    const context = this.#spares.pop() ?? createZstdCompress(this.#options);
    const pieces: Buffer[] = [];
    await new Promise<void>((resolve, reject) => {
      context.removeAllListeners("error").on("error", reject);
      context.on("data", (piece: Buffer) => pieces.push(piece));
      context.write(bytes, (error) => (error ? reject(error) : resolve()));
    });
    // The stream may still hold a piece. Reading it gives it to the listener.
    while (context.read() !== null);
    context.removeAllListeners("data");
    this.#spares.push(context);
    // If a frame fills Node's buffer exactly, Node asks for more, and zstd makes a second frame. Not every client reads two.
    return pieces.at(-1)?.equals(EMPTY_FRAME) ? this.compressNow(bytes) : Buffer.concat(pieces);
  }

  /** On this thread. The buffer is larger than any frame of these bytes, so it is never filled exactly. */
  compressNow(bytes: Buffer): Buffer {
    return Buffer.from(
      zstdCompressSync(bytes, { ...this.#options, chunkSize: bytes.length + (bytes.length >>> 7) + 128 }),
    );
  }
}
