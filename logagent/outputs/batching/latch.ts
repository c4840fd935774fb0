interface Waiter {
  readonly resolve: () => void;
  readonly reject: (reason: unknown) => void;
}

/** A manual-reset event: any number of callers can wait until it is open. Starts closed. */
export class Latch {
  #isOpen = false;
  #waiters: Waiter[] = [];

  get isOpen(): boolean {
    return this.#isOpen;
  }

  open(): void {
    this.#isOpen = true;
    for (const waiter of this.#waiters) waiter.resolve();
    this.#waiters = [];
  }

  close(): void {
    this.#isOpen = false;
  }

  /** Resolves once the latch is open. Rejects when the signal aborts or `fail()` is called. */
  wait({ signal }: { readonly signal?: AbortSignal } = {}): Promise<void> {
    if (this.#isOpen) return Promise.resolve();
    if (signal === undefined)
      return new Promise((resolve, reject) => this.#waiters.push({ resolve, reject }));
    if (signal.aborted) return Promise.reject(signal.reason);
    return new Promise((resolve, reject) => {
      const onAbort = () => {
        this.#waiters = this.#waiters.filter((other) => other !== waiter);
        reject(signal.reason);
      };
      const done = () => signal.removeEventListener("abort", onAbort);
      const waiter: Waiter = {
        resolve: () => {
          done();
          resolve();
        },
        reject: (reason) => {
          done();
          reject(reason);
        },
      };
      signal.addEventListener("abort", onAbort, { once: true });
      this.#waiters.push(waiter);
    });
  }

  /** Rejects all waiters with `reason`. */
  fail(reason: unknown): void {
    for (const waiter of this.#waiters) waiter.reject(reason);
    this.#waiters = [];
  }
}
