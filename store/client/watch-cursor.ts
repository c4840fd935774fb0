import { Event_EventType, type Event as EventMessage } from "../proto/gen/kv.ts";
import type { WatchResponse } from "../proto/gen/rpc.ts";
import { headerOf, keyValueOf } from "./decode-results.ts";
import type { Header, WatchEvent, WatchItem } from "./types.ts";

/**
 * Tracks the next revision of a watch across reconnects, and turns the responses of successive streams into items with
 * whole revisions, in order and exactly once. Does no I/O.
 */
export class WatchCursor {
  /** 0 until the store has reported its current revision. */
  #nextRevision: number;
  /** The highest revision in any header. A store below it is lagging, or has a different history. */
  #seenRevision = 0;
  #clusterId: bigint | undefined;
  /** The buffered events of an incomplete (fragmented) revision. */
  #held: WatchEvent[] = [];

  constructor(startRevision: number | undefined) {
    this.#nextRevision = startRevision ?? 0;
  }

  get nextRevision(): number {
    return this.#nextRevision;
  }

  get seenRevision(): number {
    return this.#seenRevision;
  }

  /** Drops the partial revision of a broken stream. The next stream delivers it in full. */
  restart(): void {
    this.#held = [];
  }

  /**
   * Handles the response to a create request. "behind" means that the member is lagging or was restored from a backup,
   * and "replaced" that a different cluster responded.
   */
  created(header: Header): "created" | "resumed" | "behind" | "replaced" {
    const first = this.#clusterId === undefined;
    if (!first && this.#clusterId !== header.clusterId) return "replaced";
    this.#clusterId = header.clusterId;
    if (this.#nextRevision === 0) this.#nextRevision = header.revision + 1;
    if (header.revision < this.#seenRevision) return "behind";
    this.#seenRevision = header.revision;
    return first ? "created" : "resumed";
  }

  /** Handles an event or progress response. Undefined if no revision is complete yet. */
  accept(response: WatchResponse): WatchItem | undefined {
    const header = headerOf(response);
    this.#seenRevision = Math.max(this.#seenRevision, header.revision);
    if (response.events.length === 0 && !response.fragment) return this.#progress(header);
    for (const event of response.events) {
      if ((event.kv?.modRevision ?? 0) >= this.#nextRevision) this.#held.push(watchEvent(event));
    }
    const events = response.fragment ? this.#takeWholeRevisions() : this.#take(this.#held.length);
    const last = events.at(-1);
    if (last === undefined) return undefined;
    this.#nextRevision = last.kv.modRevision + 1;
    return {
      kind: "events",
      revision: last.kv.modRevision,
      events,
      header,
      ...(response.complete && { isComplete: true }),
    };
  }

  #progress(header: Header): WatchItem | undefined {
    // In the middle of a revision, the header is ahead of what was delivered.
    if (this.#held.length > 0) return undefined;
    this.#nextRevision = Math.max(this.#nextRevision, header.revision + 1);
    return { kind: "progress", revision: header.revision, header };
  }

  /** Takes all but the last revision, which may continue in the next fragment. */
  #takeWholeRevisions(): WatchEvent[] {
    const last = this.#held.at(-1)?.kv.modRevision;
    return this.#take(this.#held.findIndex((event) => event.kv.modRevision === last));
  }

  #take(count: number): WatchEvent[] {
    return this.#held.splice(0, Math.max(0, count));
  }
}

const NO_KV = {
  key: Buffer.alloc(0),
  value: Buffer.alloc(0),
  createRevision: 0,
  modRevision: 0,
  version: 0,
  lease: 0n,
};

function watchEvent(message: EventMessage): WatchEvent {
  return {
    type: message.type === Event_EventType.DELETE ? "delete" : "put",
    kv: keyValueOf(message.kv ?? NO_KV),
    prevKv: message.prevKv === undefined ? undefined : keyValueOf(message.prevKv),
  };
}

/** The watchers on one stream. The store confirms their creation in order, and assigns each a watch id. */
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

  /** The cursor that a response belongs to. Stream-wide responses go to the first. */
  cursorOf({ created, canceled, watchId }: WatchResponse): WatchCursor {
    if (created && !canceled)
      this.#byId.set(watchId, this.#byId.size === 0 ? this.#first : new WatchCursor(undefined));
    return this.#byId.get(watchId) ?? this.#first;
  }
}
