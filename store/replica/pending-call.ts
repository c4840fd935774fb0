/** A caller that waits for a value until a deadline or its signal; it is settled once, and later tries do nothing. */
export class PendingCall<T> {
  readonly promise: Promise<T>;
  /** On the monotonic clock. */
  readonly deadlineMs: number;
  readonly #signal: AbortSignal;
  readonly #onAbort: () => void;
  readonly #settlers = Promise.withResolvers<T>();

  /** `onAbort` runs when the signal ends the wait, so that the owner forgets the call. */
  constructor(options: {
    readonly deadlineMs: number;
    readonly signal: AbortSignal;
    readonly onAbort: () => void;
  }) {
    const { deadlineMs, signal, onAbort } = options;
    this.promise = this.#settlers.promise;
    this.deadlineMs = deadlineMs;
    this.#signal = signal;
    this.#onAbort = () => {
      this.reject(signal.reason);
      onAbort();
    };
    this.#signal.addEventListener("abort", this.#onAbort);
  }

  resolve(value: T): void {
    this.#signal.removeEventListener("abort", this.#onAbort);
    this.#settlers.resolve(value);
  }

  reject(reason: unknown): void {
    this.#signal.removeEventListener("abort", this.#onAbort);
    this.#settlers.reject(reason);
  }
}
