import type { Clock } from "../../base/clock.ts";
import type { Random } from "../../base/random.ts";
import { Wakeable } from "../../base/wakeable.ts";
import type { MemberDeps } from "../../logagent/identity/member-deps.ts";
import { ClientError } from "../../store/client/client-error.ts";
import type { CallOptions } from "../../store/client/operations.ts";
import type { Header, WatchEvent, WatchItem, WatchOptions } from "../../store/client/types.ts";
import type { History } from "./history.ts";

const TTL_SECONDS = 30;
/** The share of requests and answers that take a second. Other events fall in between. */
const SLOW_SHARE = 0.1;
const UNREACHABLE = new ClientError("Unreachable", "no endpoint answered", { detail: "", retryable: true });

type Store = MemberDeps["store"];

interface LinkParts {
  /** What answers at the store's address now. Undefined: nothing. */
  readonly reach: () => History | undefined;
  /** A proxy keeps the streams open, and silent, when the store behind it is replaced. */
  readonly hidesChange: () => boolean;
  readonly onConnected: () => void;
  readonly clock: Clock;
  readonly random: Random;
}

/** An agent's client of the simulated store. */
export class StoreLink implements Store {
  readonly #parts: LinkParts;
  readonly #streams = new Set<Wakeable>();
  #connection: { history: History | undefined } = { history: undefined };

  constructor(parts: LinkParts) {
    this.#parts = parts;
  }

  /** Breaks the streams if the store is away or is another one. */
  check(): void {
    const history = this.#parts.reach();
    if (history === this.#connection.history) return;
    if (history?.leases.size === 0 && this.#connection.history !== undefined && this.#parts.hidesChange()) {
      this.#connection.history = history;
      return;
    }
    this.#connection = { history };
    for (const stream of this.#streams) stream.wake();
    if (history !== undefined) this.#parts.onConnected();
  }

  readonly get: Store["get"] = (key, options) =>
    this.#call(options, (store) => ({ kv: store.get(String(key), options.revision) }));

  readonly range: Store["range"] = (key, options) =>
    this.#call(options, (store) => {
      const kvs = store.below(String(key));
      return { kvs, more: false, count: kvs.length };
    });

  readonly txn: Store["txn"] = (transaction, options) =>
    this.#call(options, (store) => store.txn(transaction));

  readonly leaseGrant: Store["leaseGrant"] = (ttlSeconds, options) =>
    this.#call(options, (store) => {
      const id = this.#parts.random.uint64() >> 1n;
      store.leases.set(id, ttlSeconds);
      return { id, ttlSeconds };
    });

  readonly leaseKeepAlive: Store["leaseKeepAlive"] = (id, options) =>
    this.#call(options, ({ leases }) => {
      if (leases.has(id)) leases.set(id, TTL_SECONDS);
      return { id, ttlSeconds: leases.get(id) ?? 0 };
    });

  readonly leaseRevoke: Store["leaseRevoke"] = (id, options) =>
    this.#call(options, (store) => {
      store.revoke(id);
      return {};
    });

  async *watch({ besides = [], signal, ...first }: WatchOptions): AsyncIterable<WatchItem> {
    const connection = this.#connection;
    const { history } = connection;
    if (history === undefined) throw UNREACHABLE;
    const items: WatchItem[] = [
      { kind: "created", revision: history.header.revision, header: history.header },
    ];
    const stream = new Wakeable(this.#parts.clock);
    const watcher = (event: WatchEvent) => {
      const changed = event.kv.key.toString();
      if (
        ![first, ...besides].some(({ key, prefix }) =>
          prefix ? changed.startsWith(String(key)) : changed === key,
        )
      )
        return;
      items.push({ kind: "events", revision: event.kv.modRevision, events: [event], header: history.header });
      stream.wake();
    };
    history.watchers.add(watcher);
    this.#streams.add(stream);
    try {
      while (connection === this.#connection) {
        signal.throwIfAborted();
        const item = items.shift();
        if (item === undefined) await stream.pause(Number.POSITIVE_INFINITY, signal);
        else yield item;
      }
    } finally {
      history.watchers.delete(watcher);
      this.#streams.delete(stream);
    }
  }

  async #call<Answer>(
    options: CallOptions,
    act: (store: History) => Answer,
  ): Promise<Answer & { header: Header }> {
    const store = await this.#travel(options);
    const answer = { ...act(store), header: store.header };
    if (store !== (await this.#travel(options))) throw UNREACHABLE;
    return answer;
  }

  async #travel({ signal }: CallOptions): Promise<History> {
    const { clock, random, reach } = this.#parts;
    signal.throwIfAborted();
    if (random.next() < SLOW_SHARE) await clock.sleep(1_000, { signal });
    const store = reach();
    if (store === undefined) throw UNREACHABLE;
    return store;
  }
}
