import type { Clock } from "../../../base/clock.ts";

/** So each kind of work takes a quarter of the console's time at most, however many people type. */
const REST_PER_WORK = 3;

/** Spaces out work that holds up all pages while it runs. */
export class Breather {
  #restsUntilMs = Number.NEGATIVE_INFINITY;

  /** Rejects with the signal's reason, so the work of a page that has typed on is never done. */
  async run<Result>(
    { clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal },
    work: () => Result,
  ): Promise<Result> {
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
