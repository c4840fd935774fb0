import { invariant } from "../../base/invariant.ts";
import { FieldReader, FieldWriter } from "./fields.ts";
import { FRAME_HEADER_BYTES, FRAME_TYPE, FRAME_TYPE_BYTES, writeFrame } from "./frame.ts";
import {
  ENTRY_HEADER_BYTES,
  type EntryMessage,
  encodedBytes,
  encodeEntryHeader,
  encodeHeader,
} from "./message-codec.ts";
import { PeerError } from "./peer-error.ts";

/** A part's header: the message's total length and the part's offset. */
export const PART_HEADER_BYTES = 16;
const PART_OVERHEAD_BYTES = FRAME_HEADER_BYTES + FRAME_TYPE_BYTES + PART_HEADER_BYTES;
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
    const frameBytes = PART_OVERHEAD_BYTES + partBytes;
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
    this.#at += frame.length - PART_OVERHEAD_BYTES;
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
  encodeHeader(message, target);
  if (message.kind === "propose") return yield* writeData(message.entry.data);
  let { index } = message.prev;
  for (const entry of message.entries) {
    index += 1;
    if (target.length + ENTRY_HEADER_BYTES > endBytes) yield;
    encodeEntryHeader(entry, index, target);
    yield* writeData(entry.data);
  }

  function* writeData(data: Uint8Array): Generator<undefined, void> {
    for (let at = 0; at < data.byteLength;) {
      if (target.length >= endBytes) yield;
      const piece = data.subarray(at, at + endBytes - target.length);
      target.bytes(piece);
      at += piece.byteLength;
    }
  }
}

/**
 * Reassembles a message from its parts. A connection carries one split message at a time. The buffer is allocated at
 * the first part and handed over at the last.
 *
 * Decoded entries are views of that buffer, so any one of them retains all of it. An append exceeds the Raft core's
 * batch limit (`appendBytes`, 1 MiB) only if it has a single entry, so a small entry never retains more than that.
 */
export class MessageAssembler {
  readonly #messageBytesMax: number;
  #message: Buffer | undefined;
  #at = 0;

  constructor({ messageBytesMax }: { readonly messageBytesMax: number }) {
    this.#messageBytesMax = messageBytesMax;
  }

  /** The bytes allocated for the incomplete message. */
  get heldBytes(): number {
    return this.#message?.length ?? 0;
  }

  /**
   * Adds the body of a part frame. After the last part, returns the message in a buffer that the caller owns. Throws
   * PeerError EPEERFRAME if the part is out of sequence, from which the stream cannot recover.
   */
  add(body: Buffer): Buffer | undefined {
    if (body.length <= PART_HEADER_BYTES) {
      throw invalidPart(`expected more than ${PART_HEADER_BYTES} bytes, not ${body.length}`);
    }
    const source = new FieldReader(body, "a part of a message");
    const total = source.safeUint64();
    const offset = source.safeUint64();
    const message = this.#messageOf(total, offset);
    if (source.remaining > total - offset) {
      throw invalidPart(
        `expected at most ${total - offset} bytes at byte ${offset}, not ${source.remaining}`,
      );
    }
    message.set(source.bytes(source.remaining), offset);
    this.#at += body.length - PART_HEADER_BYTES;
    if (this.#at < total) return undefined;
    this.#message = undefined;
    this.#at = 0;
    return message;
  }

  #messageOf(total: number, offset: number): Buffer {
    if (offset !== this.#at) throw invalidPart(`expected offset ${this.#at}, not ${offset}`);
    if (this.#message !== undefined) {
      if (total === this.#message.length) return this.#message;
      throw invalidPart(`expected a total size of ${this.#message.length} bytes, not ${total}`);
    }
    if (total > this.#messageBytesMax) {
      throw invalidPart(`expected a message of at most ${this.#messageBytesMax} bytes, not ${total}`);
    }
    this.#message = Buffer.allocUnsafeSlow(total);
    return this.#message;
  }
}

function invalidPart(reason: string): PeerError {
  return new PeerError("EPEERFRAME", `Invalid message part: ${reason}`);
}
