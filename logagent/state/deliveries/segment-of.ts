import { addToChecksum } from "../../../conf/fleet/segment.ts";
import { type Delivery, topicsOf } from "../../outputs/output.ts";
import type { FileSegment } from "./segment-codec.ts";

/** Summarizes a delivery for the delivery log. Records before `loggedTo` are left out. */
export function segmentOf(
  delivery: Delivery,
  { filtered, loggedTo }: { readonly filtered: number; readonly loggedTo: number },
): FileSegment {
  const { file, spans, readAtMs, headers } = delivery;
  const { base, count, starts, positions = starts, from, to } = spans;
  let [first, sum] = [0, 0];
  if (loggedTo > from) while (first < count && base + positions[first]! < loggedTo) first++;
  const records = count - first;
  for (let record = first; record < count; record++) sum += positions[record]!;
  const topics = topicsOf(delivery);
  const indexOfRoute = delivery.topics?.map((topic) => topics.indexOf(topic)) ?? [];
  const topicSum = spans.routes
    ?.subarray(first, count)
    .reduce((all, route) => all + (indexOfRoute[route] ?? 0), 0);
  return {
    file: file.id,
    path: file.path,
    topics: [...topics],
    from: Math.max(from, loggedTo),
    to,
    firstMs: Math.floor(readAtMs),
    lastMs: Math.floor(readAtMs),
    records,
    checksum: addToChecksum(sum, records * (base % 2 ** 32), topicSum),
    filtered,
    rejected: 0,
    unknown: headers ? undefined : "no-headers",
  };
}
