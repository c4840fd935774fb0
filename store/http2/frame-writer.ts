import { FRAME_HEADER_BYTES, NO_BYTES } from "./protocol.ts";

const SLAB_BYTES = 64 * 1024;

export interface FrameHeader {
  readonly type: number;
  readonly flags: number;
  readonly streamId: number;
}

/**
 * Serializes the frames of one socket write. All connections share one writer, so none needs its own buffer. Slab
 * memory is never reused, because a socket may retain it.
 */
export class FrameWriter {
  #slab = NO_BYTES;
  #start = 0;
  #end = 0;

  /** Bytes written since the last `take()`. */
  get length(): number {
    return this.#end - this.#start;
  }

  /** Starts a frame. The caller must `append()` exactly `length` bytes. */
  begin({ type, flags, streamId }: FrameHeader, length: number): void {
    if (this.#end + FRAME_HEADER_BYTES + length > this.#slab.length) this.#grow(FRAME_HEADER_BYTES + length);
    const slab = this.#slab;
    const at = this.#end;
    slab[at] = length >> 16;
    slab[at + 1] = length >> 8;
    slab[at + 2] = length;
    slab[at + 3] = type;
    slab[at + 4] = flags;
    slab[at + 5] = streamId >> 24;
    slab[at + 6] = streamId >> 16;
    slab[at + 7] = streamId >> 8;
    slab[at + 8] = streamId;
    this.#end += FRAME_HEADER_BYTES;
  }

  append(bytes: Uint8Array): void {
    this.#slab.set(bytes, this.#end);
    this.#end += bytes.length;
  }

  /** The caller owns the result. */
  take(): Buffer {
    const bytes = this.#slab.subarray(this.#start, this.#end);
    this.#start = this.#end;
    return bytes;
  }

  #grow(bytes: number): void {
    const slab = Buffer.allocUnsafeSlow(Math.max(SLAB_BYTES, 3 * (this.length + bytes)));
    this.#end = this.#slab.copy(slab, 0, this.#start, this.#end);
    this.#start = 0;
    this.#slab = slab;
  }
}
