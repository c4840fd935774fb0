import { type Clock, sleepUnlessAborted, TIMER_MS_MAX } from "../../base/async/clock.ts";
import type { StoreClient } from "../../store/client/client.ts";
import { ClientError } from "../../store/client/client-error.ts";
import type { CallOptions } from "../../store/client/types.ts";

interface Deps {
  readonly client: Pick<StoreClient, "leaseGrant" | "leaseKeepAlive" | "leaseRevoke">;
  readonly clock: Clock;
}

/** Retry interval for a failed renewal. */
const RETRY_MS = 200;

/**
 * A lease that is renewed every third of its TTL, like etcd's concurrency.Session. It is lost when the store says so,
 * or when no renewal is confirmed for a full TTL, because someone else may hold the lock by then.
 */
export class LeaseSession {
  readonly id: bigint;
  readonly #deps: Deps;
  readonly #lost = new AbortController();
  readonly #released = new AbortController();

  private constructor(deps: Deps, id: bigint) {
    this.#deps = deps;
    this.id = id;
  }

  static async grant(
    deps: Deps,
    options: CallOptions & { readonly ttlSeconds: number },
  ): Promise<LeaseSession> {
    const sentAtMs = deps.clock.monotonicMs();
    const { id, ttlSeconds } = await deps.client.leaseGrant(options.ttlSeconds, { signal: options.signal });
    const lease = new LeaseSession(deps, id);
    lease.#keepAlive({ ttlMs: ttlSeconds * 1000, sentAtMs }).catch((error) => lease.#lost.abort(error));
    return lease;
  }

  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /** Revokes the lease, deleting its keys. Takes no signal, so that it also runs after Ctrl-C, within the client timeout. */
  async release(): Promise<void> {
    if (this.#released.signal.aborted) return;
    this.#released.abort();
    if (this.lost.aborted) return;
    try {
      await this.#deps.client.leaseRevoke(this.id, { signal: new AbortController().signal });
    } catch (error) {
      if (!(error instanceof ClientError) || error.code !== "LeaseNotFound") throw error;
    }
  }

  /** Measures the TTL from when a renewal was sent, the earliest time the store could have received it. */
  async #keepAlive(grant: { readonly ttlMs: number; readonly sentAtMs: number }): Promise<void> {
    const { clock } = this.#deps;
    const { signal } = this.#released;
    let sentAtMs: number | undefined = grant.sentAtMs;
    while (sentAtMs !== undefined) {
      const endsAtMs: number = sentAtMs + grant.ttlMs;
      await sleepUnlessAborted(clock, this.#untilMs(sentAtMs + grant.ttlMs / 3), { signal });
      sentAtMs = await this.#renewBefore(endsAtMs);
    }
    if (!signal.aborted) this.#lost.abort(new Error("the lease was lost"));
  }

  /** Returns when the successful renewal was sent. Undefined if none succeeded or the lease was released. */
  async #renewBefore(endsAtMs: number): Promise<number | undefined> {
    const { client, clock } = this.#deps;
    const over = new AbortController();
    const signal = AbortSignal.any([over.signal, this.#released.signal]);
    const timer = sleepUnlessAborted(clock, this.#untilMs(endsAtMs), { signal }).then(() => over.abort());
    try {
      while (!signal.aborted) {
        const sentAtMs = clock.monotonicMs();
        try {
          const { ttlSeconds } = await client.leaseKeepAlive(this.id, { signal });
          return ttlSeconds > 0 ? sentAtMs : undefined;
        } catch (error) {
          if (!(error instanceof ClientError) && !signal.aborted) throw error;
          await sleepUnlessAborted(clock, RETRY_MS, { signal });
        }
      }
      return undefined;
    } finally {
      over.abort();
      await timer;
    }
  }

  #untilMs(atMs: number): number {
    return Math.min(TIMER_MS_MAX, Math.max(0, atMs - this.#deps.clock.monotonicMs()));
  }
}
