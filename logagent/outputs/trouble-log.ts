import type { Clock } from "../../base/async/clock.ts";
import type { Logger } from "../../base/log/logger.ts";
import type { DeliveryError } from "./destination.ts";

/** Interval of the summary that is logged while topics are blocked. */
export const REMIND_MS = 60_000;
/** Limit on per-topic log lines per REMIND_MS. If thousands of topics fail at once, the summary has the count. */
export const TOPIC_LINES_MAX = 20;

interface HeldUp {
  readonly sinceMs: number;
  attempts: number;
  /** Error codes that were already logged. */
  readonly codes: Set<string>;
}

interface Refusals {
  /** Rejected since the last log line. */
  lines: number;
  toldAtMs: number;
}

/**
 * Rate-limited logging of delivery failures. For a blocked topic it logs each error code once, a summary every minute,
 * and the recovery. It also logs permanently rejected lines. It never logs once per attempt or per line.
 */
export class TroubleLog {
  readonly #logger: Logger;
  readonly #clock: Clock;
  readonly #topics = new Map<string, HeldUp>();
  readonly #refusals = new Map<string, Refusals>();
  #remindedAtMs = 0;
  #attempts = 0;
  /** Per-topic log lines in the current window. */
  #topicLines = 0;
  #windowEndsMs = 0;

  constructor(options: { readonly logger: Logger; readonly clock: Clock }) {
    this.#logger = options.logger;
    this.#clock = options.clock;
  }

  failed(topic: string, error: DeliveryError): void {
    const nowMs = this.#clock.monotonicMs();
    if (this.#topics.size === 0) this.#remindedAtMs = nowMs;
    const heldUp = this.#topics.get(topic) ?? { sinceMs: nowMs, attempts: 0, codes: new Set() };
    this.#topics.set(topic, heldUp);
    heldUp.attempts += 1;
    this.#attempts += 1;
    if (!heldUp.codes.has(error.code) && this.#mayTell(nowMs)) {
      heldUp.codes.add(error.code);
      const fields = { topic, code: error.code, reason: error.message };
      if (error.remedy === "wait") this.#logger.error(fields, "A topic cannot be written to and waits");
      else this.#logger.warn(fields, "Delivery to a topic is held up, trying again");
    }
    if (nowMs - this.#remindedAtMs >= REMIND_MS) this.#remind(topic, error, nowMs);
  }

  /** Does nothing if the topic was not blocked. */
  over(topic: string): void {
    const heldUp = this.#topics.get(topic);
    if (!this.#topics.delete(topic) || heldUp === undefined) return;
    const nowMs = this.#clock.monotonicMs();
    if (!this.#mayTell(nowMs)) return;
    const { attempts, sinceMs } = heldUp;
    this.#logger.info(
      { topic, failedAttempts: attempts, heldUpMs: Math.round(nowMs - sinceMs) },
      "Delivery to a topic goes on",
    );
  }

  /** Called when no entry uses the topic any more. */
  letGo(topic: string): void {
    if (this.#topics.delete(topic) && this.#mayTell(this.#clock.monotonicMs()))
      this.#logger.info({ topic }, "A topic is no longer waited for");
  }

  /** Logs a rejection immediately. Further ones within REMIND_MS are only counted, and included in the next log line. */
  refused(
    topic: string,
    {
      error,
      lineBytes,
      lines = 1,
    }: { readonly error: DeliveryError; readonly lineBytes: number; readonly lines?: number },
  ): void {
    const nowMs = this.#clock.monotonicMs();
    const refusals = this.#refusals.get(topic) ?? { lines: 0, toldAtMs: Number.NEGATIVE_INFINITY };
    this.#refusals.set(topic, refusals);
    refusals.lines += lines;
    if (nowMs - refusals.toldAtMs < REMIND_MS || !this.#mayTell(nowMs)) return;
    const { code, message: reason } = error;
    this.#logger.error(
      { topic, code, lineBytes, reason, lines: refusals.lines },
      "Lines were rejected permanently",
    );
    refusals.lines = 0;
    refusals.toldAtMs = nowMs;
  }

  #remind(topic: string, error: DeliveryError, nowMs: number): void {
    let sinceMs = nowMs;
    for (const heldUp of this.#topics.values()) sinceMs = Math.min(sinceMs, heldUp.sinceMs);
    this.#logger.warn(
      {
        topics: this.#topics.size,
        failedAttempts: this.#attempts,
        heldUpMs: Math.round(nowMs - sinceMs),
        latest: { topic, code: error.code, reason: error.message },
      },
      "Delivery is still held up, trying again",
    );
    this.#remindedAtMs = nowMs;
    this.#attempts = 0;
  }

  #mayTell(nowMs: number): boolean {
    if (nowMs >= this.#windowEndsMs) {
      this.#windowEndsMs = nowMs + REMIND_MS;
      this.#topicLines = 0;
    }
    this.#topicLines += 1;
    return this.#topicLines <= TOPIC_LINES_MAX;
  }
}
