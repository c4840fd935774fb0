/** Kafka's default `max.request.size`. Requests are larger only on a link that has proved to be fast. */
const REQUEST_BYTES_MIN = 1024 * 1024;
/** A request should take at most this share of the request timeout, so that acknowledgments keep coming. */
const TIMEOUT_SHARE = 1 / 3;
/** If a smaller request times out, its size is not the cause. */
const LARGE_BYTES = 16 * 1024;
const TIMEOUT_MS_MAX = 15 * 60_000;

/**
 * Fits the size and the timeout of Produce requests to the link to one broker. Pure.
 *
 * A proxy or tunnel with a large buffer hides a request's progress. So a large request that timed out gets twice the time.
 * That doesn't repeat on a dead link, where the small requests that open a connection fail first.
 */
export class LinkSpeed {
  readonly #configuredMs: number;
  #bytesMax = REQUEST_BYTES_MIN;
  /** The size of the last large request that timed out, and the timeout of large requests since then. */
  #extended: { readonly bytes: number; readonly timeoutMs: number } | undefined;

  constructor(requestTimeoutMs: number) {
    this.#configuredMs = requestTimeoutMs;
  }

  get requestBytesMax(): number {
    return this.#bytesMax;
  }

  timeoutMsFor(bytes: number): number {
    return this.#extended !== undefined && bytes >= LARGE_BYTES
      ? this.#extended.timeoutMs
      : this.#configuredMs;
  }

  responded({ bytes, elapsedMs }: { readonly bytes: number; readonly elapsedMs: number }): void {
    if (bytes < LARGE_BYTES) return;
    const fittingBytes = (bytes / Math.max(1, elapsedMs)) * this.#configuredMs * TIMEOUT_SHARE;
    this.#bytesMax = Math.max(REQUEST_BYTES_MIN, fittingBytes);
    if (this.#extended !== undefined && fittingBytes >= this.#extended.bytes) this.#extended = undefined;
  }

  timedOut(bytes: number): void {
    if (bytes < LARGE_BYTES) return;
    this.#bytesMax = REQUEST_BYTES_MIN;
    this.#extended = { bytes, timeoutMs: Math.min(TIMEOUT_MS_MAX, 2 * this.timeoutMsFor(bytes)) };
  }
}
