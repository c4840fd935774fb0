import { setImmediate as nextTurn } from "node:timers/promises";
import type { Clock } from "./clock.ts";
import { SLICE_MS } from "./steps.ts";

/** Cooperative time slicing for long async work: check `isOver` between steps, then await `yieldTurn()`. */
export class TimeSlice {
  readonly #clock: Pick<Clock, "monotonicMs">;
  #endMs: number;

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
    this.#endMs = clock.monotonicMs() + SLICE_MS;
  }

  get isOver(): boolean {
    return this.#clock.monotonicMs() >= this.#endMs;
  }

  /** Yields to the event loop and starts the next slice. Rejects with the signal's reason. */
  async yieldTurn(options?: { readonly signal: AbortSignal }): Promise<void> {
    await nextTurn();
    options?.signal.throwIfAborted();
    this.#endMs = this.#clock.monotonicMs() + SLICE_MS;
  }
}
