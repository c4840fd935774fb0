import { addToChecksum } from "../../../conf/fleet/segment.ts";
import { type Delivery, topicsOf } from "../../outputs/output.ts";
import type { FileSegment } from "./segment-codec.ts";

/** Summarizes a delivery for the delivery log. Records before `loggedTo` are left out. */
export function segmentOf(
  delivery: Delivery,
  { filtered, loggedTo }: { readonly filtered: number; readonly loggedTo: number },
): FileSegment {
  const { file, spans, readAtMs, headers } = delivery;
  const { base, count, starts, positions = starts, routes, from, to } = spans;
  let first = 0;
  if (loggedTo > from) while (first < count && base + positions[first]! < loggedTo) first++;
  const topics = topicsOf(delivery);
  const indexOfRoute = delivery.topics?.map((topic) => topics.indexOf(topic)) ?? [];
  const byTopic = topics.length > 1 ? topics.map((): [number, number] => [0, 0]) : undefined;
  let checksum = 0;
  for (let record = first; record < count; record++) {
    const topicIndex = routes === undefined ? 0 : (indexOfRoute[routes[record]!] ?? 0);
    const hash = addToChecksum(0, base + positions[record]!, topicIndex);
    checksum = (checksum + hash) >>> 0;
    const own = byTopic?.[topicIndex];
    if (own === undefined) continue;
    own[0] += 1;
    own[1] = (own[1] + hash) >>> 0;
  }
  return {
    file: file.id,
    path: file.path,
    topics: [...topics],
    from: Math.max(from, loggedTo),
    to,
    firstMs: Math.floor(readAtMs),
    lastMs: Math.floor(readAtMs),
    records: count - first,
    checksum,
    ...(byTopic && { byTopic }),
    filtered,
    rejected: 0,
    unknown: headers ? undefined : "no-headers",
  };
}
