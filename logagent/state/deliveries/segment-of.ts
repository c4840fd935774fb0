import { simdModule } from "../../../base/simd/module.ts";
import { addToChecksum } from "../../../conf/fleet/segment.ts";
import { type Delivery, topicsOf } from "../../outputs/output.ts";
import { type FileSegment, LAG_MS } from "./segment-codec.ts";

/** For fewer records, loading and calling WebAssembly costs more than it saves. */
const SIMD_RECORDS_MIN = 64;

export type Withheld = Pick<FileSegment, "filtered" | "sampled" | "skipped" | "writtenSinceMs">;

/** Summarizes a delivery for the delivery log. Records before `loggedTo` are left out. */
export function segmentOf(
  delivery: Delivery,
  { filtered, sampled, skipped, writtenSinceMs = delivery.readAtMs }: Withheld,
  { selection, loggedTo }: Pick<FileSegment, "selection"> & { readonly loggedTo: number },
): FileSegment {
  const { file, spans, readAtMs, headers } = delivery;
  const { base, count, starts, positions = starts, routes, from, to } = spans;
  let first = 0;
  if (loggedTo > from) while (first < count && base + positions[first]! < loggedTo) first++;
  const topics = topicsOf(delivery);
  const indexOfRoute = delivery.topics?.map((topic) => topics.indexOf(topic)) ?? [];
  const byTopic = topics.length > 1 ? topics.map((): [number, number] => [0, 0]) : undefined;
  const suitsSimd = routes === undefined && byTopic === undefined && count - first >= SIMD_RECORDS_MIN;
  let checksum = suitsSimd ? simdChecksum(base, positions.subarray(first, count)) : undefined;
  if (checksum === undefined) {
    checksum = 0;
    for (let record = first; record < count; record++) {
      const topicIndex = routes === undefined ? 0 : (indexOfRoute[routes[record]!] ?? 0);
      const hash = addToChecksum(0, base + positions[record]!, topicIndex);
      checksum = (checksum + hash) >>> 0;
      const own = byTopic?.[topicIndex];
      if (own === undefined) continue;
      own[0] += 1;
      own[1] = (own[1] + hash) >>> 0;
    }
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
    filtered,
    rejected: 0,
    unknown: headers ? undefined : "no-headers",
    ...(byTopic && { byTopic }),
    ...(sampled && { sampled }),
    ...(skipped && { skipped }),
    ...(selection && { selection }),
    ...(writtenSinceMs < readAtMs - LAG_MS && { writtenSinceMs: Math.floor(writtenSinceMs) }),
  };
}

/**
 * The checksum of records with one topic, or undefined if the caller must compute it. For raw lines, no other JavaScript
 * runs for each line, and V8 only interprets during the agent's first second.
 */
function simdChecksum(base: number, positions: Uint32Array): number | undefined {
  const simd = simdModule();
  if (simd === undefined) return undefined;
  let sum = 0;
  for (let first = 0; first < positions.length; first += simd.positions.length) {
    const some = positions.subarray(first, first + simd.positions.length);
    simd.positions.set(some);
    sum = simd.exports.sumPositions(some.length, base, sum);
  }
  return sum >>> 0;
}
