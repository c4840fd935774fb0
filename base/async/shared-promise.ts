/**
 * Starts an async operation on first use, and shares its promise among all callers. A rejected promise is discarded, so
 * the next call starts again.
 */
export class SharedPromise<Value> {
  readonly #begin: () => Promise<Value>;
  #promise: Promise<Value> | undefined;

  constructor(begin: () => Promise<Value>) {
    this.#begin = begin;
  }

  get(): Promise<Value> {
    if (this.#promise === undefined) {
      const promise = this.#begin();
      this.#promise = promise;
      promise.catch(() => this.forget(promise));
    }
    return this.#promise;
  }

  /** Makes the next `get()` start again. Returns false if `promise` has already been replaced. */
  forget(promise: Promise<Value>): boolean {
    if (this.#promise !== promise) return false;
    this.#promise = undefined;
    return true;
  }

  /** Removes and returns the current promise. */
  take(): Promise<Value> | undefined {
    const promise = this.#promise;
    this.#promise = undefined;
    return promise;
  }
}
