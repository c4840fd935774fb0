import type { Entry } from "../../../conf/collect/entry.ts";

/** The bucket's capacity, in time at the configured rate. */
const BURST_MS = 1000;
/** The smallest grant, in time at the configured rate. Smaller reads would have too much overhead. */
export const GRANT_MIN_MS = 250;
const NEWLINE = 0x0a;

/**
 * A token bucket that delays instead of dropping. Usage is reported afterwards and may overdraw the bucket, which then
 * grants nothing until the debt is repaid. Times are monotonic milliseconds.
 */
export class TokenBucket {
  readonly #perSecond: number;
  readonly #grantMin: number;
  #tokens: number;
  #atMs: number | undefined;

  /** The bucket starts full. */
  constructor(perSecond: number) {
    this.#perSecond = perSecond;
    this.#grantMin = Math.max(1, (perSecond * GRANT_MIN_MS) / 1000);
    this.#tokens = this.#burst;
  }

  /** The available tokens, if they reach the smallest grant. Otherwise 0 and the time to wait. */
  allowance(nowMs: number): { readonly tokens: number; readonly waitMs: number } {
    this.#refill(nowMs);
    if (this.#tokens >= this.#grantMin) return { tokens: Math.floor(this.#tokens), waitMs: 0 };
    return { tokens: 0, waitMs: Math.ceil(((this.#grantMin - this.#tokens) / this.#perSecond) * 1000) };
  }

  take(tokens: number, nowMs: number): void {
    this.#refill(nowMs);
    this.#tokens -= tokens;
  }

  get #burst(): number {
    return Math.max(1, (this.#perSecond * BURST_MS) / 1000);
  }

  #refill(nowMs: number): void {
    const elapsedMs = Math.max(0, nowMs - (this.#atMs ?? nowMs));
    this.#atMs = Math.max(nowMs, this.#atMs ?? nowMs);
    this.#tokens = Math.min(this.#burst, this.#tokens + (elapsedMs * this.#perSecond) / 1000);
  }
}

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

  /** How many of the lines of `text` both limits allow now. It is 0 if the first line is longer than the allowance. */
  linesOf(text: Uint8Array, nowMs: number): number {
    const { bytes, lines } = this.allowance(nowMs);
    if (bytes >= text.length) return lines;
    let count = 0;
    for (let at = 0; at < bytes; at++) if (text[at] === NEWLINE) count += 1;
    return Math.min(count, lines);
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
