import type { WatchResponse } from "../proto/gen/rpc.ts";
import { WatchCursor } from "./watch-cursor.ts";

/** The ranges that are watched on one stream. The store answers their creation in order, and names each by an id from then on. */
export class StreamRanges {
  readonly #first: WatchCursor;
  readonly #count: number;
  readonly #byId = new Map<WatchResponse["watchId"], WatchCursor>();

  constructor(first: WatchCursor, others: number) {
    this.#first = first;
    this.#count = 1 + others;
  }

  get areAllCreated(): boolean {
    return this.#byId.size >= this.#count;
  }

  /** Of the range that a response is about. One that is about the whole stream goes to the first. */
  cursorOf({ created, canceled, watchId }: WatchResponse): WatchCursor {
    if (created && !canceled)
      this.#byId.set(watchId, this.#byId.size === 0 ? this.#first : new WatchCursor(undefined));
    return this.#byId.get(watchId) ?? this.#first;
  }
}
