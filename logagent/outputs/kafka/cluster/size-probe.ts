import { NO_PRODUCER, sealBatchHeader } from "../../../pipeline/encode/batch-header.ts";
import { isCutOff } from "../kafka-errors.ts";
import type { ProduceRequest } from "../protocol/produce.ts";
import { produceApiFor } from "../protocol/produce.ts";
import type { Broker } from "./broker.ts";

/** No topic has this partition, or those right below it. */
const NO_PARTITION = 0x7fff_ffff;
/** One record without key, value and headers. */
const EMPTY_RECORD = Buffer.of(12, 0, 0, 0, 1, 1, 0);

/**
 * Was a request cut off for its size? A tiny request has to pass, and one of the same size has to be cut off again. Both go to
 * partitions that do not exist. A wrong guess would repeat lines, because a broker that has written a batch does not know its halves.
 */
export async function isCutForSize(broker: Broker, { batches, timeoutMs }: ProduceRequest): Promise<boolean> {
  const harmless = batches.map((batch, at) => ({ ...batch, partition: NO_PARTITION - at }));
  const header = sealBatchHeader({
    records: EMPTY_RECORD,
    count: 1,
    compression: "none",
    baseTimestampMs: -1,
    maxTimestampMs: -1,
    stamp: NO_PRODUCER,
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
    return hasTinyPassed && isCutOff(error);
  }
}
