import type { Stream } from "./stream.ts";

/**
 * The open streams of a connection. Their ids only grow, so an array stays sorted by itself. A Map would cost more: V8 keeps
 * the outgrown tables of an old Map until a full collection, and with them the finished streams.
 */
export class OpenStreams {
  /** At most half of them are closed. */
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

  /** The id must be above all earlier ones. */
  add(stream: Stream): void {
    this.#streams.push(stream);
    this.#size += 1;
  }

  get(id: number): Stream | undefined {
    let low = 0;
    let high = this.#streams.length - 1;
    // The search begins at the newest stream, because most frames are for that one.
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
    // slice() gives back the room that filter() has reserved.
    if (this.#streams.length > 2 * this.#size) this.#streams = this.values().slice();
  }

  /** Returns a copy. */
  values(): Stream[] {
    return this.#streams.filter((stream) => !stream.isClosed);
  }
}
