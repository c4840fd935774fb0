import { FieldReader } from "./field-reader.ts";
import { PART_HEADER_BYTES } from "./message-parts.ts";
import { PeerError } from "./peer-error.ts";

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
      throw misfit(`expected more than ${PART_HEADER_BYTES} bytes, not ${body.length}`);
    }
    const source = new FieldReader(body, "a part of a message");
    const total = source.safeUint64();
    const offset = source.safeUint64();
    const message = this.#messageOf(total, offset);
    if (source.remaining > total - offset) {
      throw misfit(`expected at most ${total - offset} bytes at byte ${offset}, not ${source.remaining}`);
    }
    message.set(source.bytes(source.remaining), offset);
    this.#at += body.length - PART_HEADER_BYTES;
    if (this.#at < total) return undefined;
    this.#message = undefined;
    this.#at = 0;
    return message;
  }

  #messageOf(total: number, offset: number): Buffer {
    if (offset !== this.#at) throw misfit(`expected the bytes at ${this.#at}, not at ${offset}`);
    if (this.#message !== undefined) {
      if (total === this.#message.length) return this.#message;
      throw misfit(`expected it to belong to ${this.#message.length} bytes, not ${total}`);
    }
    if (total > this.#messageBytesMax) {
      throw misfit(`expected a message of at most ${this.#messageBytesMax} bytes, not ${total}`);
    }
    this.#message = Buffer.allocUnsafeSlow(total);
    return this.#message;
  }
}

function misfit(reason: string): PeerError {
  return new PeerError("EPEERFRAME", `Cannot use part of a message: ${reason}`);
}
