/** Errors with more different texts than this are counted together. */
const ERROR_TEXTS_MAX = 100;

/** What became of the puts of a check. It keeps no value for each put (Welford's method). */
export class Tally {
  /** How often each text came. */
  readonly errors = new Map<string, number>();
  #count = 0;
  #meanMs = 0;
  #squares = 0;
  #slowestMs = 0;

  /** Puts that succeeded. The times are of these alone. */
  get count(): number {
    return this.#count;
  }

  get slowestMs(): number {
    return this.#slowestMs;
  }

  get deviationMs(): number {
    return this.#count === 0 ? 0 : Math.sqrt(this.#squares / this.#count);
  }

  succeeded(tookMs: number): void {
    this.#count += 1;
    const distance = tookMs - this.#meanMs;
    this.#meanMs += distance / this.#count;
    this.#squares += distance * (tookMs - this.#meanMs);
    this.#slowestMs = Math.max(this.#slowestMs, tookMs);
  }

  failed(text: string): void {
    const kept = this.errors.has(text) || this.errors.size < ERROR_TEXTS_MAX ? text : "other errors";
    this.errors.set(kept, (this.errors.get(kept) ?? 0) + 1);
  }
}
