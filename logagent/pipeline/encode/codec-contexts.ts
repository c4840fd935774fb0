import { type Codec, type Context, outputBytesFor } from "./codecs.ts";

/**
 * Compresses in the thread pool, and leaves no garbage: contexts and their output buffers live on. V8 answers every few megabytes of
 * dead buffers with a collection of the whole heap. As many contexts are kept as there were calls at one time.
 */
export class CodecContexts {
  readonly #codec: Codec;
  readonly #inputBytesMax: number;
  readonly #spares: Context[] = [];

  /** An input above `inputBytesMax` gets a context of its own. */
  constructor(codec: Codec, { inputBytesMax }: { readonly inputBytesMax: number }) {
    this.#codec = codec;
    this.#inputBytesMax = inputBytesMax;
  }

  /** `take` gets the context's own memory, which is valid until it returns. */
  async compress<Result>(bytes: Buffer, take: (packed: Buffer) => Result): Promise<Result> {
    const isUsual = bytes.length <= this.#inputBytesMax;
    const context =
      (isUsual ? this.#spares.pop() : undefined) ??
      this.#codec.open(outputBytesFor(Math.max(bytes.length, this.#inputBytesMax)));
    const packed = await outputOf(context, bytes);
    const result = take(packed);
    if (isUsual && rewind(context, packed.length)) {
      this.#codec.reset?.(context);
      this.#spares.push(context);
    } else context.close();
    return result;
  }
}

/** It is one piece, because the buffer has room for all of it. */
function outputOf(context: Context, bytes: Buffer): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    context.removeAllListeners("error").on("error", reject);
    const output = new Promise<Buffer>((onData) => context.once("data", onData).resume());
    context.write(bytes, (error) => (error ? reject(error) : resolve(output)));
  });
}

/**
 * Node has no public way to use an output buffer again, so this sets its private offset. False: this Node has no such field, and
 * each batch gets a new context.
 */
function rewind(context: Context, writtenBytes: number): boolean {
  return Reflect.get(context, "_outOffset") === writtenBytes && Reflect.set(context, "_outOffset", 0);
}
