import { HTTP2_LIMITS } from "./http2-limits.ts";
import { ConnectionError, ERROR } from "./protocol.ts";

export interface Keepalive {
  /** Idle time before the client is pinged. 0 disables pings. */
  readonly intervalMs: number;
  /** How long to wait for any data after a ping. */
  readonly timeoutMs: number;
}

/**
 * Detects flooding, stalled and dead clients. It counts ticks instead of reading a clock, so a pause of our own process
 * isn't blamed on the client.
 */
export class Watchdog {
  readonly #keepalive: Keepalive;
  #budget: number = HTTP2_LIMITS.wastedFrames;
  #hadActivity = false;
  #silentMs = 0;
  #sincePingMs: number | undefined;
  #stalledMs = 0;
  #isOverloaded = false;

  constructor(keepalive: Keepalive) {
    this.#keepalive = keepalive;
  }

  /** True while new streams should be refused because too much response data is unsent. */
  get isStalled(): boolean {
    return this.#isOverloaded || this.#stalledMs >= HTTP2_LIMITS.stalledRefuseMs;
  }

  /** True if no ping is outstanding, the client isn't stalled, and its flood budget is nearly full. */
  get isIdle(): boolean {
    const hasBudget = this.#budget > HTTP2_LIMITS.wastedFrames - HTTP2_LIMITS.wastedFramesPerSecond;
    return hasBudget && this.#sincePingMs === undefined && !this.isStalled;
  }

  markActivity(): void {
    this.#hadActivity = true;
  }

  sent(dataFrames: number): void {
    if (dataFrames > 0) this.#stalledMs = 0;
    this.#refill(dataFrames * HTTP2_LIMITS.wastedFramesPerDataFrame);
  }

  /** Charges for frames that cost work but produce no response. Throws ConnectionError when the budget is spent. */
  wasted(frames = 1): void {
    this.#budget -= frames;
    if (this.#budget < 0)
      throw new ConnectionError(
        ERROR.enhanceYourCalm,
        "The client sent too many frames that produce no response",
      );
  }

  /** Returns true if a ping is due. Throws ConnectionError if the connection must close. */
  tick({ ms, unsentBytes }: { readonly ms: number; readonly unsentBytes: number }): boolean {
    this.#refill(Math.ceil((ms * HTTP2_LIMITS.wastedFramesPerSecond) / 1_000));
    this.#isOverloaded = unsentBytes > HTTP2_LIMITS.connectionUnsentBytes;
    this.#stalledMs = unsentBytes > HTTP2_LIMITS.stalledBytes ? this.#stalledMs + ms : 0;
    if (this.#stalledMs >= HTTP2_LIMITS.stalledCloseMs) {
      throw new ConnectionError(
        ERROR.enhanceYourCalm,
        `The client is not reading responses (${unsentBytes} bytes pending)`,
      );
    }
    return this.#keepalive.intervalMs > 0 && this.#isPingDue(ms);
  }

  #isPingDue(ms: number): boolean {
    if (this.#hadActivity) {
      this.#hadActivity = false;
      this.#silentMs = 0;
      this.#sincePingMs = undefined;
      return false;
    }
    if (this.#sincePingMs !== undefined) {
      this.#sincePingMs += ms;
      if (this.#sincePingMs < this.#keepalive.timeoutMs) return false;
      throw new ConnectionError(ERROR.none, "The client did not respond to a ping");
    }
    this.#silentMs += ms;
    if (this.#silentMs < this.#keepalive.intervalMs) return false;
    this.#sincePingMs = 0;
    return true;
  }

  #refill(frames: number): void {
    this.#budget = Math.min(HTTP2_LIMITS.wastedFrames, this.#budget + frames);
  }
}
