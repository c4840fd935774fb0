import { type Clock, sleepUnlessAborted } from "../../../base/async/clock.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { StoreOutage } from "../status/config-state.ts";

/** Shorter outages are not reported. An election takes a second or two, and a failover to the next member less. */
export const STORE_AWAY_AFTER_MS = 5_000;

interface Silence {
  readonly sinceMs: number;
  /** From the latest failure, because earlier causes may have been fixed. */
  reason: string;
  isTold: boolean;
  readonly over: AbortController;
}

/**
 * Tracks whether the store responds. Logs and calls `onChange` twice per outage: once when it has lasted
 * STORE_OUTAGE_AFTER_MS, and once when it ends.
 */
export class StoreContact {
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #onChange: () => void;
  #silence: Silence | undefined;
  #isClosed = false;

  constructor(deps: { readonly clock: Clock; readonly log: Logger; readonly onChange: () => void }) {
    this.#clock = deps.clock;
    this.#log = deps.log;
    this.#onChange = deps.onChange;
  }

  /** Undefined if the store responds, or the outage is too short to report. */
  get away(): StoreOutage | undefined {
    const silence = this.#silence;
    return silence?.isTold ? { sinceMs: silence.sinceMs, reason: silence.reason } : undefined;
  }

  failed(reason: string): void {
    const silence = this.#silence;
    if (silence !== undefined) {
      silence.reason = reason;
    } else if (!this.#isClosed) {
      const over = new AbortController();
      this.#silence = { sinceMs: this.#clock.wallMs(), reason, isTold: false, over };
      void this.#tellUnlessOver(this.#silence);
    }
  }

  answered(): void {
    const silence = this.#silence;
    this.#silence = undefined;
    silence?.over.abort();
    if (!silence?.isTold) return;
    const { sinceMs } = silence;
    this.#log.info({ since: iso(sinceMs), awayMs: this.#clock.wallMs() - sinceMs }, "store reached again");
    this.#onChange();
  }

  /** Cancels the timer, and reports no new outages. */
  close(): void {
    this.#isClosed = true;
    this.#silence?.over.abort();
  }

  async #tellUnlessOver(silence: Silence): Promise<void> {
    const { signal } = silence.over;
    await sleepUnlessAborted(this.#clock, STORE_AWAY_AFTER_MS, { signal });
    if (signal.aborted) return;
    silence.isTold = true;
    const { sinceMs, reason } = silence;
    this.#log.warn({ since: iso(sinceMs), reason }, "store not reached, trying again");
    this.#onChange();
  }
}

function iso(ms: number): string {
  return new Date(ms).toISOString();
}
