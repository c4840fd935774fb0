import type { CallContext } from "./service.ts";

/**
 * The context and the requests of a stream that the store can end while its client is silent. Each idle watch has one, so it is
 * a single object, and it makes a signal only when the handler asks for one.
 */
export class StoppableCall implements CallContext, AsyncIterableIterator<Uint8Array> {
  readonly #outer: CallContext;
  readonly #requests: AsyncIterator<Uint8Array>;
  #controller: AbortController | undefined;
  #reason: unknown;
  #rejectNext: ((reason: unknown) => void) | undefined;

  constructor(requests: AsyncIterable<Uint8Array>, outer: CallContext) {
    this.#outer = outer;
    this.#requests = requests[Symbol.asyncIterator]();
  }

  get metadata(): CallContext["metadata"] {
    return this.#outer.metadata;
  }

  get peer(): string {
    return this.#outer.peer;
  }

  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController();
      const { signal } = this.#outer;
      if (this.#reason !== undefined || signal.aborted) this.stop(signal.reason);
      else signal.addEventListener("abort", () => this.stop(signal.reason), { once: true });
    }
    return this.#controller.signal;
  }

  /** The signal is aborted, and the requests throw. The first reason counts. */
  stop(reason: unknown): void {
    this.#reason ??= reason;
    this.#controller?.abort(this.#reason);
    this.#rejectNext?.(this.#reason);
  }

  next(): Promise<IteratorResult<Uint8Array>> {
    if (this.#reason !== undefined) return Promise.reject(this.#reason);
    return new Promise((resolve, reject) => {
      this.#rejectNext = reject;
      this.#requests.next().then(resolve, reject);
    });
  }

  /** The handler is done. This does not wait: the requests may stand at one that never comes. */
  close(): void {
    this.#requests.return?.()?.catch(() => undefined);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }
}
