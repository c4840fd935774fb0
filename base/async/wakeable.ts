import { type Clock, sleepUnlessAborted } from "./clock.ts";

/** An interruptible sleep for a loop. A wake-up that arrives while the loop is busy ends its next pause. */
export class Wakeable {
  readonly #clock: Pick<Clock, "sleep">;
  #woken = new AbortController();

  constructor(clock: Pick<Clock, "sleep">) {
    this.#clock = clock;
  }

  wake(): void {
    this.#woken.abort("woken");
  }

  /** Resolves after `ms`, on `wake()`, or when the signal aborts. */
  async pause(ms: number, signal: AbortSignal): Promise<void> {
    if (signal.aborted) return;
    const wake = () => this.wake();
    signal.addEventListener("abort", wake);
    await sleepUnlessAborted(this.#clock, ms, this.#woken);
    signal.removeEventListener("abort", wake);
    if (this.#woken.signal.aborted) this.#woken = new AbortController();
  }
}
