import type { Abortable } from "../../../../base/async/abort.ts";
import type { Clock } from "../../../../base/async/clock.ts";
import { type Amount, fairShares, type RateLimit } from "../../../pipeline/rules/rate-limit.ts";

interface Waiter {
  readonly need: Amount;
  share?: Amount;
}

/** The files that wait for one rate limit. Whichever wakes first divides the allowance among all. */
export class FairQueue {
  readonly limit: RateLimit;
  readonly #clock: Clock;
  /** In the order of arrival. */
  readonly #waiters = new Set<Waiter>();

  constructor(limit: RateLimit, clock: Clock) {
    this.limit = limit;
    this.#clock = clock;
  }

  /** Whether a file that asks now has to wait. */
  get isHolding(): boolean {
    return this.#waiters.size > 0 || this.limit.allowance(this.#clock.monotonicMs()).waitMs > 0;
  }

  /** The share is taken from the limit. The caller refunds what it doesn't use. */
  async take(need: Amount, options: Abortable): Promise<Amount> {
    const waiter: Waiter = { need };
    this.#waiters.add(waiter);
    try {
      while (waiter.share === undefined) {
        const allowance = this.limit.allowance(this.#clock.monotonicMs());
        if (allowance.waitMs > 0) await this.#clock.sleep(allowance.waitMs, options);
        else this.#divide(allowance);
      }
      return waiter.share;
    } finally {
      this.#waiters.delete(waiter);
    }
  }

  #divide(allowance: Amount): void {
    const waiters = [...this.#waiters];
    const shares = fairShares(
      allowance,
      waiters.map(({ need }) => need),
    );
    for (const [index, share] of shares.entries()) {
      const waiter = waiters[index]!;
      waiter.share = share;
      this.#waiters.delete(waiter);
      this.limit.consume(share, this.#clock.monotonicMs());
    }
  }
}
