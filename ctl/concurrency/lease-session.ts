import { type Clock, sleepUnlessAborted, TIMER_MS_MAX } from "../../base/async/clock.ts";
import type { StoreClient } from "../../store/client/client.ts";
import { ClientError } from "../../store/client/client-error.ts";
import type { CallOptions } from "../../store/client/types.ts";

interface Deps {
  readonly client: Pick<StoreClient, "leaseGrant" | "leaseKeepAlive" | "leaseRevoke">;
  readonly clock: Clock;
}

/** Between tries of a renewal that has failed. */
const RETRY_MS = 200;

/**
 * One lease, renewed every third of its time. It counts as lost when the store says so, and when no renewal was confirmed for
 * its whole time: the store may then have given the lock to somebody else.
 */
export class KeptLease {
  readonly id: bigint;
  readonly #deps: Deps;
  readonly #lost = new AbortController();
  readonly #released = new AbortController();

  private constructor(deps: Deps, id: bigint) {
    this.#deps = deps;
    this.id = id;
  }

  /** Throws what the client throws. */
  static async grant(deps: Deps, options: CallOptions & { readonly ttlSeconds: number }): Promise<KeptLease> {
    const askedAtMs = deps.clock.monotonicMs();
    const { id, ttlSeconds } = await deps.client.leaseGrant(options.ttlSeconds, { signal: options.signal });
    const lease = new KeptLease(deps, id);
    lease.#keep({ ttlMs: ttlSeconds * 1000, askedAtMs }).catch((error) => lease.#lost.abort(error));
    return lease;
  }

  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /** Ends the lease, and so deletes its keys. It takes no signal: it runs after Ctrl-C too, within the client's time. */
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

  /** The lease's time counts from when a renewal was sent, because the store may have got it at once. */
  async #keep(grant: { readonly ttlMs: number; readonly askedAtMs: number }): Promise<void> {
    const { clock } = this.#deps;
    const { signal } = this.#released;
    let askedAtMs: number | undefined = grant.askedAtMs;
    while (askedAtMs !== undefined) {
      const endsAtMs: number = askedAtMs + grant.ttlMs;
      await sleepUnlessAborted(clock, this.#untilMs(askedAtMs + grant.ttlMs / 3), { signal });
      askedAtMs = await this.#renewBefore(endsAtMs);
    }
    if (!signal.aborted) this.#lost.abort(new Error("the lease is lost"));
  }

  /** Returns when the renewal that succeeded was sent. Undefined: none did, or the lease was released. */
  async #renewBefore(endsAtMs: number): Promise<number | undefined> {
    const { client, clock } = this.#deps;
    const over = new AbortController();
    const signal = AbortSignal.any([over.signal, this.#released.signal]);
    const timer = sleepUnlessAborted(clock, this.#untilMs(endsAtMs), { signal }).then(() => over.abort());
    try {
      while (!signal.aborted) {
        const askedAtMs = clock.monotonicMs();
        try {
          const { ttlSeconds } = await client.leaseKeepAlive(this.id, { signal });
          return ttlSeconds > 0 ? askedAtMs : undefined;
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
