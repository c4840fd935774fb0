/** A caller that can cancel its request. */
export interface Cancellable {
  readonly signal: AbortSignal;
}

export interface CancelListener {
  handleEvent(): void;
}

/**
 * A lazy AbortController. A real signal with a listener costs a tenth of a put, and a kilobyte per idle watch. The
 * static methods accept any Cancellable, and create no signal for the first listener of a Cancellation. `signal` is a
 * getter, so a spread doesn't copy it.
 */
export class Cancellation implements Cancellable {
  #reason: unknown;
  #listener: CancelListener | undefined;
  #controller: AbortController | undefined;

  /** Returns undefined unless the caller has cancelled. */
  static reasonOf(caller: Cancellable): unknown {
    return #reason in caller ? caller.#reason : caller.signal.reason;
  }

  /** The listener isn't called if the caller has already cancelled. */
  static listen(caller: Cancellable, listener: CancelListener): void {
    if (#listener in caller && caller.#listener === undefined) caller.#listener = listener;
    else caller.signal.addEventListener("abort", listener);
  }

  /** Idempotent. */
  static unlisten(caller: Cancellable, listener: CancelListener): void {
    if (!(#listener in caller)) caller.signal.removeEventListener("abort", listener);
    else if (caller.#listener === listener) caller.#listener = undefined;
    else caller.#controller?.signal.removeEventListener("abort", listener);
  }

  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController();
      if (this.#reason !== undefined) this.#controller.abort(this.#reason);
    }
    return this.#controller.signal;
  }

  /** Only the first call has an effect. `reason` must not be undefined. */
  cancel(reason: unknown): void {
    if (this.#reason !== undefined) return;
    this.#reason = reason;
    this.#controller?.abort(reason);
    this.#listener?.handleEvent();
  }
}
