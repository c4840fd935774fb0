/** Somebody who waits, and may give up. */
export interface Waits {
  readonly signal: AbortSignal;
}

export interface CancelListener {
  handleEvent(): void;
}

/**
 * A caller that makes its AbortSignal only when somebody asks for it. A signal with a listener costs a tenth of a put, and
 * a kilobyte of an idle watch. The static methods take any caller, and need no signal for the first listener of this one.
 * `signal` is a getter, so a spread does not copy it.
 */
export class Cancellation implements Waits {
  #reason: unknown;
  #listener: CancelListener | undefined;
  #controller: AbortController | undefined;

  /** Undefined while the caller has not given up. */
  static reasonOf(caller: Waits): unknown {
    return #reason in caller ? caller.#reason : caller.signal.reason;
  }

  /** The listener hears nothing if the caller has given up already. */
  static listen(caller: Waits, listener: CancelListener): void {
    if (#listener in caller && caller.#listener === undefined) caller.#listener = listener;
    else caller.signal.addEventListener("abort", listener);
  }

  /** Idempotent. */
  static unlisten(caller: Waits, listener: CancelListener): void {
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

  /** The first reason counts. It must not be undefined. */
  cancel(reason: unknown): void {
    if (this.#reason !== undefined) return;
    this.#reason = reason;
    this.#controller?.abort(reason);
    this.#listener?.handleEvent();
  }
}
