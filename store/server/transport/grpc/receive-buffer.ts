import { NO_BYTES, type Span } from "../../../http2/protocol.ts";
import { PREFIX_BYTES } from "./wire.ts";

/**
 * Buffers a call's unread request bytes. A message that arrives in one frame and is consumed immediately isn't copied.
 * The buffer grows with the bytes received, not with the length that the prefix claims.
 */
export class ReceiveBuffer {
  readonly #total: { unreadBytes: number };
  #bytes = NO_BYTES;
  #start = 0;
  #end = 0;
  #isBorrowed = false;

  /** `total` is shared by all buffers of a connection. */
  constructor(total: { unreadBytes: number }) {
    this.#total = total;
  }

  get length(): number {
    return this.#end - this.#start;
  }

  /** Length of the first message, or 0 until its prefix has arrived. */
  get messageBytes(): number {
    return this.length < PREFIX_BYTES ? 0 : this.#bytes.readUInt32BE(this.#start + 1);
  }

  get hasMessage(): boolean {
    return this.length >= PREFIX_BYTES + this.messageBytes;
  }

  get isCompressed(): boolean {
    return this.#bytes[this.#start] === 1;
  }

  /** Borrows the bytes without copying if the buffer is empty. Call `keep()` before the next `add()`. */
  add({ bytes, start, end }: Span): void {
    if (start === end) return;
    this.#total.unreadBytes += end - start;
    if (this.length === 0) {
      this.#bytes = bytes;
      this.#start = start;
      this.#end = end;
      this.#isBorrowed = true;
      return;
    }
    if (this.#end + end - start > this.#bytes.length) {
      const needed = this.length + end - start;
      const whole = PREFIX_BYTES + this.messageBytes;
      this.#move(whole >= needed ? Math.min(whole, 2 * needed) : 2 * needed);
    }
    this.#end += bytes.copy(this.#bytes, this.#end, start, end);
  }

  /** Copies any borrowed bytes, so that they don't pin a whole socket chunk in memory. */
  keep(): void {
    if (this.#isBorrowed) this.#move(this.length);
  }

  /** Removes and returns the first message, which must be complete. The bytes are never overwritten. */
  take(): Buffer {
    const start = this.#start + PREFIX_BYTES;
    const message = this.#bytes.subarray(start, start + this.messageBytes);
    this.#start = start + message.length;
    this.#total.unreadBytes -= PREFIX_BYTES + message.length;
    if (this.length === 0) this.clear();
    return message;
  }

  clear(): void {
    this.#total.unreadBytes -= this.length;
    this.#bytes = NO_BYTES;
    this.#start = 0;
    this.#end = 0;
    this.#isBorrowed = false;
  }

  #move(capacity: number): void {
    const bytes = Buffer.allocUnsafe(capacity);
    this.#end = this.#bytes.copy(bytes, 0, this.#start, this.#end);
    this.#start = 0;
    this.#bytes = bytes;
    this.#isBorrowed = false;
  }
}
