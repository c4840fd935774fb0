import type { RateLimitOptions } from "../../../conf/collect/volume-fields.ts";

/** The bucket's capacity, in time at the configured rate. */
const BURST_MS = 1000;
/** The smallest grant, in time at the configured rate. Smaller reads would have too much overhead. */
export const GRANT_MIN_MS = 250;
/** A reader gets at least one line, so a smaller share would overdraw the bucket. */
const SHARE_BYTES_MIN = 256;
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

export interface Amount {
  readonly bytes: number;
  readonly lines: number;
}

/** How much may be read now. If `waitMs` is not 0, nothing may be read for that long. */
export interface ReadAllowance extends Amount {
  readonly waitMs: number;
}

/** One limit of an entry's `rateLimit`. Times are monotonic milliseconds. */
export class RateLimit {
  readonly #bytes: TokenBucket | undefined;
  readonly #lines: TokenBucket | undefined;
  #waitsUntilMs = Number.NEGATIVE_INFINITY;
  #usedAtMs = Number.NEGATIVE_INFINITY;
  readonly #options: RateLimitOptions;
  readonly #read = { bytes: 0, lines: 0 };
  readonly #charged = { bytes: 0, lines: 0 };

  constructor(options: RateLimitOptions) {
    const { bytesPerSecond, linesPerSecond } = options;
    this.#options = options;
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

  /** A line that exceeds the allowance is still read whole, and later reads wait longer. A negative amount is a refund. */
  consume(read: Amount, nowMs: number): void {
    this.#bytes?.take(read.bytes, nowMs);
    this.#lines?.take(read.lines, nowMs);
    this.#usedAtMs = nowMs;
  }

  /** How far `cost` exceeds `paid`, in the units that are limited. Undefined if it does not. */
  shortfall({ cost, paid }: Readonly<Record<"cost" | "paid", Amount>>): Amount | undefined {
    const bytes = this.#bytes === undefined ? 0 : Math.max(0, cost.bytes - paid.bytes);
    const lines = this.#lines === undefined ? 0 : Math.max(0, cost.lines - paid.lines);
    return bytes + lines > 0 ? { bytes, lines } : undefined;
  }

  /** Learns what files are like from a delivery: what it has read, and what that has cost. */
  observe({ read, charged }: Readonly<Record<"read" | "charged", Amount>>): void {
    for (const unit of ["bytes", "lines"] as const) {
      this.#read[unit] += read[unit];
      this.#charged[unit] += charged[unit];
    }
  }

  /** How fast such files can be read. */
  get fileBytesPerSecond(): number {
    if (this.#read.bytes === 0) return this.#options.bytesPerSecond ?? Number.POSITIVE_INFINITY;
    return this.#read.bytes / this.secondsFor(this.#charged);
  }

  /** How long the limit takes to allow this amount. */
  secondsFor({ bytes, lines }: Amount): number {
    const { bytesPerSecond = Number.POSITIVE_INFINITY, linesPerSecond = Number.POSITIVE_INFINITY } =
      this.#options;
    return Math.max(bytes / bytesPerSecond, lines / linesPerSecond);
  }

  /** What reading this many bytes will probably need at most, if their lines are as long as those of `sample`. */
  needOf(bytes: number, sample: Amount = this.#read): Amount {
    const linesPerByte = sample.lines === 0 ? 1 : (2 * sample.lines) / sample.bytes;
    return { bytes: Math.max(1, bytes), lines: Math.max(1, Math.ceil(bytes * linesPerByte)) };
  }

  /** Whether a new limit would allow the same. */
  isIdle(nowMs: number): boolean {
    return (
      nowMs - Math.max(this.#usedAtMs, this.#waitsUntilMs) > BURST_MS && this.allowance(nowMs).waitMs === 0
    );
  }
}

const UNLIMITED = { tokens: Number.POSITIVE_INFINITY, waitMs: 0 };

/**
 * Divides an allowance among readers by max-min fairness: a reader that needs less than
 * an equal share gets what it needs, and the others share the rest. If the allowance is too small for all, only the first
 * readers get a share.
 */
export function fairShares(allowance: Amount, needs: readonly Amount[]): readonly Amount[] {
  const count = Math.max(1, Math.min(allowance.lines, Math.floor(allowance.bytes / SHARE_BYTES_MIN)));
  const smallestFirst = [...needs.slice(0, count).entries()].sort(([, a], [, b]) => a.bytes - b.bytes);
  const shares: Amount[] = [];
  let { bytes, lines } = allowance;
  for (const [served, [index, need]] of smallestFirst.entries()) {
    const equalShare = (left: number) => Math.floor(left / (smallestFirst.length - served));
    const share = {
      bytes: Math.min(need.bytes, equalShare(bytes)),
      lines: Math.min(need.lines, equalShare(lines)),
    };
    shares[index] = share;
    bytes -= share.bytes;
    lines -= share.lines;
  }
  return shares;
}

/** How many of the lines of `text` fit into a share. It is 0 if the first line is longer. */
export function linesWithin(text: Uint8Array, { bytes, lines }: Amount): number {
  if (bytes >= text.length) return lines;
  let count = 0;
  for (let at = 0; at < bytes; at++) if (text[at] === NEWLINE) count += 1;
  return Math.min(count, lines);
}
