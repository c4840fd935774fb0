import { type Clock, nextMultiple, sleepUnlessAborted } from "../../base/async/clock.ts";

/** A sink is idle after this many intervals without a line. A steady load delivers once in each interval. */
const IDLE_INTERVALS = 1.25;

/**
 * Decides when the inputs of a sink read, and when the sink sends. Both happen at the same *flush times*, the multiples of
 * the flush interval on the monotonic clock. So an agent wakes once for all its files, and no line waits twice.
 *
 * - Lines that were read before a flush time linger in the sink until then.
 * - Lines that were read after it are late, and are sent at once, with all that linger.
 * - So are the first lines after the sink was idle.
 *
 * With an interval of 0, every moment is a flush time.
 */
export class FlushSchedule {
  readonly intervalMs: number;
  readonly #clock: Clock;
  #deliveredAtMs = Number.NEGATIVE_INFINITY;
  #hurriedAtMs = Number.NEGATIVE_INFINITY;
  #readers = 0;
  readonly #endOfRead: Disposable = { [Symbol.dispose]: () => (this.#readers -= 1) };
  #timer: { readonly abort: AbortController; readonly ended: Promise<void> } | undefined;

  constructor(clock: Clock, intervalMs = 0) {
    this.#clock = clock;
    this.intervalMs = intervalMs;
  }

  get isIdle(): boolean {
    return this.#clock.monotonicMs() - this.#deliveredAtMs >= this.intervalMs * IDLE_INTERVALS;
  }

  /** Whether an input is reading, so that more lines may follow in a moment. */
  get isReading(): boolean {
    return this.#readers > 0;
  }

  /** Call this before an input reads its files, and dispose of the result afterwards. */
  reading(): Disposable {
    this.#readers += 1;
    return this.#endOfRead;
  }

  /** Call this when the sink has accepted lines. `writtenAfterMs` is the earliest time at which they could be read. */
  delivered(writtenAfterMs: number): void {
    const nowMs = this.#clock.monotonicMs();
    if (this.isIdle || this.#nextMs(writtenAfterMs) <= nowMs) this.hurry();
    this.#deliveredAtMs = nowMs;
  }

  /** Makes all lines that linger due now. Call this before waiting for their acknowledgments, or for their memory. */
  hurry(): void {
    this.#hurriedAtMs = this.#clock.monotonicMs();
    // Without a reason, abort() would allocate an error with a stack trace.
    this.#timer?.abort.abort(null);
    this.#timer = undefined;
  }

  /** When lines that the sink accepted at `sinceMs` are due. */
  dueMs(sinceMs: number): number {
    return this.#hurriedAtMs >= sinceMs ? sinceMs : this.#nextMs(sinceMs);
  }

  /** Resolves at `dueMs(sinceMs)`. All callers share one timer. */
  async whenDue(sinceMs: number): Promise<void> {
    for (;;) {
      const waitMs = this.dueMs(sinceMs) - this.#clock.monotonicMs();
      if (waitMs <= 0) return;
      this.#timer ??= this.#startTimer(Math.ceil(waitMs));
      await this.#timer.ended;
    }
  }

  #nextMs(afterMs: number): number {
    return this.intervalMs === 0 ? afterMs : nextMultiple(afterMs, this.intervalMs);
  }

  #startTimer(ms: number): { readonly abort: AbortController; readonly ended: Promise<void> } {
    const abort = new AbortController();
    const ended = sleepUnlessAborted(this.#clock, ms, abort).then(() => {
      if (this.#timer?.abort === abort) this.#timer = undefined;
    });
    return { abort, ended };
  }
}
