import type { Clock } from "../../base/async/clock.ts";
import { Wakeable } from "../../base/async/wakeable.ts";
import { groupsFolder, statsRequestKey } from "../../conf/fleet/keys.ts";
import type { StoreClient } from "../../store/client/client.ts";
import type { KeyValue, WatchEvent } from "../../store/client/types.ts";
import { byKey, type FleetKeys, type FleetStore, readFolder } from "./fleet-keys.ts";
import { readStatusesAhead } from "./hosts.ts";

/** Receives the changed keys. Undefined means that any key may have changed, or that the watch has failed. */
export type KeysListener = (keys: readonly string[] | undefined) => void;

/** Whether a notification may concern one of the listener's keys. */
export function mayTouch(keys: readonly string[] | undefined, isOwn: (key: string) => boolean): boolean {
  return keys === undefined || keys.some(isOwn);
}

/** A cache of a fleet's keys, kept up to date by one watch. */
export class LiveKeys implements AsyncDisposable {
  readonly #store: FleetStore & { readonly client: Pick<StoreClient, "watch"> };
  readonly #closing = new AbortController();
  readonly #listeners = new Set<KeysListener>();
  #keys = new Map<string, KeyValue>();
  #revision = 0;
  #following: Promise<void> | undefined;
  #failure: { readonly error: unknown } | undefined;

  private constructor(store: FleetStore & { readonly client: Pick<StoreClient, "watch"> }) {
    this.#store = { ...store, signal: AbortSignal.any([store.signal, this.#closing.signal]) };
  }

  /** Reads the keys and starts the watch. With `known` it skips the read and resumes from there. Throws client errors. */
  static async open(
    store: FleetStore & { readonly client: Pick<StoreClient, "watch"> },
    known?: FleetKeys,
  ): Promise<LiveKeys> {
    const live = new LiveKeys(store);
    if (known === undefined) await live.#read();
    else [live.#keys, live.#revision] = [new Map(known.keys), known.revision];
    live.#following = live.#follow().catch((error) => {
      live.#failure = { error };
      live.#notify(undefined);
    });
    return live;
  }

  /** The map is mutated by the next event, so don't hold it across an await. Throws if the watch has failed. */
  get current(): FleetKeys {
    if (this.#failure !== undefined) throw this.#failure.error;
    return { prefix: this.#store.prefix, revision: this.#revision, keys: this.#keys };
  }

  /** If true, {@link current} throws. */
  get hasEnded(): boolean {
    return this.#failure !== undefined;
  }

  /** Calls the listener after each change of {@link current}, until the result is disposed. */
  listen(listener: KeysListener): Disposable {
    this.#listeners.add(listener);
    return { [Symbol.dispose]: () => this.#listeners.delete(listener) };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closing.abort(new Error("the watch on the keys was closed"));
    await this.#following;
  }

  async #read(): Promise<void> {
    const { revision, kvs } = await readFolder(this.#store, `${this.#store.prefix}/`, readStatusesAhead);
    this.#keys = byKey(kvs);
    this.#revision = revision;
  }

  /** A watch ends without an error only if its revision is no longer available. Then all keys are read again. */
  async #follow(): Promise<never> {
    const { client, prefix, signal } = this.#store;
    for (;;) {
      const range = { key: `${prefix}/`, prefix: true, startRevision: this.#revision + 1 };
      for await (const item of client.watch({ ...range, signal })) {
        if (item.kind === "events") this.#applyEvents(item.events, item.revision);
      }
      await this.#read();
      this.#notify(undefined);
    }
  }

  #applyEvents(events: readonly WatchEvent[], revision: number): void {
    const changed: string[] = [];
    for (const { type, kv } of events) {
      const key = kv.key.toString("utf8");
      if (type === "put") this.#keys.set(key, kv);
      else this.#keys.delete(key);
      changed.push(key);
    }
    this.#revision = revision;
    this.#notify(changed);
  }

  #notify(keys: readonly string[] | undefined): void {
    for (const listener of this.#listeners) listener(keys);
  }
}

/** Tracks which hosts' keys have changed, so that one status update doesn't re-evaluate the whole fleet. */
export class HostChanges implements Disposable {
  readonly #wakeable: Wakeable;
  readonly #listening: Disposable;
  #changed: Set<string> | "all" = "all";

  constructor(live: LiveKeys, clock: Pick<Clock, "sleep">) {
    const { prefix } = live.current;
    this.#wakeable = new Wakeable(clock);
    this.#listening = live.listen((changed) => {
      const keys = changed?.filter((key) => key !== statsRequestKey(prefix));
      if (keys === undefined || keys.some((key) => key.startsWith(groupsFolder(prefix))))
        this.#changed = "all";
      for (const key of keys ?? []) {
        if (this.#changed !== "all")
          this.#changed.add(
            key
              .slice(prefix.length + 1)
              .split("/", 1)
              .join(),
          );
      }
      this.#wakeable.wake();
    });
  }

  /** Returns the identities changed since the last call. "all" on the first call, and after a group changes or a reload. */
  take(): ReadonlySet<string> | "all" {
    const changed = this.#changed;
    this.#changed = new Set();
    return changed;
  }

  /** Resolves at the next change, after `ms`, or when the signal is aborted. */
  pause(ms: number, signal: AbortSignal): Promise<void> {
    return this.#wakeable.pause(ms, signal);
  }

  [Symbol.dispose](): void {
    this.#listening[Symbol.dispose]();
  }
}
