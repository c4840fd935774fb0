import type { Destination } from "./destination.ts";
import { keyRuns } from "./key-runs.ts";
import { bookkeepingBytesPerLine } from "./line-overhead.ts";
import { partitionHash } from "./partition-for.ts";
import type { Delivery } from "./port.ts";
import type { PartitionSlice } from "./topic-queues.ts";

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
