import { invariant } from "../../../base/invariant.ts";
import { returnSlot, takeSlot } from "../../pipeline/encode/slots.ts";

const SMALLEST_BYTES = 1024;
const STEP_BYTES = 1024 * 1024;
/** Limit of the pool. Reusing buffers spares the kernel from zeroing fresh pages for every batch. */
const SPARE_BYTES_MAX = 16 * 1024 * 1024;

/** A pool of batch buffers. Sizes are powers of two up to 1 MiB, and whole MiB above that. */
export class RecordBuffers {
  readonly #spares = new Map<number, Buffer[]>();
  readonly #usesSlots: boolean;
  #spareBytes = 0;
  #spareBytesMax = SPARE_BYTES_MAX;

  constructor({ usesSlots = true }: { readonly usesSlots?: boolean } = {}) {
    this.#usesSlots = usesSlots;
  }

  /** Returns an uninitialized buffer of at least `bytes`. It may be a WebAssembly slot, so it must be released. */
  acquire(bytes: number): Buffer {
    const capacity = capacityFor(bytes);
    const slot = this.#usesSlots ? takeSlot("batch", capacity) : undefined;
    if (slot !== undefined) return slot;
    const spare = this.#spares.get(capacity)?.pop();
    if (spare === undefined) return Buffer.allocUnsafeSlow(capacity);
    this.#spareBytes -= capacity;
    return spare;
  }

  /** Sets the pool's limit and empties the pool. */
  limitSpares(bytes: number): void {
    this.#spareBytesMax = Math.min(bytes, SPARE_BYTES_MAX);
    this.#spares.clear();
    this.#spareBytes = 0;
  }

  /** The buffer must no longer be in use. */
  release(buffer: Buffer): void {
    const capacity = buffer.length;
    invariant(capacity === capacityFor(capacity), `a buffer of ${capacity} bytes was acquired here`);
    if (returnSlot(buffer)) return;
    if (capacity > STEP_BYTES || this.#spareBytes + capacity > this.#spareBytesMax) return;
    const spares = this.#spares.get(capacity) ?? [];
    spares.push(buffer);
    this.#spares.set(capacity, spares);
    this.#spareBytes += capacity;
  }
}

function capacityFor(bytes: number): number {
  if (bytes > STEP_BYTES) return Math.ceil(bytes / STEP_BYTES) * STEP_BYTES;
  if (bytes <= SMALLEST_BYTES) return SMALLEST_BYTES;
  return 2 ** Math.ceil(Math.log2(bytes));
}
