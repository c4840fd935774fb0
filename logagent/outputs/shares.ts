import type { Destination } from "./destination.ts";
import { keyRuns } from "./key-runs.ts";
import { bookkeepingBytesPerLine } from "./line-overhead.ts";
import { partitionHash } from "./partition-for.ts";
import type { Delivery } from "./port.ts";

/** Consecutive lines of a delivery that go to one partition. */
export interface PartitionSlice {
  readonly delivery: Delivery;
  readonly key: Buffer | undefined;
  /** The partition is `hash % partitions`. */
  readonly hash: number;
  /** Memory charged per line on top of its file bytes. */
  readonly lineOverheadBytes: number;
  readonly chargedBytes: number;
}

/** Splits a delivery by key, and computes each slice's partition hash and memory charge. */
export function splitByPartition(
  delivery: Delivery,
  destination: Pick<Destination, "lineOverheadBytes">,
): readonly PartitionSlice[] {
  return keyRuns(delivery.spans).map(({ spans, key }) => {
    const slice = spans === delivery.spans ? delivery : { ...delivery, spans };
    const lineOverheadBytes = destination.lineOverheadBytes(slice) + bookkeepingBytesPerLine(spans);
    return {
      delivery: slice,
      key,
      hash: partitionHash(delivery.file, key),
      lineOverheadBytes,
      chargedBytes: spans.to - spans.from + spans.count * lineOverheadBytes,
    };
  });
}
