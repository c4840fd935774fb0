import { invariant } from "../../base/invariant.ts";
import { isInRange, type KeyRange, keyRange } from "../mvcc/key-range.ts";
import type { Change } from "../mvcc/types.ts";
import { EncodedChange, type EventOptions, TargetEvents } from "./event-encoding.ts";
import type {
  EventBatch,
  History,
  Watcher,
  WatchHub,
  WatchOutput,
  WatchSpec,
  WatchSubscriber,
} from "./types.ts";
import { type Target, WatcherGroup } from "./watcher-group.ts";

/** The history read per catch-up step: a few milliseconds. A larger revision is still read whole. */
const STEP_LIMITS = { changesMax: 500, bytesMax: 1024 * 1024 };
/** Watchers served per catch-up step, whose cost is at most this times the number of changes read. */
const STEP_WATCHERS_MAX = 250;
/** Watchers notified or moved between yields: a few milliseconds. */
const WATCHERS_PER_STEP = 500;
/** Changes matched between yields: a few milliseconds. */
const CHANGES_PER_STEP = 500;
/** A shared generator that does nothing, to avoid an allocation. */
export const NO_STEPS = (function* (): Generator<undefined, void> {
  yield* [];
})();

/**
 * Keeps each watcher in exactly one of three groups (etcd mvcc/watchable_store.go):
 *
 * - synced: receives each revision as it is applied.
 * - unsynced: catches up from history, one step at a time.
 * - slow (etcd's victims): waits until its subscriber has buffer space, then catches up.
 */
export class MvccWatchHub implements WatchHub {
  readonly #history: History;
  readonly #synced = new WatcherGroup<HubWatcher>();
  /** A round-robin queue. */
  readonly #unsynced = new Set<HubWatcher>();
  readonly #slow = new Set<HubWatcher>();
  /** The last revision passed to notify(). A gap would silently lose events for all synced watchers. */
  #notifiedRevision: number;
  /** Whether that revision is still being delivered. */
  #isNotifying = false;
  #catchingUp: Generator<undefined, void> | undefined;
  /** Set during a snapshot install, when no watcher is synced or catches up. */
  #isSuspended = false;
  #onUnsynced: () => void = () => undefined;
  readonly #host: WatcherHost = {
    revision: () => this.#history.revision,
    isSynced: (watcher) => !this.#isNotifying && this.#synced.has(watcher),
    isInSyncedGroup: (watcher) => this.#synced.has(watcher),
    resume: (watcher) => {
      if (this.#slow.delete(watcher)) this.#assignGroup(watcher);
    },
    end: (watcher) => this.#end(watcher),
  };

  constructor(history: History) {
    this.#history = history;
    this.#notifiedRevision = history.revision;
  }

