import { type Clock, sleepUnlessAborted } from "../../base/async/clock.ts";

/** So many new watch streams within a period are a crowd. */
const CROWD_MIN = 50;
const PERIOD_MS = 2_000;

/**
 * V8 doubles its young generation, up to about 130 MB, whenever much survives in it. That pays under many writes, whose objects
 * die a moment later. It is wasted on a fleet that connects, whose objects stay. So it does not grow while a crowd comes in.
 */
export class YoungGeneration {
  readonly #clock: Clock;
  readonly #signal: AbortSignal;
  readonly #setFlag: (flag: string) => void;
  #arrivals = 0;
  #isCounting = false;

  constructor(options: {
    readonly clock: Clock;
    readonly signal: AbortSignal;
    readonly setFlag: (flag: string) => void;
  }) {
    this.#clock = options.clock;
    this.#signal = options.signal;
    this.#setFlag = options.setFlag;
  }

  watchOpened(): void {
    this.#arrivals += 1;
    // V8 reads the flag anew at each collection.
    if (this.#arrivals === CROWD_MIN) this.#setFlag("--semi-space-growth-factor=1");
    if (!this.#isCounting) void this.#count();
  }

  async #count(): Promise<void> {
    this.#isCounting = true;
    for (let isCrowd = true; isCrowd; this.#arrivals = 0) {
      await sleepUnlessAborted(this.#clock, PERIOD_MS, { signal: this.#signal });
      isCrowd = this.#arrivals >= CROWD_MIN;
    }
    this.#setFlag("--semi-space-growth-factor=2");
    this.#isCounting = false;
  }
}
