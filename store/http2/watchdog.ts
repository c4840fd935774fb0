import { HTTP2_LIMITS } from "./http2-limits.ts";
import { ConnectionError, ERROR } from "./protocol.ts";

export interface Keepalive {
  /** How long a client may be silent before it is pinged; 0: for ever. */
  readonly intervalMs: number;
  /** How long it may stay silent after the ping. */
  readonly timeoutMs: number;
}

/**
 * Notices a client that floods, stalls or has gone. It counts ticks and reads no clock. So a pause of our own process is not
 * held against the client.
 */
export class Watchdog {
  readonly #keepalive: Keepalive;
  #budget: number = HTTP2_LIMITS.wastedFrames;
  #wasHeard = false;
  #silentMs = 0;
  #sincePingMs: number | undefined;
  #stalledMs = 0;
  #isOverloaded = false;

  constructor(keepalive: Keepalive) {
    this.#keepalive = keepalive;
  }

  /** True while the client should get no new streams, because too many answers wait for it. */
  get isStalled(): boolean {
    return this.#isOverloaded || this.#stalledMs >= HTTP2_LIMITS.stalledRefuseMs;
  }

  /** True if it awaits no answer to a ping, and the client needs no refill of its budget. */
  get isAtRest(): boolean {
    const isRich = this.#budget > HTTP2_LIMITS.wastedFrames - HTTP2_LIMITS.wastedFramesPerSecond;
    return isRich && this.#sincePingMs === undefined && !this.isStalled;
  }

  heard(): void {
    this.#wasHeard = true;
  }

  sent(dataFrames: number): void {
    if (dataFrames > 0) this.#stalledMs = 0;
    this.#refill(dataFrames * HTTP2_LIMITS.wastedFramesPerDataFrame);
  }

  /** Counts frames that cost work and lead to no answer. Throws ConnectionError when the budget is spent. */
  wasted(frames = 1): void {
    this.#budget -= frames;
    if (this.#budget < 0)
      throw new ConnectionError(
        ERROR.enhanceYourCalm,
        "The client sends too many frames that lead to no answer",
      );
  }

  /** Returns true if a ping is due. Throws ConnectionError if the connection is to end. */
  tick({ ms, unsentBytes }: { readonly ms: number; readonly unsentBytes: number }): boolean {
    this.#refill(Math.ceil((ms * HTTP2_LIMITS.wastedFramesPerSecond) / 1_000));
    this.#isOverloaded = unsentBytes > HTTP2_LIMITS.connectionUnsentBytes;
    this.#stalledMs = unsentBytes > HTTP2_LIMITS.stalledBytes ? this.#stalledMs + ms : 0;
    if (this.#stalledMs >= HTTP2_LIMITS.stalledCloseMs) {
      throw new ConnectionError(
        ERROR.enhanceYourCalm,
        `The client takes none of ${unsentBytes} bytes of answers`,
      );
    }
    return this.#keepalive.intervalMs > 0 && this.#isPingDue(ms);
  }

  #isPingDue(ms: number): boolean {
    if (this.#wasHeard) {
      this.#wasHeard = false;
      this.#silentMs = 0;
      this.#sincePingMs = undefined;
      return false;
    }
    if (this.#sincePingMs !== undefined) {
      this.#sincePingMs += ms;
      if (this.#sincePingMs < this.#keepalive.timeoutMs) return false;
      throw new ConnectionError(ERROR.none, "The client did not answer a ping");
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
