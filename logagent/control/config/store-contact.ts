import { type Clock, sleepUnlessAborted } from "../../../base/async/clock.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { StoreAway } from "../status/config-state.ts";

/** An election takes a second or two, the way to the next member less: neither is worth a word. */
export const STORE_AWAY_AFTER_MS = 5_000;

/** From the first failure on. */
interface Silence {
  readonly sinceMs: number;
  /** Of the newest failure: what a person has mended meanwhile is no reason any more. */
  reason: string;
  isTold: boolean;
  readonly over: AbortController;
}

/**
 * Whether the store answers. It hears of every failure and every success, and says two things, in the log and to
 * `onChange`: once that the store has been away for a while, and once that it is back.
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

  /** Undefined: it answers, or has not been away for long. */
  get away(): StoreAway | undefined {
    const silence = this.#silence;
    return silence?.isTold ? { sinceMs: silence.sinceMs, reason: silence.reason } : undefined;
  }

  /** Nobody answers, or not as is needed. */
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

  /** It waits for nothing any more, and has nothing more to say. */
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
