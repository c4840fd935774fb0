import { ByteSemaphore } from "../../../base/async/byte-semaphore.ts";
import { returnSlot, takeSlot } from "../../pipeline/encode/slots.ts";

/** The read buffer size for a busy file. */
export const LARGE_CHUNK_BYTES = 1024 * 1024;
/** The read buffer size for a file that has little to read, or whose topic is stuck. */
export const SMALL_CHUNK_BYTES = 64 * 1024;
/** Bytes of all chunks of an agent at one time. */
export const CHUNK_POOL_BYTES = 64 * 1024 * 1024;
/** Lines found in a chunk at a time; the rest of the chunk follows in a second round. */
const LINES_PER_LARGE_CHUNK = 16 * 1024;
const LINES_PER_SMALL_CHUNK = 4 * 1024;
/**
 * Limits on the spare chunks of each size while no file waits: a share of the pool, and a count. At a flush time, an entry with
 * rules holds up to 64 small chunks.
 */
const SPARE_SHARE = 1 / 4;
const SPARE_CHUNKS_MAX = 64;

/** A buffer to read into, and room for the spans of its lines. The caller of `acquire` owns it until `release`. */
export interface Chunk {
  readonly bytes: Buffer;
  readonly starts: Uint32Array;
  readonly ends: Uint32Array;
}

/**
 * Read buffers, with one byte limit for the whole agent. Requests are served in order of arrival. Busy files take turns
 * of one chunk each, so they get a fair share of bytes.
 */
export class ChunkPool {
  readonly #bytes: ByteSemaphore;
  readonly #spares = new Map<number, Chunk[]>();

  constructor(limitBytes: number = CHUNK_POOL_BYTES) {
    this.#bytes = new ByteSemaphore(limitBytes);
  }

  /**
   * Sets a new byte limit, and frees the spare chunks. With a limit of 0, no chunk is given out.
   */
  resize(limitBytes: number): void {
    this.#spares.clear();
    this.#bytes.resize(limitBytes);
  }

  get heldBytes(): number {
    return this.#bytes.heldBytes;
  }

  /** Files that wait for a chunk. */
  get waiting(): number {
    return this.#bytes.waiting;
  }

  /** A chunk of at least `bytes`. Rejects with the signal's reason. */
  async acquire(bytes: number, options: { readonly signal: AbortSignal }): Promise<Chunk> {
    const capacity = capacityFor(bytes);
    await this.#bytes.acquire(capacity, options);
    const slot = takeSlot("chunk", capacity);
    if (slot !== undefined) return chunkOfSlot(slot);
    return this.#spares.get(capacity)?.pop() ?? chunkOf(Buffer.allocUnsafeSlow(capacity));
  }

  release(chunk: Chunk): void {
    const capacity = chunk.bytes.byteLength;
    const spares = this.#spares.get(capacity) ?? [];
    const wasSlot = returnSlot(chunk.bytes);
    if (!wasSlot && capacity <= LARGE_CHUNK_BYTES) spares.push(chunk);
    const keptMax = Math.min(SPARE_CHUNKS_MAX, Math.floor((this.#bytes.limitBytes * SPARE_SHARE) / capacity));
    if (this.#bytes.waiting === 0 || this.#bytes.limitBytes === 0) spares.splice(keptMax);
    this.#spares.set(capacity, spares);
    this.#bytes.release(capacity);
  }
}

function capacityFor(bytes: number): number {
  if (bytes <= SMALL_CHUNK_BYTES) return SMALL_CHUNK_BYTES;
  return Math.ceil(bytes / LARGE_CHUNK_BYTES) * LARGE_CHUNK_BYTES;
}

/** A slot keeps its arrays from one use to the next. */
const slotChunks = new Map<Buffer, Chunk>();

function chunkOfSlot(slot: Buffer): Chunk {
  const chunk = slotChunks.get(slot) ?? chunkOf(slot);
  slotChunks.set(slot, chunk);
  return chunk;
}

function chunkOf(bytes: Buffer): Chunk {
  const lines = bytes.byteLength <= SMALL_CHUNK_BYTES ? LINES_PER_SMALL_CHUNK : LINES_PER_LARGE_CHUNK;
  return { bytes, starts: new Uint32Array(lines), ends: new Uint32Array(lines) };
}
