import type { Destination } from "./destination.ts";
import { keyRuns } from "./key-runs.ts";
import { keptBytesPerLine } from "./line-overhead.ts";
import { partitionHash } from "./partition-for.ts";
import type { Delivery } from "./port.ts";
import type { Share } from "./topic-queues.ts";

/** Splits a delivery by key, and computes each slice's partition hash and memory charge. */
export function sharesOf(
  delivery: Delivery,
  destination: Pick<Destination, "lineOverheadBytes">,
): readonly Share[] {
  return keyRuns(delivery.spans).map(({ spans, key }) => {
    const share = spans === delivery.spans ? delivery : { ...delivery, spans };
    const lineOverheadBytes = destination.lineOverheadBytes(share) + keptBytesPerLine(spans);
    return {
      delivery: share,
      key,
      hash: partitionHash(delivery.file, key),
      lineOverheadBytes,
      chargedBytes: spans.to - spans.from + spans.count * lineOverheadBytes,
    };
  });
}
