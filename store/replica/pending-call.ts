import { type CancelListener, type Cancellable, Cancellation } from "./cancellation.ts";

/** A request that waits for a result until its deadline or cancellation. Only the first settlement counts. */
export class PendingCall<T> implements CancelListener {
  readonly promise: Promise<T>;
  /** On the monotonic clock. */
  readonly deadlineMs: number;
  readonly #caller: Cancellable;
  readonly #onAbort: (() => void) | undefined;
  #resolve: ((value: T) => void) | undefined;
  #reject: ((reason: unknown) => void) | undefined;

  /** `onAbort` runs when the caller cancels, so that the owner can drop the call. */
  constructor(options: {
    readonly deadlineMs: number;
    readonly caller: Cancellable;
    readonly onAbort?: () => void;
  }) {
    // V8 inlines this form, but not Promise.withResolvers().
    this.promise = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    this.deadlineMs = options.deadlineMs;
    this.#caller = options.caller;
    this.#onAbort = options.onAbort;
    Cancellation.listen(this.#caller, this);
  }

  resolve(value: T): void {
    Cancellation.unlisten(this.#caller, this);
    this.#resolve?.(value);
  }

  reject(reason: unknown): void {
    Cancellation.unlisten(this.#caller, this);
    this.#reject?.(reason);
  }

  handleEvent(): void {
    this.reject(Cancellation.reasonOf(this.#caller));
    this.#onAbort?.();
  }
}
