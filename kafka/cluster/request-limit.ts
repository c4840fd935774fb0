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
/** On a link that keeps failing, a reset may hit a probe by chance. A size limit lets none pass. */
const PROBE_RESETS_MIN = 3;

/** What became of a probe's large request. It is inconclusive if the connection failed before that, or in another way. */
type ProbeResult = "passed" | "reset" | "inconclusive";

/** Estimates a broker's request size limit. A broker does not respond to a larger request; it closes the connection. */
export class RequestLimit {
  readonly #configuredBytes: number;
  #limit: { readonly bytes: number; readonly atMs: number } | undefined;
  /** The time of the last reset, and the largest request that has succeeded since. */
  #lastReset = { atMs: Number.NEGATIVE_INFINITY, passedBytes: 0 };
  /** How many probes were reset since one has passed, or since the last limit was confirmed. */
  #probeResets = 0;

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
    const isRepeated = nowMs - before.atMs < RESET_WINDOW_MS;
    if (!isRepeated) this.#probeResets = 0;
    return isRepeated && bytes > Math.max(REQUEST_BYTES_MIN, before.passedBytes);
  }

  /**
   * Whether a request's size caused a reset. A wrong guess could duplicate lines, because a broker that has appended a batch
   * does not recognize its halves as duplicates. After an inconclusive probe, the next call goes on counting, because a proxy may
   * never accept enough connections in a row.
   */
  async confirm(probe: () => Promise<ProbeResult>): Promise<boolean> {
    let result: ProbeResult;
    do {
      result = await probe();
      if (result === "inconclusive") return false;
      this.#probeResets += 1;
    } while (result === "reset" && this.#probeResets < PROBE_RESETS_MIN);
    this.#probeResets = 0;
    return result === "reset";
  }

  /** Call when probes have confirmed that `bytes` is too large. */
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

/** Sends a tiny request, and then one of the same size as `batches`. Both go to nonexistent partitions. */
export async function probeSize(
  broker: Broker,
  { batches, timeoutMs }: ProduceRequest,
): Promise<ProbeResult> {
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
    return "passed";
  } catch (error) {
    return hasTinyPassed && isConnectionReset(error) ? "reset" : "inconclusive";
  }
}
