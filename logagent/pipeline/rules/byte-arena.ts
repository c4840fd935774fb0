/** A larger buffer is not kept for reuse. */
const KEPT_BYTES_MAX = 512 * 1024;
const kept = new WeakMap<object, Buffer>();

/** A growable, append-only byte buffer. */
export class ByteArena {
  readonly #owner: object;
  #buffer: Buffer;
  #length = 0;

  /** Reuses the buffer of the previous arena with the same `owner`, which invalidates that arena. */
  constructor(capacity: number, owner: object) {
    this.#owner = owner;
    this.#buffer = kept.get(owner) ?? this.#allocate(capacity);
  }

  get length(): number {
    return this.#length;
  }

  /** A view that is valid until the next write. */
  get bytes(): Buffer {
    return this.#buffer.subarray(0, this.#length);
  }

  write(bytes: Uint8Array): void {
    this.#reserve(bytes.length);
    this.#buffer.set(bytes, this.#length);
    this.#length += bytes.length;
  }

  /** In UTF-8. */
  writeText(text: string): void {
    // A UTF-16 code unit takes at most three bytes in UTF-8.
    this.#reserve(text.length * 3);
    this.#length += this.#buffer.write(text, this.#length);
  }

  #reserve(bytes: number): void {
    const needed = this.#length + bytes;
    if (needed <= this.#buffer.length) return;
    const grown = this.#allocate(Math.max(needed, this.#buffer.length * 2));
    this.#buffer.copy(grown, 0, 0, this.#length);
    this.#buffer = grown;
  }

  #allocate(bytes: number): Buffer {
    const buffer = Buffer.allocUnsafeSlow(bytes);
    if (bytes <= KEPT_BYTES_MAX) kept.set(this.#owner, buffer);
    return buffer;
  }
}
