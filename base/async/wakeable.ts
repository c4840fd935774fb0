import type { Clock } from "./clock.ts";
import { sleepUnlessAborted } from "./clock.ts";

/** The pause of a loop that others may cut short. A wake-up that comes while the loop works is kept for its next pause. */
export class Wakeable {
  readonly #clock: Pick<Clock, "sleep">;
  #woken = new AbortController();

  constructor(clock: Pick<Clock, "sleep">) {
    this.#clock = clock;
  }

  wake(): void {
    this.#woken.abort("woken");
  }

  /** Resolves after `ms`, at a wake-up, or when the signal is aborted. */
  async pause(ms: number, signal: AbortSignal): Promise<void> {
    if (signal.aborted) return;
    const wake = () => this.wake();
    signal.addEventListener("abort", wake);
    await sleepUnlessAborted(this.#clock, ms, this.#woken);
    signal.removeEventListener("abort", wake);
    if (this.#woken.signal.aborted) this.#woken = new AbortController();
  }
}
