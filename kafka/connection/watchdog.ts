import { type Clock, sleepUnlessAborted } from "../../base/async/clock.ts";
import { CodedError } from "../../base/errors.ts";

/** Interval of the check while requests are pending. */
const WATCH_MS = 1_000;
/** The send queue is polled only for a request that is older than this share of the timeout. */
const POLL_FROM_SHARE = 1 / 4;

export interface WatchedRequest {
  readonly sentAtMs: number;
  /** Replaces `requestTimeoutMs`. */
  readonly timeoutMs?: number | undefined;
}

interface Options {
  readonly clock: Clock;
  readonly requestTimeoutMs: number;
  /** Aborted when the connection closes. */
  readonly signal: AbortSignal;
  /** The oldest request without a response. */
  readonly oldest: () => WatchedRequest | undefined;
  readonly sendQueueBytes: () => Promise<number | undefined>;
  readonly onTimeout: (error: CodedError) => void;
}

/**
 * The request timeout of one connection. It counts from the last progress, because a slow link may need longer than any
 * fixed time for a request, and again for each retry. No timer runs while idle. Times are monotonic.
 */
export class Watchdog {
  readonly #options: Options;
  #countsFromMs = 0;
  #queuedBytes = 0;
  #isWatching = false;

  constructor(options: Options) {
    this.#options = options;
  }

  /** Call after sending a request. */
  start(): void {
    if (!this.#isWatching) void this.#watch();
  }

  /** Makes the timeout count from now, or from `afterMs` later. */
  restart(afterMs = 0): void {
    this.#countsFromMs = Math.max(this.#countsFromMs, this.#options.clock.monotonicMs() + afterMs);
  }

  async #watch(): Promise<void> {
    const { clock, requestTimeoutMs, signal, oldest, onTimeout } = this.#options;
    this.#isWatching = true;
    while (oldest() !== undefined && !signal.aborted) {
      await sleepUnlessAborted(clock, Math.min(WATCH_MS, requestTimeoutMs / 4), { signal });
      await this.#pollSendQueue();
      const request = oldest();
      if (request === undefined) break;
      const { sentAtMs, timeoutMs = requestTimeoutMs } = request;
      const waitedMs = clock.monotonicMs() - Math.max(sentAtMs, this.#countsFromMs);
      if (waitedMs < timeoutMs) continue;
      const message = `request timed out: no answer after ${Math.round(waitedMs)} ms (the timeout is ${timeoutMs} ms)`;
      onTimeout(new CodedError("ETIMEDOUT", message));
      break;
    }
    this.#isWatching = false;
  }

  /** Only a shrinking queue is progress. Further requests make it grow on a dead link too. */
  async #pollSendQueue(): Promise<void> {
    const { clock, requestTimeoutMs, oldest, sendQueueBytes } = this.#options;
    const ageMs = clock.monotonicMs() - (oldest()?.sentAtMs ?? Number.POSITIVE_INFINITY);
    const bytes = ageMs >= requestTimeoutMs * POLL_FROM_SHARE ? await sendQueueBytes() : undefined;
    if (bytes !== undefined && bytes < this.#queuedBytes) this.restart();
    this.#queuedBytes = bytes ?? 0;
  }
}
