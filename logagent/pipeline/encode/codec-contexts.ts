import { type Codec, type Context, outputBytesFor } from "./codecs.ts";

/**
 * Compresses in the thread pool, reusing contexts and their output buffers, because every few megabytes of garbage
 * buffers trigger a full V8 collection. The pool grows to the peak number of concurrent calls.
 */
export class CodecContexts {
  readonly #codec: Codec;
  readonly #inputBytesMax: number;
  readonly #spares: Context[] = [];

  /** An input larger than `inputBytesMax` gets a one-off context. */
  constructor(codec: Codec, { inputBytesMax }: { readonly inputBytesMax: number }) {
    this.#codec = codec;
    this.#inputBytesMax = inputBytesMax;
  }

  /** `take` borrows the context's output buffer, which is valid only until it returns. */
  async compress<Result>(bytes: Buffer, take: (compressed: Buffer) => Result): Promise<Result> {
    const isPooled = bytes.length <= this.#inputBytesMax;
    const context =
      (isPooled ? this.#spares.pop() : undefined) ??
      this.#codec.open(outputBytesFor(Math.max(bytes.length, this.#inputBytesMax)));
    const compressed = await outputOf(context, bytes);
    const result = take(compressed);
    if (isPooled && rewind(context, compressed.length)) {
      this.#codec.reset?.(context);
      this.#spares.push(context);
    } else context.close();
    return result;
  }
}

/** The output arrives as one chunk, because the buffer is large enough for all of it. */
function outputOf(context: Context, bytes: Buffer): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    context.removeAllListeners("error").on("error", reject);
    const output = new Promise<Buffer>((onData) => context.once("data", onData).resume());
    context.write(bytes, (error) => (error ? reject(error) : resolve(output)));
  });
}

/**
 * Node has no public way to reuse an output buffer, so this resets a private field. Returns false if this Node version
 * lacks the field; each batch then gets a new context.
 */
function rewind(context: Context, writtenBytes: number): boolean {
  return Reflect.get(context, "_outOffset") === writtenBytes && Reflect.set(context, "_outOffset", 0);
}
