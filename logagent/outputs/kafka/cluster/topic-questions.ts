interface Waiting<Answer> {
  readonly topic: string;
  readonly resolve: (answer: Answer) => void;
  readonly reject: (error: unknown) => void;
}

/** Coalesces per-topic lookups. Those made in one event loop turn, or during a pending request, share one request. */
export class TopicQuestions<Answer> {
  readonly #ask: (topics: readonly string[]) => Promise<(topic: string) => Answer>;
  #waiting: Waiting<Answer>[] = [];
  #isAsking = false;

  /** `fetch` gets distinct topics. It resolves with a function that returns a topic's result or throws its error. */
  constructor(ask: (topics: readonly string[]) => Promise<(topic: string) => Answer>) {
    this.#ask = ask;
  }

  /** Rejects with the error of the request or of this topic. */
  about(topic: string): Promise<Answer> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ topic, resolve, reject });
      if (this.#isAsking) return;
      this.#isAsking = true;
      setImmediate(() => void this.#askWaiting());
    });
  }

  async #askWaiting(): Promise<void> {
    while (this.#waiting.length > 0) {
      const waiting = this.#waiting.splice(0);
      try {
        const answerFor = await this.#ask([...new Set(waiting.map(({ topic }) => topic))]);
        for (const { topic, resolve, reject } of waiting) {
          try {
            resolve(answerFor(topic));
          } catch (error) {
            reject(error);
          }
        }
      } catch (error) {
        for (const { reject } of waiting) reject(error);
      }
    }
    this.#isAsking = false;
  }
}
