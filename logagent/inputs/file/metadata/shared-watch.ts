import { type WatchListener, type WatchOptions, watchResource } from "../../../../base/kubernetes/watch.ts";
import type { Logger } from "../../../../base/log/logger.ts";

const FORBIDDEN = 403;
/** A request that has not failed after this long has reached the API server. It exceeds the client's timeouts. */
const CONNECTED_AFTER_MS = 15_000;

export interface SharedWatchOptions<Item> extends Omit<WatchOptions<Item>, "listener" | "signal"> {
  readonly store: Pick<WatchListener<Item>, "listed" | "changed">;
  readonly logger: Logger;
}

/** A watch that runs for as long as it has a user. */
export class SharedWatch<Item> implements WatchListener<Item> {
  /** Why the store is not up to date. `sinceMs` is monotonic. */
  failure: { readonly reason: string; readonly sinceMs: number } | undefined;
  /** Whether the running watch has listed the objects. */
  hasListed = false;
  readonly #options: SharedWatchOptions<Item>;
  #running: { users: number; readonly stop: AbortController; readonly done: Promise<void> } | undefined;
  /** The latest watch request. Times are monotonic. */
  #request: { readonly startedAtMs: number; readonly reconnect: AbortController } | undefined;
  /** The API server was reachable at this time. */
  #reachedAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: SharedWatchOptions<Item>) {
    this.#options = options;
  }

  /** Adds a user. Call the result once, to stop being one. */
  use(): () => Promise<void> {
    if (this.#running === undefined) {
      const stop = new AbortController();
      const done = watchResource({
        ...this.#options,
        listener: this,
        signal: stop.signal,
        reconnectSignal: () => this.#startRequest(),
      });
      this.#running = { users: 0, stop, done };
    }
    const running = this.#running;
    running.users += 1;
    return async () => {
      running.users -= 1;
      if (running.users > 0) return;
      this.#running = undefined;
      this.hasListed = false;
      running.stop.abort();
      await running.done;
    };
  }

  /** Whether the API server was reachable at or after this monotonic time. */
  hasReachedServerSince(sinceMs: number): boolean {
    return Math.max(this.#reachedAtMs, this.#connectedAtMs ?? this.#reachedAtMs) >= sinceMs;
  }

  /** Reconnects if an event has been due since this time. A connection that drops packets looks like a quiet one. */
  expectEventSince(sinceMs: number): void {
    const connectedAtMs = this.#connectedAtMs;
    if (connectedAtMs === undefined || this.hasReachedServerSince(sinceMs)) return;
    this.#reachedAtMs = Math.max(this.#reachedAtMs, connectedAtMs);
    this.#request?.reconnect.abort();
  }

  listed(items: readonly Item[]): void {
    this.hasListed = true;
    this.#options.store.listed(items);
  }

  changed(item: Item, isDeleted: boolean): void {
    this.#options.store.changed(item, isDeleted);
  }

  failed(message: string, status?: number): void {
    const { clock, logger, resource } = this.#options;
    const reason =
      status === FORBIDDEN
        ? `the agent's service account lacks the RBAC permission to list and watch ${resource.name} (${message})`
        : message;
    this.#request = undefined;
    if (this.failure === undefined)
      logger.warn({ resource: resource.name, reason }, "cannot watch Kubernetes");
    this.failure = { reason, sinceMs: this.failure?.sinceMs ?? clock.monotonicMs() };
  }

  responded(): void {
    const { clock, logger, resource } = this.#options;
    this.#reachedAtMs = clock.monotonicMs();
    if (this.failure !== undefined) logger.info({ resource: resource.name }, "watching Kubernetes again");
    this.failure = undefined;
  }

  /** When the latest watch request started. Undefined if it has failed, or may still fail to connect. */
  get #connectedAtMs(): number | undefined {
    const nowMs = this.#options.clock.monotonicMs();
    const startedAtMs = this.#request?.startedAtMs ?? nowMs;
    return nowMs - startedAtMs >= CONNECTED_AFTER_MS ? startedAtMs : undefined;
  }

  #startRequest(): AbortSignal {
    this.#request = { startedAtMs: this.#options.clock.monotonicMs(), reconnect: new AbortController() };
    return this.#request.reconnect.signal;
  }
}
