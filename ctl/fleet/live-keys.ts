import type { Clock } from "../../base/async/clock.ts";
import { Wakeable } from "../../base/async/wakeable.ts";
import { figuresKey, groupsFolder } from "../../conf/fleet/keys.ts";
import type { StoreClient } from "../../store/client/client.ts";
import type { KeyValue, WatchEvent } from "../../store/client/types.ts";
import { byKey, type FleetKeys, type FleetStore, readFolder } from "./fleet-keys.ts";
import { readStatusesAhead } from "./hosts.ts";

/** Told which keys have changed. Undefined: any may have, or the watch has ended. */
export type KeysListener = (keys: readonly string[] | undefined) => void;

/** Can a change that a listener is told of concern one of its keys? */
export function mayTouch(keys: readonly string[] | undefined, isOwn: (key: string) => boolean): boolean {
  return keys === undefined || keys.some(isOwn);
}

/** The keys of a fleet, kept current by one watch. The store sends only what changes. */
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

  /** Resolves when the keys are read. With `known` it reads nothing, and goes on from those. Throws what the client throws. */
  static async open(
    store: FleetStore & { readonly client: Pick<StoreClient, "watch"> },
    known?: FleetKeys,
  ): Promise<LiveKeys> {
    const live = new LiveKeys(store);
    if (known === undefined) await live.#read();
    else [live.#keys, live.#revision] = [new Map(known.keys), known.revision];
    live.#following = live.#follow().catch((error) => {
      live.#failure = { error };
      live.#tell(undefined);
    });
    return live;
  }

  /** The map changes with the next event: use it before you wait. Throws why the watch has ended, if it has. */
  get current(): FleetKeys {
    if (this.#failure !== undefined) throw this.#failure.error;
    return { prefix: this.#store.prefix, revision: this.#revision, keys: this.#keys };
  }

  /** {@link current} throws from now on. */
  get hasEnded(): boolean {
    return this.#failure !== undefined;
  }

  /** Tells the listener after each change of {@link current}, until the result is disposed of. */
  listen(listener: KeysListener): Disposable {
    this.#listeners.add(listener);
    return { [Symbol.dispose]: () => this.#listeners.delete(listener) };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closing.abort(new Error("the keys are no longer followed"));
    await this.#following;
  }

  async #read(): Promise<void> {
    const { revision, kvs } = await readFolder(this.#store, `${this.#store.prefix}/`, readStatusesAhead);
    this.#keys = byKey(kvs);
    this.#revision = revision;
  }

  /** A watch ends by itself only where its history is gone. */
  async #follow(): Promise<never> {
    const { client, prefix, signal } = this.#store;
    for (;;) {
      const range = { key: `${prefix}/`, prefix: true, startRevision: this.#revision + 1 };
      for await (const item of client.watch({ ...range, signal })) {
        if (item.kind === "events") this.#take(item.events, item.revision);
      }
      await this.#read();
      this.#tell(undefined);
    }
  }

  #take(events: readonly WatchEvent[], revision: number): void {
    const changed: string[] = [];
    for (const { type, kv } of events) {
      const key = kv.key.toString("utf8");
      if (type === "put") this.#keys.set(key, kv);
      else this.#keys.delete(key);
      changed.push(key);
    }
    this.#revision = revision;
    this.#tell(changed);
  }

  #tell(keys: readonly string[] | undefined): void {
    for (const listener of this.#listeners) listener(keys);
  }
}

/** Which hosts need another look. One status in ten thousand then costs as much as one. */
export class HostChanges implements Disposable {
  readonly #wakeable: Wakeable;
  readonly #listening: Disposable;
  #changed: Set<string> | "all" = "all";

  constructor(live: LiveKeys, clock: Pick<Clock, "sleep">) {
    const { prefix } = live.current;
    this.#wakeable = new Wakeable(clock);
    this.#listening = live.listen((changed) => {
      const keys = changed?.filter((key) => key !== figuresKey(prefix));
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

  /** The identities whose keys have changed since the last call. "all": the first time, and after a change of a group. */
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
