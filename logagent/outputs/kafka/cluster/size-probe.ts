import { NO_PRODUCER, sealBatchHeader } from "../../../pipeline/encode/batch-header.ts";
import { isConnectionReset } from "../kafka-errors.ts";
import type { ProduceRequest } from "../protocol/produce.ts";
import { produceApiFor } from "../protocol/produce.ts";
import type { Broker } from "./broker.ts";

/** No topic has this partition or those just below it. */
const NO_PARTITION = 0x7fff_ffff;
/** One record with an empty body: no key, value or headers. */
const EMPTY_RECORD = Buffer.of(12, 0, 0, 0, 1, 1, 0);

/**
 * Probes whether a request's size caused a reset: a tiny request must succeed, and one of the same size must be reset
 * again. Both go to nonexistent partitions. A wrong guess could duplicate lines, because a broker that has appended a
 * batch does not recognize its halves as duplicates.
 */
export async function isResetForSize(
  broker: Broker,
  { batches, timeoutMs }: ProduceRequest,
): Promise<boolean> {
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
