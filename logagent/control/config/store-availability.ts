import { type Clock, sleepUnlessAborted } from "../../../base/async/clock.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { StoreOutage } from "../status/config-state.ts";

/** Shorter outages are not reported. An election takes a second or two, and a failover to the next member less. */
export const STORE_OUTAGE_AFTER_MS = 5_000;

interface Outage {
  readonly sinceMs: number;
  /** From the latest failure, because earlier causes may have been fixed. */
  reason: string;
  isReported: boolean;
  readonly over: AbortController;
}

/**
 * Tracks whether the store responds. Logs and calls `onChange` twice per outage: once when it has lasted
 * STORE_OUTAGE_AFTER_MS, and once when it ends.
 */
export class StoreAvailability {
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #onChange: () => void;
  #outage: Outage | undefined;
  #isClosed = false;

  constructor(deps: { readonly clock: Clock; readonly log: Logger; readonly onChange: () => void }) {
    this.#clock = deps.clock;
    this.#log = deps.log;
    this.#onChange = deps.onChange;
  }

  /** Undefined if the store responds, or the outage is too short to report. */
  get outage(): StoreOutage | undefined {
    const outage = this.#outage;
    return outage?.isReported ? { sinceMs: outage.sinceMs, reason: outage.reason } : undefined;
  }

  failed(reason: string): void {
    const outage = this.#outage;
    if (outage !== undefined) {
      outage.reason = reason;
    } else if (!this.#isClosed) {
      const over = new AbortController();
      this.#outage = { sinceMs: this.#clock.wallMs(), reason, isReported: false, over };
      void this.#reportUnlessOver(this.#outage);
    }
  }

  succeeded(): void {
    const outage = this.#outage;
    this.#outage = undefined;
    outage?.over.abort();
    if (!outage?.isReported) return;
    const { sinceMs } = outage;
    this.#log.info(
      { since: iso(sinceMs), awayMs: this.#clock.wallMs() - sinceMs },
      "store is reachable again",
    );
    this.#onChange();
  }

  /** Cancels the timer, and reports no new outages. */
  close(): void {
    this.#isClosed = true;
    this.#outage?.over.abort();
  }

  async #reportUnlessOver(outage: Outage): Promise<void> {
    const { signal } = outage.over;
    await sleepUnlessAborted(this.#clock, STORE_OUTAGE_AFTER_MS, { signal });
    if (signal.aborted) return;
    outage.isReported = true;
    const { sinceMs, reason } = outage;
    this.#log.warn({ since: iso(sinceMs), reason }, "cannot reach the store, retrying");
    this.#onChange();
  }
}

function iso(ms: number): string {
  return new Date(ms).toISOString();
}
