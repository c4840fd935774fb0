import PQueue from "p-queue";
import type { Clock } from "../../../base/async/clock.ts";
import { ApiError } from "../http/api-error.ts";

/** Limits each throttle's work to a quarter of the event loop's time, however many users are typing. */
const PAUSE_FACTOR = 3;
/** Twice the number of concurrent requests that one user may have. */
export const WAITING_MAX = 128;

interface Waiter {
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/** Runs CPU-heavy work in FIFO order, with pauses so that it doesn't starve other requests. */
export class WorkThrottle {
  readonly #queue = new PQueue({ concurrency: 1 });
  #pausedUntilMs = Number.NEGATIVE_INFINITY;

  /** Skips the work and rejects if the signal aborts first. Throws ApiError if the queue is full. */
  async run<Result>(waiter: Waiter, work: () => Result): Promise<Result> {
    if (this.#queue.size >= WAITING_MAX)
      throw new ApiError("busy", "Too many requests are queued. Retry in a moment.");
    return this.#queue.add(() => this.#runAfterPause(waiter, work), { signal: waiter.signal });
  }

  async #runAfterPause<Result>({ clock, signal }: Waiter, work: () => Result): Promise<Result> {
    while (clock.monotonicMs() < this.#pausedUntilMs)
      await clock.sleep(Math.ceil(this.#pausedUntilMs - clock.monotonicMs()), { signal });
    signal.throwIfAborted();
    const startMs = clock.monotonicMs();
    try {
      return work();
    } finally {
      const endMs = clock.monotonicMs();
      this.#pausedUntilMs = endMs + (endMs - startMs) * PAUSE_FACTOR;
    }
  }
}
