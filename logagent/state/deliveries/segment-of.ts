import { addToChecksum } from "../../../conf/fleet/segment.ts";
import { type Delivery, topicsOf } from "../../outputs/output.ts";
import type { FileSegment } from "./segment-codec.ts";

/** Summarizes a delivery for the delivery log. `filtered` is the number of records that the rules dropped from it. */
export function segmentOf(delivery: Delivery, filtered: number): FileSegment {
  const { file, spans, readAtMs, headers } = delivery;
  const { base, count, starts, positions = starts, from, to } = spans;
  let sum = 0;
  for (let record = 0; record < count; record++) sum += positions[record]!;
  return {
    file: file.id,
    path: file.path,
    topics: [...topicsOf(delivery)],
    from,
    to,
    firstMs: Math.floor(readAtMs),
    lastMs: Math.floor(readAtMs),
    records: count,
    checksum: addToChecksum(sum, count * (base % 2 ** 32)),
    filtered,
    rejected: 0,
    unknown: headers ? undefined : 'the entry has "headers": false',
  };
}
