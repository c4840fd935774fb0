import { backoffMs } from "../../../../base/async/backoff.ts";
import { DeliveryError } from "../../destination.ts";
import type { SinkDeps } from "../../options.ts";

/** The markers of the last transaction take a few milliseconds, so the first retries come soon. */
const RETRY = { baseMs: 4, maxMs: 500 };

/** Paces the attempts at one thing. There is always a second attempt, because the first may have hung on a dead connection. */
export class Patience {
  readonly #deps: SinkDeps;
  readonly #untilMs: number;
  #retries = 0;

  constructor(deps: SinkDeps, forMs: number) {
    this.#deps = deps;
    this.#untilMs = deps.clock.monotonicMs() + forMs;
  }

  /** Waits for the next attempt. False: there is none. */
  async mayRetry(signal?: AbortSignal): Promise<boolean> {
    const { clock, random } = this.#deps;
    if (this.#retries > 0 && clock.monotonicMs() >= this.#untilMs) return false;
    await clock.sleep(backoffMs(this.#retries++, RETRY, random), { signal });
    return true;
  }

  /** Repeats an attempt while it fails for a passing reason. */
  async insist<Result>(attempt: () => Promise<Result>, signal: AbortSignal): Promise<Result> {
    for (;;) {
      signal.throwIfAborted();
      try {
        return await attempt();
      } catch (error) {
        if (!isPassing(error) || !(await this.mayRetry(signal))) throw error;
      }
    }
  }
}

/** Another attempt may succeed without a person. */
export function isPassing(error: unknown): error is DeliveryError {
  return error instanceof DeliveryError && error.remedy === "again" && error.code !== "ESINKCLOSED";
}
