import type { StoreClient } from "../../store/client/client.ts";
import type { KeyValue } from "../../store/client/types.ts";
import { byKey, type FleetKeys, type FleetStore, readFolder } from "./fleet-keys.ts";

/** The keys of a fleet, kept current by one watch. The store sends only what changes. */
export class LiveKeys implements AsyncDisposable {
  readonly #store: FleetStore & { readonly client: Pick<StoreClient, "watch"> };
  readonly #closing = new AbortController();
  #keys = new Map<string, KeyValue>();
  #revision = 0;
  #following: Promise<void> | undefined;
  #failure: { readonly error: unknown } | undefined;

  private constructor(store: FleetStore & { readonly client: Pick<StoreClient, "watch"> }) {
    this.#store = { ...store, signal: AbortSignal.any([store.signal, this.#closing.signal]) };
  }

  /** Resolves when the keys are read. Throws what the client throws. */
  static async open(store: FleetStore & { readonly client: Pick<StoreClient, "watch"> }): Promise<LiveKeys> {
    const live = new LiveKeys(store);
    await live.#read();
    live.#following = live.#follow().catch((error) => {
      live.#failure = { error };
    });
    return live;
  }

  /** The map changes with the next event: use it before you wait. Throws why the watch has ended, if it has. */
  get current(): FleetKeys {
    if (this.#failure !== undefined) throw this.#failure.error;
    return { prefix: this.#store.prefix, revision: this.#revision, keys: this.#keys };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closing.abort(new Error("the keys are no longer followed"));
    await this.#following;
  }

  async #read(): Promise<void> {
    const { revision, kvs } = await readFolder(this.#store, `${this.#store.prefix}/`);
    this.#keys = byKey(kvs);
    this.#revision = revision;
  }

  /** A watch ends by itself only where its history is gone. */
  async #follow(): Promise<never> {
    const { client, prefix, signal } = this.#store;
    for (;;) {
      const range = { key: `${prefix}/`, prefix: true, startRevision: this.#revision + 1 };
      for await (const item of client.watch({ ...range, signal })) {
        if (item.kind !== "events") continue;
        for (const { type, kv } of item.events) {
          if (type === "put") this.#keys.set(kv.key.toString("utf8"), kv);
          else this.#keys.delete(kv.key.toString("utf8"));
        }
        this.#revision = item.revision;
      }
      await this.#read();
    }
  }
}
