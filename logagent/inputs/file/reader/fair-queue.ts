import type { Abortable } from "../../../../base/async/abort.ts";
import type { Clock } from "../../../../base/async/clock.ts";
import type { RateLimitOptions } from "../../../../conf/collect/volume-fields.ts";
import { type Amount, fairShares, RateLimit } from "../../../pipeline/rules/rate-limit.ts";

interface Waiter {
  readonly need: Amount;
  share?: Amount;
}

const NOTHING: Amount = { bytes: 0, lines: 0 };

/** What one log has taken from a limit, and what it has to take. */
export class Account {
  paid = NOTHING;
  /** Of the deliveries that it has made. */
  spent = NOTHING;
  /** The cost of a delivery that has to be paid in advance. */
  deferred = NOTHING;
}

/**
 * The files that wait for one rate limit. Whichever wakes first divides the allowance among all.
 *
 * A record can cost more than its file's share. The log then pays the rest from its own later shares, as in surplus round robin, so
 * the other logs keep theirs.
 */
export class FairQueue {
  readonly limit: RateLimit;
  /** Limits what is shipped before it is paid. Otherwise each of many files could exceed the limit by a record. */
  readonly #loans: RateLimit;
  readonly #clock: Clock;
  /** In the order of arrival. */
  readonly #waiters = new Set<Waiter>();

  constructor(options: RateLimitOptions, clock: Clock) {
    this.limit = new RateLimit(options);
    this.#loans = new RateLimit(options);
    this.#clock = clock;
  }

  /** Whether a log that asks now has to wait. */
  isHolding(account: Account): boolean {
    if (this.#owedBy(account) !== undefined) return true;
    return this.#waiters.size > 0 || this.limit.allowance(this.#clock.monotonicMs()).waitMs > 0;
  }

  /** Waits until the log has paid what it owes, and returns its next share. Call `refund()` afterwards. */
  async take(account: Account, need: Amount, options: Abortable): Promise<Amount> {
    for (;;) {
      const owed = this.#owedBy(account);
      const share = await this.#nextShare(owed ?? need, options);
      account.paid = sum(account.paid, share);
      if (owed === undefined) return share;
    }
  }

  /** Charges a delivery. Returns false if the delivery has to wait for the next `take()`. */
  spend(account: Account, cost: Amount): boolean {
    const nowMs = this.#clock.monotonicMs();
    const spent = sum(account.spent, cost);
    const loan = this.limit.shortfall({ cost: spent, paid: account.paid });
    if (loan !== undefined && this.#loans.allowance(nowMs).waitMs > 0) {
      account.deferred = cost;
      return false;
    }
    if (loan !== undefined) this.#loans.consume(loan, nowMs);
    account.spent = spent;
    account.deferred = NOTHING;
    return true;
  }

  /** Returns to the limit what the log has taken and doesn't need. `undelivered` was spent on a delivery that failed. */
  refund(account: Account, undelivered: Amount = NOTHING): void {
    account.spent = sum(account.spent, negated(undelivered));
    const balance = sum(account.paid, negated(sum(account.spent, account.deferred)));
    const change = negated({ bytes: Math.max(0, balance.bytes), lines: Math.max(0, balance.lines) });
    account.paid = sum(account.paid, change);
    this.limit.consume(change, this.#clock.monotonicMs());
  }

  #owedBy({ paid, spent, deferred }: Account): Amount | undefined {
    return this.limit.shortfall({ cost: sum(spent, deferred), paid });
  }

  async #nextShare(need: Amount, options: Abortable): Promise<Amount> {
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

function sum(a: Amount, b: Amount): Amount {
  return { bytes: a.bytes + b.bytes, lines: a.lines + b.lines };
}

function negated({ bytes, lines }: Amount): Amount {
  return { bytes: -bytes, lines: -lines };
}
