const SLAB_BYTES = 32 * 1024;

/** Cuts small buffers out of larger ones. One that is kept holds its neighbours, so a slab is for things that live equally long. */
export class Slab {
  #bytes = Buffer.alloc(0);
  #at = 0;

  /** The bytes are the caller's, who has to write all of them. */
  take(length: number): Buffer {
    if (length > SLAB_BYTES / 4) return Buffer.allocUnsafeSlow(length);
    if (this.#at + length > this.#bytes.length) {
      this.#bytes = Buffer.allocUnsafeSlow(SLAB_BYTES);
      this.#at = 0;
    }
    this.#at += length;
    return this.#bytes.subarray(this.#at - length, this.#at);
  }
}
