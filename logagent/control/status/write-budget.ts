/** Holds up to `burst` tokens, and gains one every `refillMs`. Times are monotonic milliseconds. */
export class WriteBudget {
  readonly #burst: number;
  readonly #refillMs: number;
  /** May be fractional. */
  #left: number;
  #countedAtMs = 0;

  constructor(options: { readonly burst: number; readonly refillMs: number }) {
    this.#burst = options.burst;
    this.#refillMs = options.refillMs;
    this.#left = options.burst;
  }

  tryTake(nowMs: number): boolean {
    this.#left = Math.min(this.#burst, this.#left + (nowMs - this.#countedAtMs) / this.#refillMs);
    this.#countedAtMs = nowMs;
    if (this.#left < 1) return false;
    this.#left -= 1;
    return true;
  }

  fill(): void {
    this.#left = this.#burst;
  }
}
