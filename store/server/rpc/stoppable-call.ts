import { type CancelListener, Cancellation } from "../../replica/cancellation.ts";
import type { CallContext } from "./service.ts";

/**
 * Wraps a stream's context and requests so that the server can end it while the client is idle. For adapters that don't
 * implement `stop()`.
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

  /** Called when the outer call is cancelled. */
  handleEvent(): void {
    this.stop(Cancellation.reasonOf(this.#outer));
  }

  /** Aborts the signal and makes the request iterator throw. The first reason wins. */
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

  /** Call when the handler is done. Doesn't wait, because a pending read may never complete. */
  close(): void {
    this.#requests.return?.()?.catch(() => undefined);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }
}
