/** Event loop lag, measured at the Raft ticks. Lag delays heartbeats. */
export class LoopDelay {
  #lastMs = 0;
  #maxMs = 0;

  observe(delayMs: number): void {
    this.#lastMs = Math.max(0, delayMs);
    this.#maxMs = Math.max(this.#maxMs, this.#lastMs);
  }

  /** The lag at the last tick. */
  get lastMs(): number {
    return this.#lastMs;
  }

  /** Returns and resets the maximum, so there can be only one reader. */
  takeMaxMs(): number {
    const maxMs = this.#maxMs;
    this.#maxMs = 0;
    return maxMs;
  }
}