  get counts(): WatchHub["counts"] {
    return { synced: this.#synced.size, unsynced: this.#unsynced.size, slow: this.#slow.size };
  }

  watch(spec: WatchSpec, subscriber: WatchSubscriber): Watcher {
    const watcher = new HubWatcher(spec, subscriber, this.#host);
    this.#assignGroup(watcher);
    return watcher;
  }

  /**
   * Delivers all changes of the revision just applied to the synced watchers. Run the generator to completion before
   * applying another revision. A watcher that becomes synced meanwhile already has a later `nextRevision`.
   */
  notify(changes: readonly Change[]): Generator<undefined, void> {
    const revision = changes[0]?.revision;
    if (revision === undefined) return NO_STEPS;
    const isNext = revision === this.#notifiedRevision + 1 && revision === this.#history.revision;
    if (!isNext) invariant(false, `revision ${revision} follows ${this.#notifiedRevision} and is the newest`);
    this.#notifiedRevision = revision;
    return this.#synced.size === 0 ? NO_STEPS : this.#notifySynced(revision, changes);
  }

  *#notifySynced(revision: number, changes: readonly Change[]): Generator<undefined, void> {
    this.#isNotifying = true;
    for (const [target, events] of yield* this.#match(this.#synced, changes)) {
      const outputs = new Map<EventBatch, WatchOutput>();
      for (const [i, watcher] of [...target.watchers].entries()) {
        if (i > 0 && i % WATCHERS_PER_STEP === 0) yield;
        if (!this.#synced.has(watcher) || watcher.nextRevision > revision) continue;
        const batch = yield* events.batch(revision, watcher.eventOptions);
        if (batch === undefined) continue;
        const output: WatchOutput = outputs.get(batch) ?? { kind: "events", batches: [batch], changes };
        outputs.set(batch, output);
        if (!watcher.subscriber.offer(output)) this.#markSlow(watcher, revision);
      }
    }
    this.#isNotifying = false;
  }

  onUnsynced(listener: () => void): void {
    this.#onUnsynced = listener;
  }

  /** Call before replacing the history. Stops reading it, and returns the steps that move synced watchers to unsynced. */
  suspend(): Generator<undefined, void> {
    this.#isSuspended = true;
    this.#catchingUp?.return();
    this.#catchingUp = undefined;
    return this.#unsyncAll();
  }

  /** Call after replacing the history with a newer one. Watchers catch up from their current position. */
  resume(): void {
    const { revision } = this.#history;
    invariant(
      revision >= this.#notifiedRevision,
      `the new history (revision ${revision}) includes the last notified revision, ${this.#notifiedRevision}`,
    );
    this.#notifiedRevision = revision;
    this.#isSuspended = false;
    if (this.#unsynced.size > 0) this.#onUnsynced();
  }

  catchUpStep(): boolean {
    const [first] = this.#unsynced;
    if (this.#isSuspended) return false;
    if (this.#catchingUp !== undefined) this.#continueCatchUp(this.#catchingUp);
    else if (first === undefined) return false;
    else if (first.nextRevision > this.#history.revision) {
      this.#unsynced.delete(first);
      this.#synced.add(first);
    } else if (first.nextRevision < this.#history.compactRevision) this.#cancelCompacted(first);
    else this.#continueCatchUp(this.#readHistory(first.nextRevision));
    return this.#catchingUp !== undefined || this.#unsynced.size > 0;
  }

  #continueCatchUp(steps: Generator<undefined, void>): void {
    this.#catchingUp = steps.next().done === true ? undefined : steps;
  }

  *#unsyncAll(): Generator<undefined, void> {
    let moved = 0;
    for (const watcher of [...this.#synced]) {
      // Cancelled during a yield.
      if (watcher.isCancelled) continue;
      this.#synced.delete(watcher);
      // nextRevision isn't updated while a watcher is synced.
      watcher.nextRevision = Math.max(watcher.nextRevision, this.#notifiedRevision + 1);
      this.#unsynced.add(watcher);
      moved += 1;
      if (moved % WATCHERS_PER_STEP === 0) yield;
    }
  }

  /** Adds the watcher to synced or unsynced. catchUpStep() detects a compacted start revision. */
  #assignGroup(watcher: HubWatcher): void {
    const isSynced = watcher.nextRevision > this.#history.revision && !this.#isSuspended;
    if (isSynced) this.#synced.add(watcher);
    else this.#unsynced.add(watcher);
  }

  #end(watcher: HubWatcher): void {
    watcher.isCancelled = true;
    this.#synced.delete(watcher);
    this.#unsynced.delete(watcher);
    this.#slow.delete(watcher);
  }

  /** Parks a watcher whose subscriber is full. It will resume at `nextRevision`. */
  #markSlow(watcher: HubWatcher, nextRevision: number): void {
    if (watcher.isCancelled) return;
    watcher.nextRevision = nextRevision;
    this.#synced.delete(watcher);
    this.#unsynced.delete(watcher);
    this.#slow.add(watcher);
  }

  #cancelCompacted(watcher: HubWatcher): void {
    const { compactRevision } = this.#history;
    if (watcher.subscriber.offer({ kind: "compacted", compactRevision })) this.#end(watcher);
    else this.#markSlow(watcher, watcher.nextRevision);
  }

  /**
   * Reads a page of history, and delivers it to the unsynced watchers whose position is within it. Those that are still
   * behind go to the back of the queue.
   */
  *#readHistory(from: number): Generator<undefined, void> {
    const { changes, through } = yield* this.#history.history(from, STEP_LIMITS);
    const readers = new WatcherGroup<HubWatcher>();
    for (const watcher of this.#unsynced) {
      if (watcher.nextRevision >= from && watcher.nextRevision <= through) readers.add(watcher);
      if (readers.size === STEP_WATCHERS_MAX) break;
    }
    const batches = yield* this.#batchesFor(readers, changes);
    for (const watcher of readers) {
      if (!this.#unsynced.has(watcher)) continue;
      const own = batches.get(watcher);
      if (own !== undefined && !watcher.subscriber.offer({ kind: "events", batches: own, through })) {
        this.#markSlow(watcher, watcher.nextRevision);
      } else if (this.#unsynced.has(watcher)) {
        this.#unsynced.delete(watcher);
        watcher.nextRevision = through + 1;
        this.#assignGroup(watcher);
      }
    }
  }

  *#batchesFor(
    readers: WatcherGroup<HubWatcher>,
    changes: readonly Change[],
  ): Generator<undefined, ReadonlyMap<HubWatcher, EventBatch[]>> {
    const batches = new Map<HubWatcher, EventBatch[]>();
    for (const [revision, ofRevision] of Map.groupBy(changes, (change) => change.revision)) {
      for (const [target, events] of yield* this.#match(readers, ofRevision)) {
        for (const watcher of target.watchers) {
          if (watcher.nextRevision > revision) continue;
          const batch = yield* events.batch(revision, watcher.eventOptions);
          if (batch === undefined) continue;
          const own = batches.get(watcher);
          if (own === undefined) batches.set(watcher, [batch]);
          else own.push(batch);
        }
      }
    }
    return batches;
  }

  /** Groups the changes of one revision by the targets that they match. */
  *#match(
    watchers: WatcherGroup<HubWatcher>,
    changes: readonly Change[],
  ): Generator<undefined, ReadonlyMap<Target<HubWatcher>, TargetEvents>> {
    const matched = new Map<Target<HubWatcher>, TargetEvents>();
    for (const [i, change] of changes.entries()) {
      if (i > 0 && i % CHANGES_PER_STEP === 0) yield;
      let encoded: EncodedChange | undefined;
      watchers.visit(change.key, (target) => {
        encoded ??= new EncodedChange(change, this.#history);
        let events = matched.get(target);
        if (events === undefined) {
          events = new TargetEvents();
          matched.set(target, events);
        }
        events.add(encoded);
      });
    }
    return matched;
  }
}

/** The hub operations that a watcher calls. All watchers share one instance. */
export interface WatcherHost {
  revision(): number;
  isSynced(watcher: HubWatcher): boolean;
  /** Unlike `isSynced`, this stays true while the hub is delivering a revision. */
  isInSyncedGroup(watcher: HubWatcher): boolean;
  resume(watcher: HubWatcher): void;
  end(watcher: HubWatcher): void;
}

const DEFAULT_EVENT_OPTIONS: EventOptions = { prevKv: false, noPut: false, noDelete: false };

/** Copies what it needs from the spec, whose buffers are views of a socket's read buffer. */
class HubWatcher implements Watcher {
  readonly range: KeyRange;
  readonly eventOptions: EventOptions;
  readonly subscriber: WatchSubscriber;
  /** The first revision not yet delivered. Not updated while the watcher is synced. */
  nextRevision: number;
  isCancelled = false;
  readonly #startRevision: number;
  readonly #host: WatcherHost;

  constructor(spec: WatchSpec, subscriber: WatchSubscriber, host: WatcherHost) {
    const { prevKv, noPut, noDelete, startRevision } = spec;
    this.range = keyRange(spec.key, spec.rangeEnd);
    this.eventOptions = prevKv || noPut || noDelete ? { prevKv, noPut, noDelete } : DEFAULT_EVENT_OPTIONS;
    this.subscriber = subscriber;
    this.nextRevision = startRevision > 0 ? startRevision : host.revision() + 1;
    this.#startRevision = startRevision;
    this.#host = host;
  }

  get synced(): boolean {
    return this.#host.isSynced(this) && this.#startRevision <= this.#host.revision();
  }

  isUnaffectedBy(changes: readonly Change[]): boolean {
    return this.#host.isInSyncedGroup(this) && !changes.some(({ key }) => isInRange(key, this.range));
  }

  resume(): void {
    this.#host.resume(this);
  }

  notifyProgress(): boolean {
    return this.synced && this.subscriber.offer({ kind: "progress", revision: this.#host.revision() });
  }

  cancel(): void {
    this.#host.end(this);
  }
}
