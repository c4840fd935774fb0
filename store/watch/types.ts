import type { Change } from "../mvcc/types.ts";

/**
 * What to watch. A watcher receives every matching event exactly once, in order, and in whole revisions. The hub never
 * blocks on a watcher: if its subscriber is full, it is parked and catches up from history after `resume()`.
 */
export interface WatchSpec {
  readonly key: Uint8Array;
  /** As in etcd: empty means one key, "\0" means all keys from `key`, and otherwise it is exclusive. */
  readonly rangeEnd: Uint8Array;
  /** 0 means the next revision. If it is compacted, the watcher receives "compacted" and is cancelled. */
  readonly startRevision: number;
  readonly prevKv: boolean;
  readonly noPut: boolean;
  readonly noDelete: boolean;
}

/** The matching events of one revision, marshalled once and shared by watchers with the same target and options. */
export interface EventBatch {
  readonly revision: number;
  /** Marshalled `mvccpb.Event`s, shared and read-only. */
  readonly events: readonly Uint8Array[];
}

export type WatchOutput =
  | {
      readonly kind: "events";
      readonly batches: readonly EventBatch[];
      /** Set during catch-up: the batches have all of the watcher's events up to this revision. */
      readonly through?: number;
      /** Set for live events: all changes of the revision just applied, whether they match or not. */
      readonly changes?: readonly Change[];
    }
  /** All events up to `revision` have been delivered. */
  | { readonly kind: "progress"; readonly revision: number }
  | { readonly kind: "compacted"; readonly compactRevision: number };

/** Receives a watcher's output. */
export interface WatchSubscriber {
  /** Accepts the whole output, or returns false if the buffer is full. Never throws. */
  offer(output: WatchOutput): boolean;
}

export interface Watcher {
  /** Call this when the subscriber has buffer space again. */
  resume(): void;
  /** Whether all events up to the store's revision were delivered, so that a progress notification is valid. */
  readonly synced: boolean;
  /** Given the changes being delivered: whether this watcher has all earlier events and matches none of these. */
  isUnaffectedBy(changes: readonly Change[]): boolean;
  /** Offers "progress" at the store's revision. Returns false if the watcher isn't synced or its subscriber is full. */
  notifyProgress(): boolean;
  /** Idempotent. Nothing is offered afterwards. */
  cancel(): void;
}

export interface WatchHub {
  watch(spec: WatchSpec, subscriber: WatchSubscriber): Watcher;
  /** Does a bounded amount of catch-up work for unsynced watchers. Returns whether more remains. */
  catchUpStep(): boolean;
  /** Sets the listener for when a snapshot install leaves watchers unsynced. It should schedule `catchUpStep`. */
  onUnsynced(listener: () => void): void;
  readonly counts: { readonly synced: number; readonly unsynced: number; readonly slow: number };
}

/** The part of the MVCC store that the hub uses. */
export interface History {
  readonly revision: number;
  /** -1 if nothing is compacted. */
  readonly compactRevision: number;
  /** Returns a key's marshalled KeyValue at `revision`, or undefined if it didn't exist or is compacted. */
  recordAt(key: string, revision: number): Uint8Array | undefined;
  /**
   * Reads a page of changes starting at revision `from`, which must not be compacted and is pinned meanwhile. Returns
   * whole revisions only, and at least one if there is any.
   */
  history(
    from: number,
    limits: { readonly changesMax: number; readonly bytesMax: number },
  ): Generator<undefined, { readonly changes: readonly Change[]; readonly through: number }>;
}
