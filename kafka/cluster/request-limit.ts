import { isConnectionReset } from "../errors.ts";
import { type ProduceRequest, produceApiFor } from "../protocol/produce.ts";
import { NO_PRODUCER, sealBatchHeader } from "../records/batch-header.ts";
import type { Broker } from "./broker.ts";

/** A smaller request is assumed never to exceed a broker's limit. */
const REQUEST_BYTES_MIN = 16 * 1024;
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
  /** The size of the request that was last reset. Undefined once a request or a probe of that size has passed. */
  #suspect: { readonly bytes: number; probeResets: number } | undefined;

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
    if (this.#suspect !== undefined && bytes >= this.#suspect.bytes) this.#suspect = undefined;
    if (this.#limit !== undefined && bytes > this.#limit.bytes) this.#limit = { ...this.#limit, bytes };
  }

  /**
   * Call this after a reset, with the size of the largest request in flight. Returns whether that size is the cause. A wrong guess
   * could duplicate lines, because a broker that has appended a batch does not recognize its halves as duplicates.
   *
   * The first reset of a large request is only noted. After an inconclusive probe, the next call goes on counting, because a proxy
   * may never accept enough connections in a row.
   */
  async isTooLarge(bytes: number, probe: () => Promise<ProbeResult>): Promise<boolean> {
    if (bytes <= REQUEST_BYTES_MIN) return false;
    const before = this.#suspect;
    // Larger probes say nothing about this size.
    const probeResets = before !== undefined && bytes >= before.bytes ? before.probeResets : 0;
    const suspect = { bytes, probeResets };
    this.#suspect = suspect;
    if (before === undefined) return false;
    for (; suspect.probeResets < PROBE_RESETS_MIN; suspect.probeResets += 1) {
      const result = await probe();
      if (result === "passed") this.#suspect = undefined;
      if (result !== "reset") return false;
    }
    suspect.probeResets = 0;
    return true;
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

/** Sends a tiny request, and then one of the same size as `request`. Both go to nonexistent partitions. */
export async function probeSize(broker: Broker, request: ProduceRequest): Promise<ProbeResult> {
  const { batches, timeoutMs, transaction } = request;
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
    await connection.request(produceApiFor(harmless, transaction), { ...request, batches: harmless });
    return "passed";
  } catch (error) {
    return hasTinyPassed && isConnectionReset(error) ? "reset" : "inconclusive";
  }
}
