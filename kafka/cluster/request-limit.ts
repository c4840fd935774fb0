import { isConnectionReset } from "../errors.ts";
import { type ProduceRequest, produceApiFor } from "../protocol/produce.ts";
import { NO_PRODUCER, sealBatchHeader } from "../records/batch-header.ts";
import type { Broker } from "./broker.ts";

/** A smaller request is assumed never to exceed a broker's limit. */
const REQUEST_BYTES_MIN = 16 * 1024;
/** Resets that are further apart are treated as unrelated. */
const RESET_WINDOW_MS = 60_000;
/** After this time large requests are tried again, in case the broker's limit was raised. */
export const LIMIT_KEPT_MS = 3_600_000;

/** Estimates a broker's request size limit. A broker does not respond to a larger request; it closes the connection. */
export class RequestLimit {
  readonly #configuredBytes: number;
  #limit: { readonly bytes: number; readonly atMs: number } | undefined;
  /** The time of the last reset, and the largest request that has succeeded since. */
  #lastReset = { atMs: Number.NEGATIVE_INFINITY, passedBytes: 0 };

  /** The estimate never exceeds `configuredBytes`. */
  constructor(configuredBytes: number) {
    this.#configuredBytes = configuredBytes;
  }

  bytesMax(nowMs: number): number {
    return this.#limit !== undefined && nowMs - this.#limit.atMs < LIMIT_KEPT_MS
      ? Math.min(this.#limit.bytes, this.#configuredBytes)
      : this.#configuredBytes;
  }

  passed(bytes: number): void {
    this.#lastReset.passedBytes = Math.max(this.#lastReset.passedBytes, bytes);
    if (this.#limit !== undefined && bytes > this.#limit.bytes) this.#limit = { ...this.#limit, bytes };
  }

  /** Records a reset, with the size of the largest request in flight. Returns true if that size may be the cause. */
  recordReset(bytes: number, nowMs: number): boolean {
    const before = this.#lastReset;
    this.#lastReset = { atMs: nowMs, passedBytes: 0 };
    return nowMs - before.atMs < RESET_WINDOW_MS && bytes > Math.max(REQUEST_BYTES_MIN, before.passedBytes);
  }

  /** Call when a probe has confirmed that `bytes` is too large. */
  halve(bytes: number, nowMs: number): void {
    this.#limit = {
      bytes: Math.min(this.bytesMax(nowMs), Math.max(REQUEST_BYTES_MIN, bytes >>> 1)),
      atMs: nowMs,
    };
  }
}

/** No topic has this partition or the partitions just below it. */
const NO_PARTITION = 0x7fff_ffff;
/** One record with an empty body: no key, value or headers. */
const EMPTY_RECORD = Buffer.of(12, 0, 0, 0, 1, 1, 0);

/** On a link that keeps failing, a reset may hit a probe by chance. A size limit stops every probe. */
const PROBES = 3;

/**
 * Whether a request's size caused a reset. A wrong guess could duplicate lines, because a broker that has appended a
 * batch does not recognize its halves as duplicates.
 */
export async function isResetForSize(broker: Broker, request: ProduceRequest): Promise<boolean> {
  for (let probe = 0; probe < PROBES; probe += 1) if (!(await resetsOnlyLarge(broker, request))) return false;
  return true;
}

/** One probe: a tiny request must succeed, and one of the same size as `batches` must be reset. Both go to nonexistent partitions. */
async function resetsOnlyLarge(broker: Broker, { batches, timeoutMs }: ProduceRequest): Promise<boolean> {
  const harmless = batches.map((batch, at) => ({ ...batch, partition: NO_PARTITION - at }));
  const header = sealBatchHeader({
    records: EMPTY_RECORD,
    count: 1,
    compression: "none",
    baseTimestampMs: -1,
    maxTimestampMs: -1,
    producer: NO_PRODUCER,
  });
  const tiny = harmless.slice(0, 1).map((batch) => ({ ...batch, parts: [header, EMPTY_RECORD] }));
  let hasTinyPassed = false;
  try {
    const connection = await broker.connection();
    await connection.request(produceApiFor(tiny), { timeoutMs, batches: tiny });
    hasTinyPassed = true;
    await connection.request(produceApiFor(harmless), { timeoutMs, batches: harmless });
    return false;
  } catch (error) {
    return hasTinyPassed && isConnectionReset(error);
  }
}
