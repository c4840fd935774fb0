import type { Stream } from "./stream.ts";

/**
 * A connection's open streams, in an array that stays sorted because IDs only increase. A long-lived Map would cost
 * more: V8 keeps its outgrown tables, and the finished streams in them, until a full GC.
 */
export class OpenStreams {
  /** Closed streams are removed lazily, and make up at most half. */
  #streams: Stream[] = [];
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get unsentBytes(): number {
    let bytes = 0;
    for (const stream of this.#streams) if (!stream.isClosed) bytes += stream.unsentBytes;
    return bytes;
  }

  /** The ID must be higher than all earlier ones. */
  add(stream: Stream): void {
    this.#streams.push(stream);
    this.#size += 1;
  }

  get(id: number): Stream | undefined {
    let low = 0;
    let high = this.#streams.length - 1;
    // Binary search that probes the newest stream first, because most frames are for it.
    for (let at = high; low <= high; at = (low + high) >> 1) {
      const stream = this.#streams[at]!;
      if (stream.id === id) return stream.isClosed ? undefined : stream;
      if (stream.id < id) low = at + 1;
      else high = at - 1;
    }
    return undefined;
  }

  /** Idempotent. */
  close(stream: Stream): void {
    if (stream.isClosed) return;
    stream.isClosed = true;
    this.#size -= 1;
    // slice() releases the spare capacity that filter() allocated.
    if (this.#streams.length > 2 * this.#size) this.#streams = this.values().slice();
  }

  /** Returns a copy. */
  values(): Stream[] {
    return this.#streams.filter((stream) => !stream.isClosed);
  }
}
