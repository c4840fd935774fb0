/** Brokers take 100 MiB by default (socket.request.max.bytes). */
export const REQUEST_BYTES_MAX = 8 * 1024 * 1024;
/** A smaller request is not cut off for its size. */
const REQUEST_BYTES_MIN = 16 * 1024;
/** Cuts that are further apart have nothing to do with each other. */
const CUTS_WITHIN_MS = 60_000;
/** Then large requests are tried again, because the broker's limit may have been raised. */
export const LIMIT_KEPT_MS = 3_600_000;

/** The size of request that a broker takes. A broker gives no answer to a larger one: it closes the connection. Pure. */
export class RequestLimit {
  #limit: { readonly bytes: number; readonly atMs: number } | undefined;
  /** The last cut, and the largest request that has passed since. */
  #cut = { atMs: Number.NEGATIVE_INFINITY, passedBytes: 0 };

  bytesMax(nowMs: number): number {
    return this.#limit !== undefined && nowMs - this.#limit.atMs < LIMIT_KEPT_MS
      ? this.#limit.bytes
      : REQUEST_BYTES_MAX;
  }

  passed(bytes: number): void {
    this.#cut.passedBytes = Math.max(this.#cut.passedBytes, bytes);
    if (this.#limit !== undefined && bytes > this.#limit.bytes) this.#limit = { ...this.#limit, bytes };
  }

  /** A connection was closed, and this was its largest request without an answer. True: its size may be the cause. */
  cutOff(bytes: number, nowMs: number): boolean {
    const before = this.#cut;
    this.#cut = { atMs: nowMs, passedBytes: 0 };
    return nowMs - before.atMs < CUTS_WITHIN_MS && bytes > Math.max(REQUEST_BYTES_MIN, before.passedBytes);
  }

  /** The size was the cause. */
  halve(bytes: number, nowMs: number): void {
    this.#limit = {
      bytes: Math.min(this.bytesMax(nowMs), Math.max(REQUEST_BYTES_MIN, bytes >>> 1)),
      atMs: nowMs,
    };
  }
}
