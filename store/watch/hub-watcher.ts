import { isInRange, type KeyRange, keyRange } from "../mvcc/key-range.ts";
import type { Change } from "../mvcc/types.ts";
import type { EventOptions } from "./event-encoding.ts";
import type { Watcher, WatchSpec, WatchSubscriber } from "./types.ts";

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
export class HubWatcher implements Watcher {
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
