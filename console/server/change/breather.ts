import PQueue from "p-queue";
import type { Clock } from "../../../base/async/clock.ts";
import { Refusal } from "../http/refusal.ts";

/** So each kind of work takes a quarter of the console's time at most, however many people type. */
const REST_PER_WORK = 3;
/** Twice the open pages and actions that one user may have. */
export const WAITING_MAX = 128;

interface Waiter {
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/** Spaces out work that holds up all pages while it runs. Work is done in the order in which it came. */
export class Breather {
  readonly #queue = new PQueue({ concurrency: 1 });
  #restsUntilMs = Number.NEGATIVE_INFINITY;

  /** Rejects with the signal's reason, so the work of a page that has typed on is never done. Throws Refusal if too many wait. */
  async run<Result>(waiter: Waiter, work: () => Result): Promise<Result> {
    if (this.#queue.size >= WAITING_MAX)
      throw new Refusal("busy", "Too many pages wait for the console. Try again in a moment.");
    return this.#queue.add(() => this.#afterRest(waiter, work), { signal: waiter.signal });
  }

  async #afterRest<Result>({ clock, signal }: Waiter, work: () => Result): Promise<Result> {
    while (clock.monotonicMs() < this.#restsUntilMs)
      await clock.sleep(Math.ceil(this.#restsUntilMs - clock.monotonicMs()), { signal });
    signal.throwIfAborted();
    const startMs = clock.monotonicMs();
    try {
      return work();
    } finally {
      const endMs = clock.monotonicMs();
      this.#restsUntilMs = endMs + (endMs - startMs) * REST_PER_WORK;
    }
  }
}
