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
 */
export class BacklogBound {
  #excusedBytes = 0;
  /** When the limit last held the log. */
  #heldAtMs = Number.NEGATIVE_INFINITY;
  #skippedAtMs = Number.NEGATIVE_INFINITY;
  /** The last skip took all of a file, and continues in the next. */
  #isUnfinished = false;

  /** The bytes to skip from the cursor of the oldest file. A skip leaves half of the bound, so that skips are few. */
  bytesToSkip(log: HeldLog, maxBytes = Number.POSITIVE_INFINITY): number {
    const { backlogBytes, fileBytes, behindSinceMs, limitBytesPerSecond, nowMs } = log;
    const absentMs = nowMs - Math.max(this.#heldAtMs, behindSinceMs);
    if (behindSinceMs > this.#heldAtMs) this.#excusedBytes = 0;
    if (absentMs > ABSENCE_MS_MAX) this.#excusedBytes += (absentMs / 1000) * limitBytesPerSecond;
    this.#excusedBytes = Math.min(this.#excusedBytes, backlogBytes);
    this.#heldAtMs = nowMs;
    const isOver =
      backlogBytes > maxBytes + this.#excusedBytes && nowMs - this.#skippedAtMs >= SKIP_INTERVAL_MS;
    if (!isOver && !this.#isUnfinished) return 0;
    const excess = Math.max(0, backlogBytes - Math.floor(maxBytes / 2));
    [this.#excusedBytes, this.#skippedAtMs, this.#isUnfinished] = [0, nowMs, excess > fileBytes];
    return Math.min(excess, fileBytes);
  }

  /** Call this after a wait for the limit, which is no absence. */
  held(nowMs: number): void {
    this.#heldAtMs = nowMs;
  }
}
