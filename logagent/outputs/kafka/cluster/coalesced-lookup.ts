interface Waiting<Result> {
  readonly topic: string;
  readonly resolve: (result: Result) => void;
  readonly reject: (error: unknown) => void;
}

/** Coalesces per-topic lookups. Those made in one event loop turn, or during a pending request, share one request. */
export class CoalescedLookup<Result> {
  readonly #fetch: (topics: readonly string[]) => Promise<(topic: string) => Result>;
  #waiting: Waiting<Result>[] = [];
  #isFetching = false;

  /** `fetch` gets distinct topics. It resolves with a function that returns a topic's result or throws its error. */
  constructor(fetch: (topics: readonly string[]) => Promise<(topic: string) => Result>) {
    this.#fetch = fetch;
  }

  /** Rejects with the error of the request or of this topic. */
  get(topic: string): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ topic, resolve, reject });
      if (this.#isFetching) return;
      this.#isFetching = true;
      setImmediate(() => void this.#fetchWaiting());
    });
  }

  async #fetchWaiting(): Promise<void> {
    while (this.#waiting.length > 0) {
      const waiting = this.#waiting.splice(0);
      try {
        const resultFor = await this.#fetch([...new Set(waiting.map(({ topic }) => topic))]);
        for (const { topic, resolve, reject } of waiting) {
          try {
            resolve(resultFor(topic));
          } catch (error) {
            reject(error);
          }
        }
      } catch (error) {
        for (const { reject } of waiting) reject(error);
      }
    }
    this.#isFetching = false;
  }
}
