import type { Clock, Later } from "../../../../base/async/clock.ts";
import type { SimProcess } from "./sim-process.ts";
import type { Timeline } from "./timeline.ts";

/** The origin of the wall clocks. */
const EPOCH_MS = Date.UTC(2030, 0, 1);

export interface ProcessClock extends Clock {
  /** How far clock reads have put the process ahead of virtual time. */
  readonly borrowedMs: number;
}

/**
 * A machine's clocks: a monotonic clock with its own origin and drift, and a wall clock that can jump. They outlive the
 * machine's processes.
 */
export class SimClock {
  readonly #timeline: Timeline;
  #rate = 1;
  /** The local and global times at the last rate change. */
  #localMs: number;
  #globalMs = 0;
  #wallOffsetMs = 0;

  constructor(timeline: Timeline, startMs: number) {
    this.#timeline = timeline;
    this.#localMs = startMs;
  }

  /** Sets the drift: local milliseconds per global millisecond. */
  set rate(rate: number) {
    this.#localMs = this.monotonicMs();
    this.#globalMs = this.#timeline.nowMs;
    this.#rate = rate;
  }

  get rate(): number {
    return this.#rate;
  }

  jumpWall(ms: number): void {
    this.#wallOffsetMs += ms;
  }

  monotonicMs(): number {
    return this.#localMs + (this.#timeline.nowMs - this.#globalMs) * this.#rate;
  }

  wallMs(): number {
    return EPOCH_MS + this.#wallOffsetMs + this.monotonicMs();
  }

  /**
   * Returns a process's view of the clock. Virtual time stands still during an event, so time-sliced work would never
   * yield. Each read therefore advances this view by `clockReadMs`, and {@link simLater} delays the process's next turn
   * until virtual time has caught up.
   */
  of(process: SimProcess, { clockReadMs }: { readonly clockReadMs: number }): ProcessClock {
    let lastMs = Number.NEGATIVE_INFINITY;
    const borrowedMs = () => Math.max(0, lastMs - this.monotonicMs()) / this.#rate;
    return {
      get borrowedMs() {
        return borrowedMs();
      },
      monotonicMs: () => {
        lastMs = Math.max(this.monotonicMs(), lastMs + clockReadMs);
        return lastMs;
      },
      wallMs: () => this.wallMs(),
      sleep: (ms, options) => sleep(process, ms / this.#rate, options?.signal),
    };
  }
}

/** Schedules a later event loop turn: after `turnMs`, which lets work batch up, and after any borrowed time. */
export function simLater(process: SimProcess, clock: ProcessClock, turnMs: () => number): Later {
  return (work) => {
    process.after(Math.max(turnMs(), clock.borrowedMs), work);
  };
}

function sleep(process: SimProcess, ms: number, signal: AbortSignal | undefined): Promise<void> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted) return reject(signal.reason);
    const timer = process.after(ms, () => {
      signal?.removeEventListener("abort", onAbort);
      resolve();
    });
    const onAbort = () => {
      process.cancel(timer);
      reject(signal?.reason);
    };
    signal?.addEventListener("abort", onAbort, { once: true });
  });
}
