/** Brokers take 100 MiB by default (socket.request.max.bytes). */
export const REQUEST_BYTES_MAX = 8 * 1024 * 1024;
/** A smaller request is not cut off for its size. */
const REQUEST_BYTES_MIN = 4 * 1024;
/** Connections also break for other reasons. The size counts as the cause after so many cuts. */
const CUTS_TO_HALVE = 3;
/** Cuts that are further apart have nothing to do with each other. */
const CUTS_WITHIN_MS = 60_000;
/** Then large requests are tried again, because the broker's limit may have been raised. */
export const LIMIT_KEPT_MS = 3_600_000;

/** Finds the size of request that a broker takes. A broker gives no answer to a larger one: it closes the connection. Pure. */
export class RequestLimit {
  #limit: { readonly bytes: number; readonly atMs: number } | undefined;
  /** The cuts since a request of their size has passed. `bytes` is the smallest of them. */
  #cuts: { readonly count: number; readonly bytes: number; readonly atMs: number } | undefined;

  bytesMax(nowMs: number): number {
    return this.#limit !== undefined && nowMs - this.#limit.atMs < LIMIT_KEPT_MS
      ? this.#limit.bytes
      : REQUEST_BYTES_MAX;
  }

  passed(bytes: number): void {
    if (this.#cuts !== undefined && bytes >= this.#cuts.bytes) this.#cuts = undefined;
    if (this.#limit !== undefined && bytes > this.#limit.bytes) this.#limit = { ...this.#limit, bytes };
  }

  /** A connection was closed, and this was its largest request without an answer. True: its size counts as the cause. */
  cutOff(bytes: number, nowMs: number): boolean {
    if (bytes <= REQUEST_BYTES_MIN) return false;
    const before =
      this.#cuts !== undefined && nowMs - this.#cuts.atMs < CUTS_WITHIN_MS ? this.#cuts : { count: 0, bytes };
    this.#cuts = { count: before.count + 1, bytes: Math.min(before.bytes, bytes), atMs: nowMs };
    if (this.#cuts.count < CUTS_TO_HALVE) return false;
    if (bytes <= this.bytesMax(nowMs) || this.bytesMax(nowMs) === REQUEST_BYTES_MAX)
      this.#limit = {
        bytes: Math.min(REQUEST_BYTES_MAX / 2, Math.max(REQUEST_BYTES_MIN, bytes >>> 1)),
        atMs: nowMs,
      };
    return true;
  }
}
