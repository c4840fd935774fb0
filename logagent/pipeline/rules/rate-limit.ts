import type { Entry } from "../../../conf/collect/entry.ts";
import { GRANT_MIN_MS, TokenBucket } from "./token-bucket.ts";

/** How much may be read now. */
export interface ReadAllowance {
  /** 0 means that nothing may be read for `waitMs`. */
  readonly bytes: number;
  readonly lines: number;
  readonly waitMs: number;
}

/** An entry's `rateLimit`, shared by all its files. Times are monotonic milliseconds. */
export class RateLimit {
  readonly #bytes: TokenBucket | undefined;
  readonly #lines: TokenBucket | undefined;
  #waitsUntilMs = Number.NEGATIVE_INFINITY;

  constructor({ bytesPerSecond, linesPerSecond }: NonNullable<Entry["rateLimit"]>) {
    this.#bytes = bytesPerSecond === undefined ? undefined : new TokenBucket(bytesPerSecond);
    this.#lines = linesPerSecond === undefined ? undefined : new TokenBucket(linesPerSecond);
  }

  allowance(nowMs: number): ReadAllowance {
    const bytes = this.#bytes?.allowance(nowMs) ?? UNLIMITED;
    const lines = this.#lines?.allowance(nowMs) ?? UNLIMITED;
    const waitMs = Math.max(bytes.waitMs, lines.waitMs);
    if (waitMs === 0) return { bytes: bytes.tokens, lines: lines.tokens, waitMs: 0 };
    this.#waitsUntilMs = nowMs + waitMs;
    return { bytes: 0, lines: 0, waitMs };
  }

  /** Whether a reader is waiting for the limit, or is between two waits. */
  isThrottling(nowMs: number): boolean {
    return nowMs < this.#waitsUntilMs + GRANT_MIN_MS;
  }

  /** A line that exceeds the allowance is still read whole, and later reads wait longer. */
  consume(read: { readonly bytes: number; readonly lines: number }, nowMs: number): void {
    this.#bytes?.take(read.bytes, nowMs);
    this.#lines?.take(read.lines, nowMs);
  }
}

const UNLIMITED = { tokens: Number.POSITIVE_INFINITY, waitMs: 0 };
