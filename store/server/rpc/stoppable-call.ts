import { type CancelListener, Cancellation } from "../../replica/cancellation.ts";
import type { CallContext } from "./service.ts";

/**
 * The context and the requests of a stream that the store can end while its client is silent. It is for adapters whose calls
 * have no `stop()`.
 */
export class StoppableCall
  extends Cancellation
  implements CallContext, CancelListener, AsyncIterableIterator<Uint8Array>
{
  readonly #outer: CallContext;
  readonly #requests: AsyncIterator<Uint8Array>;
  #rejectNext: ((reason: unknown) => void) | undefined;

  constructor(requests: AsyncIterable<Uint8Array>, outer: CallContext) {
    super();
    this.#outer = outer;
    this.#requests = requests[Symbol.asyncIterator]();
    if (Cancellation.reasonOf(outer) === undefined) Cancellation.listen(outer, this);
    else this.handleEvent();
  }

  get metadata(): CallContext["metadata"] {
    return this.#outer.metadata;
  }

  get peer(): string {
    return this.#outer.peer;
  }

  get commonName(): string | undefined {
    return this.#outer.commonName;
  }

  /** The client has given up. */
  handleEvent(): void {
    this.stop(Cancellation.reasonOf(this.#outer));
  }

  /** The signal is aborted, and the requests throw. The first reason counts. */
  stop(reason: unknown): void {
    this.cancel(reason);
    this.#rejectNext?.(reason);
  }

  next(): Promise<IteratorResult<Uint8Array>> {
    const reason = Cancellation.reasonOf(this);
    if (reason !== undefined) return Promise.reject(reason);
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
