const SLAB_BYTES = 32 * 1024;

/** Allocates small buffers from larger ones. Each pins its whole slab, so use it for data with similar lifetimes. */
export class Slab {
  #bytes = Buffer.alloc(0);
  #at = 0;

  /** Returns uninitialized memory, which the caller owns and must fill completely. */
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
