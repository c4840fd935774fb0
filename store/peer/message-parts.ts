import { invariant } from "../../base/invariant.ts";
import { FieldWriter } from "./field-writer.ts";
import { FRAME_HEADER_BYTES, FRAME_TYPE, FRAME_TYPE_BYTES, writeFrame } from "./frame.ts";
import {
  ENTRY_START_BYTES,
  type EntryMessage,
  encodedBytes,
  encodeEntryStart,
  encodeStart,
} from "./message-codec.ts";

/** A part's header: the message's total length and the part's offset. */
export const PART_HEADER_BYTES = 16;
const FRAME_START_BYTES = FRAME_HEADER_BYTES + FRAME_TYPE_BYTES + PART_HEADER_BYTES;
/** A message's header must fit in its first part. */
const PART_BYTES_MIN = 64;

/**
 * Splits a message into frames. Each is encoded on demand, so entry data is copied only once, into the outgoing frame.
 * The concatenated parts equal the output of encodeMessage().
 */
export class MessageParts {
  readonly #bytes: number;
  readonly #writer: FieldWriter;
  readonly #fields: Generator<undefined, void>;
  #at = 0;

  /** `partBytes` is the most message bytes per part, at least 64. The entries must not be modified until the last part. */
  constructor(message: EntryMessage, { partBytes }: { readonly partBytes: number }) {
    invariant(partBytes >= PART_BYTES_MIN, `parts of ${partBytes} bytes have at least ${PART_BYTES_MIN}`);
    const frameBytes = FRAME_START_BYTES + partBytes;
    this.#bytes = encodedBytes(message);
    this.#writer = new FieldWriter({ scratchBytes: frameBytes });
    this.#fields = writeUpTo(frameBytes, message, this.#writer);
  }

  /** The message bytes not yet encoded. */
  get remainingBytes(): number {
    return this.#bytes - this.#at;
  }

  /** Returns the next part's frame in a buffer that the caller owns. Call only while bytes remain. */
  next(): Buffer {
    invariant(this.remainingBytes > 0, "there is another part");
    let isLast = false;
    writeFrame(this.#writer, FRAME_TYPE.messagePart, (target) => {
      target.safeUint64(this.#bytes);
      target.safeUint64(this.#at);
      isLast = this.#fields.next().done === true;
    });
    const frame = this.#writer.take();
    this.#at += frame.length - FRAME_START_BYTES;
    invariant(isLast === (this.#at === this.#bytes), `${this.#at} of ${this.#bytes} bytes are in parts`);
    return frame;
  }
}

/** Yields when `target` reaches `endBytes` or the next header wouldn't fit. The caller must empty it before resuming. */
function* writeUpTo(
  endBytes: number,
  message: EntryMessage,
  target: FieldWriter,
): Generator<undefined, void> {
  encodeStart(message, target);
  if (message.kind === "propose") return yield* writeData(message.entry.data);
  let { index } = message.prev;
  for (const entry of message.entries) {
    index += 1;
    if (target.length + ENTRY_START_BYTES > endBytes) yield;
    encodeEntryStart(entry, index, target);
    yield* writeData(entry.data);
  }

  function* writeData(data: Uint8Array): Generator<undefined, void> {
    for (let at = 0; at < data.byteLength; ) {
      if (target.length >= endBytes) yield;
      const piece = data.subarray(at, at + endBytes - target.length);
      target.bytes(piece);
      at += piece.byteLength;
    }
  }
}
