/** A reader that keeps up returns to its rate limit within this time. A longer absence is an outage. */
const ABSENCE_MS_MAX = 3_000;
/** Each skip is synced to disk. */
const SKIP_INTERVAL_MS = 1_000;

/** One log at an instant when its rate limit allows nothing. Times are monotonic milliseconds. */
export interface HeldLog {
  /** The unread bytes of its files, including the rotated ones. */
  readonly backlogBytes: number;
  /** The unread bytes of the oldest file, which is being read. */
  readonly fileBytes: number;
  /** No unread byte was written before this time. */
  readonly behindSinceMs: number;
  readonly limitBytesPerSecond: number;
  readonly nowMs: number;
}

/**
 * Decides how much of one log to skip for `rateLimit.maxBacklogBytes`.
 *
 * The bound is for the backlog that the limit causes. While the sink or the agent is down, a log also falls behind by the
 * bytes that the limit would have allowed. Those are excused, so a log that stays within its limit is never skipped.
 *
 * Each skip also takes as many excused bytes as the earlier skips together. So a burst during the catch-up costs no more than
 * at other times, and a lasting flood doesn't stay as late as the outage was long.
 */
export class BacklogBound {
  #excusedBytes = 0;
  /** Since the last outage. */
  #skippedBytes = 0;
  /** When the limit last held the log. */
  #heldAtMs = Number.NEGATIVE_INFINITY;
  #skippedAtMs = Number.NEGATIVE_INFINITY;
  /** The last skip took all of a file, and continues in the next. */
  #isUnfinished = false;

  /** The bytes to skip from the cursor of the oldest file. A skip leaves half of the bound, so that skips are few. */
  bytesToSkip(log: HeldLog, maxBytes = Number.POSITIVE_INFINITY): number {
    const { backlogBytes, fileBytes, behindSinceMs, limitBytesPerSecond, nowMs } = log;
    const absentMs = nowMs - Math.max(this.#heldAtMs, behindSinceMs);
    if (behindSinceMs > this.#heldAtMs) [this.#excusedBytes, this.#isUnfinished] = [0, false];
    if (absentMs > ABSENCE_MS_MAX) {
      this.#excusedBytes += (absentMs / 1000) * limitBytesPerSecond;
      [this.#skippedBytes, this.#isUnfinished] = [0, false];
    }
    this.#excusedBytes = Math.min(this.#excusedBytes, backlogBytes);
    this.#heldAtMs = nowMs;
    const isOver =
      backlogBytes > maxBytes + this.#excusedBytes && nowMs - this.#skippedAtMs >= SKIP_INTERVAL_MS;
    if (!isOver && !this.#isUnfinished) return 0;
    if (!this.#isUnfinished) this.#excusedBytes = Math.max(0, this.#excusedBytes - this.#skippedBytes);
    const excess = Math.max(0, backlogBytes - Math.floor(this.#excusedBytes + maxBytes / 2));
    const bytes = Math.min(excess, fileBytes);
    [this.#skippedAtMs, this.#isUnfinished] = [nowMs, excess > bytes];
    this.#skippedBytes += bytes;
    return bytes;
  }

  /** Call this after a wait for the limit, which is no absence. */
  held(nowMs: number): void {
    this.#heldAtMs = nowMs;
  }
}
