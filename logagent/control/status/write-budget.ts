/** Holds up to `burst` tokens, and gains one every `refillMs`. Times are monotonic milliseconds. */
export class TokenBucket {
  readonly #burst: number;
  readonly #refillMs: number;
  /** May be fractional. */
  #tokens: number;
  #countedAtMs = 0;

  constructor(options: { readonly burst: number; readonly refillMs: number }) {
    this.#burst = options.burst;
    this.#refillMs = options.refillMs;
    this.#tokens = options.burst;
  }

  tryTake(nowMs: number): boolean {
    this.#tokens = Math.min(this.#burst, this.#tokens + (nowMs - this.#countedAtMs) / this.#refillMs);
    this.#countedAtMs = nowMs;
    if (this.#tokens < 1) return false;
    this.#tokens -= 1;
    return true;
  }

  fill(): void {
    this.#tokens = this.#burst;
  }
}
