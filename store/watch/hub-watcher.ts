import { isInRange, type KeyRange, keyRange } from "../mvcc/key-range.ts";
import type { Change } from "../mvcc/types.ts";
import type { Wanted } from "./event-encoding.ts";
import type { Watcher, WatchOutlet, WatchSpec } from "./types.ts";

/** The hub operations that a watcher calls. All watchers share one instance. */
export interface WatcherHost {
  revision(): number;
  isSynced(watcher: HubWatcher): boolean;
  /** Unlike `isSynced`, this stays true while the hub is delivering a revision. */
  isInStep(watcher: HubWatcher): boolean;
  resume(watcher: HubWatcher): void;
  end(watcher: HubWatcher): void;
}

const PLAIN: Wanted = { prevKv: false, noPut: false, noDelete: false };

/** Copies what it needs from the spec, whose buffers are views of a socket's read buffer. */
export class HubWatcher implements Watcher {
  readonly range: KeyRange;
  readonly wanted: Wanted;
  readonly outlet: WatchOutlet;
  /** The first revision not yet delivered. Not updated while the watcher is synced. */
  nextRevision: number;
  isOver = false;
  readonly #startRevision: number;
  readonly #host: WatcherHost;

  constructor(spec: WatchSpec, outlet: WatchOutlet, host: WatcherHost) {
    const { prevKv, noPut, noDelete, startRevision } = spec;
    this.range = keyRange(spec.key, spec.rangeEnd);
    this.wanted = prevKv || noPut || noDelete ? { prevKv, noPut, noDelete } : PLAIN;
    this.outlet = outlet;
    this.nextRevision = startRevision > 0 ? startRevision : host.revision() + 1;
    this.#startRevision = startRevision;
    this.#host = host;
  }

  get synced(): boolean {
    return this.#host.isSynced(this) && this.#startRevision <= this.#host.revision();
  }

  awaitsNoneOf(changes: readonly Change[]): boolean {
    return this.#host.isInStep(this) && !changes.some(({ key }) => isInRange(key, this.range));
  }

  resume(): void {
    this.#host.resume(this);
  }

  tellProgress(): boolean {
    return this.synced && this.outlet.offer({ kind: "progress", revision: this.#host.revision() });
  }

  cancel(): void {
    this.#host.end(this);
  }
}
