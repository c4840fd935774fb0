import type { Clock } from "../../base/async/clock.ts";

/** Generates the Raft ticks, and measures event loop lag. */
export class Ticker {
  readonly #loopDelay: LoopDelay;
  readonly #stopping = new AbortController();
  readonly #ticking: Promise<void>;

  /** `onTick` receives the monotonic time. If it throws, the ticker stops and calls `onError`. */
  constructor(options: {
    readonly clock: Clock;
    readonly tickMs: number;
    readonly loopDelay: LoopDelay;
    readonly onTick: (nowMs: number) => void;
    readonly onError: (error: unknown) => void;
  }) {
    this.#loopDelay = options.loopDelay;
    this.#ticking = this.#tick(options).catch(options.onError);
  }

  /** No tick fires after this resolves. Idempotent. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#ticking;
  }

  async #tick({
    clock,
    tickMs,
    onTick,
  }: {
    readonly clock: Clock;
    readonly tickMs: number;
    readonly onTick: (nowMs: number) => void;
  }): Promise<void> {
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      const nowMs = clock.monotonicMs();
      onTick(nowMs);
      try {
        await clock.sleep(tickMs, { signal });
      } catch (error) {
        if (signal.aborted) return;
        throw error;
      }
      this.#loopDelay.observe(clock.monotonicMs() - nowMs - tickMs);
    }
  }
}

/** Event loop lag, measured at the Raft ticks. Lag delays heartbeats. */
export class LoopDelay {
  #lastMs = 0;
  #maxMs = 0;

  observe(delayMs: number): void {
    this.#lastMs = Math.max(0, delayMs);
    this.#maxMs = Math.max(this.#maxMs, this.#lastMs);
  }

  /** The lag at the last tick. */
  get lastMs(): number {
    return this.#lastMs;
  }

  /** Returns and resets the maximum, so there can be only one reader. */
  takeMaxMs(): number {
    const maxMs = this.#maxMs;
    this.#maxMs = 0;
    return maxMs;
  }
}
