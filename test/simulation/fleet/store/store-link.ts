import type { Clock } from "../../../../base/async/clock.ts";
import { Wakeable } from "../../../../base/async/wakeable.ts";
import type { Random } from "../../../../base/random.ts";
import type { StoreClient } from "../../../../store/client/client.ts";
import { ClientError } from "../../../../store/client/client-error.ts";
import { isReadOnly } from "../../../../store/client/encode-operations.ts";
import type {
  CallOptions,
  Header,
  Operation,
  OperationResult,
  WatchItem,
  WatchOptions,
} from "../../../../store/client/types.ts";
import type { History } from "./history.ts";
import { WatchStream } from "./watch-stream.ts";

const UNREACHABLE = new ClientError("Unreachable", "no endpoint responded", { detail: "", retryable: true });
const NO_RESPONSE = new ClientError("DeadlineExceeded", "no answer in time", {
  detail: "",
  retryable: false,
});

type Store = Pick<
  StoreClient,
  | "get"
  | "range"
  | "put"
  | "delete"
  | "txn"
  | "watch"
  | "leaseGrant"
  | "leaseKeepAlive"
  | "leaseRevoke"
  | "leaseTimeToLive"
>;

export interface StoreLinkOptions {
  /** Recorded as the writer of this client's commits. */
  readonly name: string;
  /** Returns the store that is reachable now, if any. */
  readonly reach: () => History | undefined;
  /** Returns the latency of the next request, response or watch event. */
  readonly delayMs: () => number;
  /** If true, a proxy keeps the watch streams open when the store behind it is replaced. */
  readonly hidesChange?: () => boolean;
  /** Called after each applied write. If true, the response is lost. */
  readonly losesResponse?: () => boolean;
  /** Called when a request is sent, and again after the store has handled it. */
  readonly onMessage?: () => void;
  readonly onConnected?: () => void;
  readonly clock: Clock;
  readonly random: Random;
}

/** A client of the simulated store. */
export class StoreLink implements Store {
  readonly #options: StoreLinkOptions;
  readonly #watches = new Set<Wakeable>();
  #connection: { history: History | undefined } = { history: undefined };

  constructor(options: StoreLinkOptions) {
    this.#options = options;
  }

  /** Breaks the watch streams if the store is unreachable or has been replaced. */
  check(): void {
    const { reach, hidesChange, onConnected } = this.#options;
    const history = reach();
    if (history === this.#connection.history) return;
    if (history?.leases.size === 0 && this.#connection.history !== undefined && hidesChange?.()) {
      this.#connection.history = history;
      return;
    }
    this.#connection = { history };
    for (const watch of this.#watches) watch.wake();
    if (history !== undefined) onConnected?.();
  }

  readonly get: Store["get"] = (key, options) =>
    this.#call(options, (store) => ({ kv: store.range(key, options).kvs[0] }));

  readonly range: Store["range"] = (key, options) =>
    this.#call(options, (store) => store.range(key, options));

  readonly put: Store["put"] = (key, value, options) =>
    this.#write({ kind: "put", key, value, ...options }, options);

  readonly delete: Store["delete"] = (key, options) =>
    this.#write({ kind: "delete", key, ...options }, options);

  readonly txn: Store["txn"] = (transaction, { signal }) =>
    this.#call({ signal, isWrite: !isReadOnly(transaction) }, (store) =>
      store.txn(transaction, this.#options.name),
    );

  readonly leaseGrant: Store["leaseGrant"] = (ttlSeconds, options) =>
    this.#call(options, (store) => {
      const id = options.id || this.#options.random.uint64() >> 1n;
      store.grant(id, ttlSeconds);
      return { id, ttlSeconds };
    });

  readonly leaseKeepAlive: Store["leaseKeepAlive"] = (id, options) =>
    this.#call(options, (store) => ({ id, ttlSeconds: store.renew(id) }));

