import { DeliveryError } from "../../../kafka/delivery-error.ts";
import type { ProducerLost } from "./transactional-destination.ts";

const SIZE_FACTOR_MIN = 1 / 64;
/** The brokers' default `transaction.max.timeout.ms`. */
const EXTENDED_MS_MAX = 15 * 60_000;
/** Limits one extension, because a long transaction may also be due to an outage. */
const EXTENSION_FACTOR_MAX = 4;
/** This many consecutive timeouts or fencings indicate a configuration problem. */
export const CONSECUTIVE_FAILURES_MAX = 3;
/** Two agents that fence each other commit in between, so fencings count as consecutive if they are this close. */
const FENCE_INTERVAL_MS_MAX = 5 * 60_000;
const FENCED_CODES: ReadonlySet<string> = new Set(["PRODUCER_FENCED", "INVALID_PRODUCER_EPOCH"]);

/** Tracks lost producers, to adapt the transaction size and timeout, and to diagnose a wrong setting. Pure. */
export class FailureHistory {
  readonly #timeoutMs: number;
  #sizeFactor: number;
  #extendedMs: number | undefined;
  #timeouts = 0;
  #fences = 0;
  #fencedAtMs = Number.NEGATIVE_INFINITY;

  constructor({ timeoutMs = Number.POSITIVE_INFINITY, startsSmall = false }) {
    this.#sizeFactor = startsSmall ? SIZE_FACTOR_MIN : 1;
    this.#timeoutMs = timeoutMs;
  }

  /** Scales transactions and their batches. A lost producer halves it; a fast, full transaction doubles it. */
  get sizeFactor(): number {
    return this.#sizeFactor;
  }

  get isAtSmallestSize(): boolean {
    return this.#sizeFactor === SIZE_FACTOR_MIN;
  }

  get keepsTimingOut(): boolean {
    return this.#timeouts >= CONSECUTIVE_FAILURES_MAX;
  }

  /** The timeout that a producer needs instead of the configured one. Undefined once transactions have their full size. */
  get extendedTimeoutMs(): number | undefined {
    return this.#extendedMs;
  }

  committed({ wasFull, elapsedMs }: { readonly wasFull: boolean; readonly elapsedMs: number }): void {
    this.#timeouts = 0;
    if (elapsedMs >= this.#timeoutMs) this.#sizeFactor = Math.max(SIZE_FACTOR_MIN, this.#sizeFactor / 2);
    else if (wasFull && 2 * elapsedMs < this.#timeoutMs) this.#sizeFactor = Math.min(1, this.#sizeFactor * 2);
    if (this.#sizeFactor === 1) this.#extendedMs = undefined;
  }

  /** Call if transactions keep timing out although they can't get smaller. `elapsedMs` is the time of the last one. */
  extendTimeout(elapsedMs: number): void {
    const currentMs = this.#extendedMs ?? this.#timeoutMs;
    const wantedMs = Math.min(Math.ceil(2 * elapsedMs), currentMs * EXTENSION_FACTOR_MAX, EXTENDED_MS_MAX);
    if (wantedMs > currentMs) this.#extendedMs = wantedMs;
  }

  /** Records a lost producer. Returns the error to report: `lost` itself, or advice on the setting to change. */
  lost(
    lost: ProducerLost,
    { beganAtMs, nowMs }: { readonly beganAtMs: number; readonly nowMs: number },
  ): ProducerLost | DeliveryError {
    const isTimeout = nowMs - beganAtMs >= this.#timeoutMs;
    this.#timeouts = isTimeout ? this.#timeouts + 1 : 0;
    this.#sizeFactor = this.keepsTimingOut
      ? SIZE_FACTOR_MIN
      : Math.max(SIZE_FACTOR_MIN, this.#sizeFactor / 2);
    if (this.keepsTimingOut)
      return advice(
        "TRANSACTIONS_TOO_SLOW",
        `Cannot commit: ${this.#timeouts} consecutive transactions took longer than ${this.#timeoutMs} ms. Further transactions use the minimum size, and then a longer timeout. If this persists, check the network to the brokers, or raise sink.transactions.timeoutMs`,
      );
    if (isTimeout || !FENCED_CODES.has(lost.code)) return lost;
    this.#fences = nowMs - this.#fencedAtMs <= FENCE_INTERVAL_MS_MAX ? this.#fences + 1 : 1;
    this.#fencedAtMs = nowMs;
    if (this.#fences < CONSECUTIVE_FAILURES_MAX) return lost;
    return advice(
      "TRANSACTIONAL_ID_SHARED",
      `Cannot keep the transactional id: another producer has fenced this one ${this.#fences} times in a row. Give each agent a unique sink.transactions.id, or remove that option`,
    );
  }
}

function advice(code: string, message: string): DeliveryError {
  return new DeliveryError(code, message, { remedy: "wait" });
}
