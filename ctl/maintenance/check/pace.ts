/** When each put of a steady load is due. Times are milliseconds of one monotonic clock. */
export class Pace {
  readonly #gapMs: number;
  readonly #backlogMs: number;
  #nextMs: number;

  /** `backlog`: so many puts that are overdue are still sent. A store that stalls for longer loses throughput for good. */
  constructor(options: { readonly startMs: number; readonly perSecond: number; readonly backlog: number }) {
    this.#gapMs = 1000 / options.perSecond;
    this.#backlogMs = options.backlog * this.#gapMs;
    this.#nextMs = options.startMs;
  }

  /** Takes the next put, and returns when it is due. That may be in the past. */
  take(nowMs: number): number {
    const dueMs = Math.max(this.#nextMs, nowMs - this.#backlogMs);
    this.#nextMs = dueMs + this.#gapMs;
    return dueMs;
  }
}