  readonly leaseRevoke: Store["leaseRevoke"] = (id, options) =>
    this.#call(options, (store) => {
      store.revoke(id);
      return {};
    });

  readonly leaseTimeToLive: Store["leaseTimeToLive"] = (id, options) =>
    this.#call(options, (store) => {
      const { leftSeconds = -1, ttlSeconds = 0 } = store.leases.get(id) ?? {};
      return { id, ttlSeconds: Math.floor(leftSeconds), grantedTtlSeconds: ttlSeconds, keys: [] };
    });

  /** Like the real client, waits for a connection and resumes at the next revision, even in a different store. */
  async *watch(options: WatchOptions): AsyncIterable<WatchItem> {
    const { signal } = options;
    const direct = options.extraRanges && !this.#options.hidesChange?.() && { isDirect: true as const };
    const watch = new Wakeable(this.#options.clock);
    this.#watches.add(watch);
    try {
      let startRevision = options.startRevision ?? 0;
      for (let isFirst = true; isFirst || options.resumes !== false; isFirst = false) {
        const history = await this.#connected(watch, signal);
        const connection = this.#connection;
        const { header, compactedTo } = history;
        const isOlder = !isFirst && header.revision < startRevision - 1;
        if (isOlder || (startRevision > 0 && startRevision < compactedTo))
          return yield { kind: "compacted", compactRevision: compactedTo, header };
        startRevision ||= header.revision + 1;
        using stream = new WatchStream(history, { ...options, startRevision }, () => watch.wake());
        if (isFirst) yield { kind: "created", revision: header.revision, header, ...direct };
        while (connection === this.#connection) {
          for (const item of await this.#next(stream, { watch, signal })) {
            if (connection !== this.#connection) break;
            if (item.kind === "events") startRevision = item.revision + 1;
            yield item;
          }
        }
      }
    } finally {
      this.#watches.delete(watch);
    }
  }

  async #connected(watch: Wakeable, signal: AbortSignal): Promise<History> {
    for (;;) {
      signal.throwIfAborted();
      if (this.#connection.history !== undefined) return this.#connection.history;
      await watch.pause(Number.POSITIVE_INFINITY, signal);
    }
  }

  async #next(
    stream: WatchStream,
    { watch, signal }: { readonly watch: Wakeable } & CallOptions,
  ): Promise<readonly WatchItem[]> {
    signal.throwIfAborted();
    if (stream.isEmpty) {
      await watch.pause(Number.POSITIVE_INFINITY, signal);
      return [];
    }
    await this.#delay(signal);
    return stream.take(this.#options.random);
  }

  async #write<Kind extends "put" | "delete">(
    operation: Operation & { readonly kind: Kind },
    options: CallOptions,
  ): Promise<Extract<OperationResult, { kind: Kind }>> {
    const { header, responses } = await this.txn({ success: [operation] }, options);
    return { ...responses[0], header } as Extract<OperationResult, { kind: Kind }>;
  }

  async #call<Result>(
    { signal, isWrite = false }: CallOptions & { readonly isWrite?: boolean },
    act: (store: History) => Result,
  ): Promise<Result & { header: Header }> {
    const store = await this.#transit(signal);
    if (store === undefined) throw UNREACHABLE;
    const result = { ...act(store), header: store.header };
    const isBroken = store !== (await this.#transit(signal));
    if (isWrite && (isBroken || this.#options.losesResponse?.())) throw NO_RESPONSE;
    if (isBroken) throw UNREACHABLE;
    return result;
  }

  async #transit(signal: AbortSignal): Promise<History | undefined> {
    signal.throwIfAborted();
    this.#options.onMessage?.();
    await this.#delay(signal);
    return this.#options.reach();
  }

  #delay(signal: AbortSignal): Promise<void> | undefined {
    const ms = this.#options.delayMs();
    return ms === 0 ? undefined : this.#options.clock.sleep(ms, { signal });
  }
}
