import { type Clock, sleepUnlessAborted } from "../../../base/async/clock.ts";

/** Minimum interval between progress writes. It bounds what is resent after a crash. */
export const CHECKPOINT_INTERVAL_MS = 1_000;
export const CHECKPOINT_RETRY_MS = 5_000;

/**
 * Every write rewrites all checkpoints, about 500 bytes per file. This limit on the average rate (about 2% of a core)
 * makes the interval grow above 4,000 files.
 */
export const CHECKPOINT_BYTES_PER_SECOND_MAX = 2 * 1024 * 1024;
export const CHECKPOINT_INTERVAL_MAX_MS = 30_000;

/** New files cannot ship until their ids are durable, so those writes get a higher limit. */
export const NEW_ID_BYTES_PER_SECOND_MAX = 16 * 1024 * 1024;
/** Below this size, writes for new ids are not rate limited. */
const NEW_ID_FREE_BYTES = 1024 * 1024;

/** Rate limits checkpoint writes, based on the size of the last one. */
export class WriteRateLimiter {
  readonly #clock: Clock;
  #bytes = 0;
  /** Earliest start of the next write of any kind, in monotonic milliseconds. */
  #nextWriteAtMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** How long progress is batched before it is written. */
  get intervalMs(): number {
    const intervalMs = (this.#bytes / CHECKPOINT_BYTES_PER_SECOND_MAX) * 1_000;
    return Math.ceil(Math.min(Math.max(intervalMs, CHECKPOINT_INTERVAL_MS), CHECKPOINT_INTERVAL_MAX_MS));
  }

  get isSmall(): boolean {
    return this.#bytes < NEW_ID_FREE_BYTES;
  }

  wrote(bytes: number): void {
    this.#bytes = bytes;
    const delayMs = this.isSmall ? 0 : (bytes / NEW_ID_BYTES_PER_SECOND_MAX) * 1_000;
    this.#nextWriteAtMs = this.#clock.monotonicMs() + Math.ceil(delayMs);
  }

  /** Resolves when the next write may start, or when the signal is aborted. */
  async wait(options: { readonly signal: AbortSignal }): Promise<void> {
    const waitMs = this.#nextWriteAtMs - this.#clock.monotonicMs();
    if (waitMs > 0) await sleepUnlessAborted(this.#clock, waitMs, options);
  }
}
