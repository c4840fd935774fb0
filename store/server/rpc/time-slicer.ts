import { type Clock, type Later, systemLater } from "../../../base/async/clock.ts";
import { runSlice } from "../../../base/async/steps.ts";

/** Kept short: a put takes about six event loop turns, and may wait for a slice in each. */
const SLICE_MS = 2;

/**
 * Time-slices long-running work. One slice runs per event loop turn, in FIFO order, so a hundred large reads delay a
 * heartbeat no more than one does.
 */
export class TimeSlicer {
  readonly #clock: Clock;
  readonly #later: Later;
  readonly #waiting: (() => void)[] = [];

  constructor(clock: Clock, later: Later = systemLater) {
    this.#clock = clock;
    this.#later = later;
  }

  /** Runs a generator to completion, checking the signal between slices. Always closes the generator. */
  async run<Result>(
    steps: Generator<undefined, Result>,
    options: { readonly signal: AbortSignal },
  ): Promise<Result> {
    try {
      for (;;) {
        const last = runSlice(steps, this.#clock, SLICE_MS);
        if (last.done === true) return last.value;
        await this.next();
        options.signal.throwIfAborted();
      }
    } finally {
      // Releases the revision that an unfinished generator is reading. A no-op for a finished one.
      steps.return(undefined as never);
    }
  }

  /** Resolves in a later event loop turn, after earlier waiters have had theirs. */
  next(): Promise<void> {
    return new Promise((resolve) => {
      this.#waiting.push(resolve);
      if (this.#waiting.length === 1) this.#later(() => this.#wakeOne());
    });
  }

  #wakeOne(): void {
    const wake = this.#waiting.shift();
    if (this.#waiting.length > 0) this.#later(() => this.#wakeOne());
    wake?.();
  }
}
