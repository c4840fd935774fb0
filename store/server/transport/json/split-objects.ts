import { GRPC_CODE } from "../../../proto/errors.ts";
import { CallError } from "../../rpc/service.ts";

/** Objects per request. Parsing is synchronous and precedes auth, and a million would stall Raft heartbeats. */
export const NESTED_OBJECTS_MAX = 100_000;

const OPEN = 0x7b;
const CLOSE = 0x7d;
const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const WHITESPACE = [0x20, 0x09, 0x0a, 0x0d];

/**
 * Splits a body into whitespace-separated JSON objects, yielding each as soon as it is complete. Doesn't validate their
 * contents. Throws CallError, also if an object exceeds `bytesMax` or {@link NESTED_OBJECTS_MAX}.
 */
export async function* splitObjects(
  body: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  bytesMax: number,
): AsyncGenerator<Buffer, void> {
  const scanner = new Scanner();
  // A single buffer, because a list of one-byte chunks would cost about 100 bytes per chunk.
  let buffer: Buffer = Buffer.alloc(0);
  let bufferedBytes = 0;
  for await (const chunk of body) {
    for (let start = scanner.skipWhitespace(chunk, 0); start < chunk.length;) {
      const end = scanner.scan(chunk, start);
      const bytes = bufferedBytes + end - start;
      if (bytes > bytesMax) throw tooLarge(bytesMax);
      if (bytes > buffer.length) buffer = Buffer.concat([buffer], Math.min(bytesMax, bytes + bufferedBytes));
      buffer.set(chunk.subarray(start, end), bufferedBytes);
      bufferedBytes = bytes;
      if (scanner.isInside) break;
      yield buffer.subarray(0, bytes);
      [buffer, bufferedBytes] = [Buffer.alloc(0), 0];
      start = scanner.skipWhitespace(chunk, end);
    }
  }
  if (scanner.isInside) throw new CallError(GRPC_CODE.invalidArgument, "unexpected EOF");
}

export function tooLarge(bytesMax: number): CallError {
  return new CallError(
    GRPC_CODE.resourceExhausted,
    `logstore: a JSON request is limited to ${bytesMax} bytes`,
  );
}

/** Tracks brace depth outside strings. */
class Scanner {
  #depth = 0;
  #objects = 0;
  #isInString = false;
  #isEscaped = false;

  get isInside(): boolean {
    return this.#depth > 0;
  }

  /** Returns the offset where an object starts or continues, or the chunk's length. */
  skipWhitespace(chunk: Uint8Array, start: number): number {
    if (this.isInside) return start;
    let at = start;
    while (at < chunk.length && WHITESPACE.includes(chunk[at]!)) at++;
    if (at === chunk.length || chunk[at] === OPEN) return at;
    throw new CallError(
      GRPC_CODE.invalidArgument,
      'logstore: a request must be a JSON object, starting with "{"',
    );
  }

  /** Returns the offset after the object, or the chunk's length if the object continues. */
  scan(chunk: Uint8Array, start: number): number {
    for (let at = start; at < chunk.length; at++) {
      const byte = chunk[at];
      if (this.#isEscaped) this.#isEscaped = false;
      else if (byte === QUOTE) this.#isInString = !this.#isInString;
      else if (this.#isInString) this.#isEscaped = byte === BACKSLASH;
      else if (byte === OPEN) this.#open();
      else if (byte === CLOSE && --this.#depth === 0) return at + 1;
    }
    return chunk.length;
  }

  #open(): void {
    this.#objects = this.isInside ? this.#objects + 1 : 1;
    this.#depth += 1;
    if (this.#objects > NESTED_OBJECTS_MAX)
      throw new CallError(
        GRPC_CODE.resourceExhausted,
        `logstore: a JSON request is limited to ${NESTED_OBJECTS_MAX} objects`,
      );
  }
}
