import type { TimeSlicer } from "../rpc/time-slicer.ts";

/**
 * Runs background work, such as watcher catch-up, in time slices. `kick()` starts it, and it continues until a step
 * reports that nothing remains.
 */
export class StepPump {
  readonly #slicer: TimeSlicer;
  readonly #step: () => boolean;
  readonly #onError: (error: unknown) => void;
  #running: Promise<void> | undefined;
  #kicked = false;
  #closed = false;

  /** `step` returns true while work remains. If it throws, the pump closes and calls `onError`. */
  constructor(options: {
    readonly slicer: TimeSlicer;
    readonly step: () => boolean;
    readonly onError: (error: unknown) => void;
  }) {
    this.#slicer = options.slicer;
    this.#step = options.step;
    this.#onError = options.onError;
  }

  /** Signals that there may be work. The first step runs in a later event loop turn. */
  kick(): void {
    if (this.#closed) return;
    this.#kicked = true;
    this.#running ??= this.#run();
  }

  /** Resolves when no work remains. */
  async idle(): Promise<void> {
    await this.#running;
  }

  /** Stops after the current step. Idempotent. */
  async close(): Promise<void> {
    this.#closed = true;
    await this.#running;
  }

  async #run(): Promise<void> {
    const never = new AbortController().signal;
    try {
      await this.#slicer.next();
      while (this.#kicked && !this.#closed) {
        this.#kicked = false;
        await this.#slicer.run(this.#steps(), { signal: never });
      }
    } catch (error) {
      this.#closed = true;
      this.#onError(error);
    } finally {
      this.#running = undefined;
    }
  }

  *#steps(): Generator<undefined, void> {
    while (!this.#closed && this.#step()) yield;
  }
}
