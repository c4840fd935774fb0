import { GRPC_CODE } from "../../../proto/errors.ts";
import { CallError } from "../../rpc/service.ts";

/** Objects in one request. They are parsed in one piece, before any login is checked, and a million would stop the heartbeats. */
export const NESTED_OBJECTS_MAX = 100_000;

const OPEN = 0x7b;
const CLOSE = 0x7d;
const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const BLANKS = [0x20, 0x09, 0x0a, 0x0d];

/**
 * Yields the JSON objects of a body, each as soon as its last byte has come. Only blanks may stand between them. What is inside
 * an object is not checked here. Throws CallError, also for an object of more than `bytesMax`, or with too many
 * objects in it.
 */
export async function* splitObjects(
  body: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  bytesMax: number,
): AsyncGenerator<Buffer, void> {
  const scanner = new Scanner();
  // One buffer, because a list would cost a hundred bytes for each piece of one byte.
  let held: Buffer = Buffer.alloc(0);
  let heldBytes = 0;
  for await (const chunk of body) {
    for (let start = scanner.skipBlanks(chunk, 0); start < chunk.length; ) {
      const end = scanner.scan(chunk, start);
      const bytes = heldBytes + end - start;
      if (bytes > bytesMax) throw tooLarge(bytesMax);
      if (bytes > held.length) held = Buffer.concat([held], Math.min(bytesMax, bytes + heldBytes));
      held.set(chunk.subarray(start, end), heldBytes);
      heldBytes = bytes;
      if (scanner.isInside) break;
      yield held.subarray(0, bytes);
      [held, heldBytes] = [Buffer.alloc(0), 0];
      start = scanner.skipBlanks(chunk, end);
    }
  }
  if (scanner.isInside) throw new CallError(GRPC_CODE.invalidArgument, "unexpected EOF");
}

export function tooLarge(bytesMax: number): CallError {
  return new CallError(
    GRPC_CODE.resourceExhausted,
    `logstore: a request in JSON has ${bytesMax} bytes at most`,
  );
}

/** Counts the braces outside strings. */
class Scanner {
  #depth = 0;
  #objects = 0;
  #isInString = false;
  #isEscaped = false;

  get isInside(): boolean {
    return this.#depth > 0;
  }

  /** Gives the place where an object begins or goes on, or else the chunk's end. */
  skipBlanks(chunk: Uint8Array, start: number): number {
    if (this.isInside) return start;
    let at = start;
    while (at < chunk.length && BLANKS.includes(chunk[at]!)) at++;
    if (at === chunk.length || chunk[at] === OPEN) return at;
    throw new CallError(
      GRPC_CODE.invalidArgument,
      'logstore: a request is a JSON object, and begins with "{"',
    );
  }

  /** Gives the place behind the object, or else the chunk's end. */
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
        `logstore: a request in JSON has ${NESTED_OBJECTS_MAX} objects at most`,
      );
  }
}
