/** The unit in which an agent accounts for what it has delivered, and in which `logctl verify` counts Kafka's records. */
import { z } from "zod";
import { fmix32 } from "../../base/fmix32.ts";

const count = z.int().min(0);

/** A byte range of one file that the sink has acknowledged. */
export const segmentSchema = z.object({
  from: count,
  to: count,
  /** When its first and last bytes were read, in milliseconds since the Unix epoch. The records have these timestamps. */
  firstMs: z.number(),
  lastMs: z.number(),
  /** The topics that its records may be in. */
  topics: z.array(z.string()),
  records: count,
  /** See {@link addToChecksum}. It shows when a duplicate, or a record in the wrong topic, makes up for a missing one. */
  checksum: count,
  /** With several topics: the `records` and `checksum` of each. Absent if 0.3.0 logged a part of the segment. */
  byTopic: z.array(z.tuple([count, count])).optional(),
  /** Records that the entry's filters dropped. */
  filtered: count,
  /** Records that `sample` left out, and that `rateLimit` skipped. Absent if there are none, and for older agents. */
  sampled: count.optional(),
  skipped: count.optional(),
  /** The number of `records` that the sink rejected permanently. */
  rejected: count,
  /** The segment is not in the delivery log, and was counted from the file, with rules that may have changed since. */
  isRecounted: z.boolean().optional(),
  /**
   * Why its records can't be counted: `gap` if the delivery log lacks it, `no-headers`, or `other-destination`. Newer agents
   * may have more codes.
   */
  unknown: z.string().optional(),
  /** With `other-destination`: what has acknowledged the records, in words. */
  destination: z.string().optional(),
});

export type Segment = Readonly<z.output<typeof segmentSchema>>;

/** An entry has fewer routes. */
const TOPICS_MAX = 256;

/** One number for a record's offset and the index of its topic in the segment's `topics`. Keys ascend with the offsets. */
export function recordKey(offset: number, topicIndex: number): number {
  return offset * TOPICS_MAX + topicIndex;
}

export function splitRecordKey(key: number): { readonly offset: number; readonly topicIndex: number } {
  return { offset: Math.floor(key / TOPICS_MAX), topicIndex: key % TOPICS_MAX };
}

/**
 * A checksum is the sum of a hash of each record's offset and topic, modulo 2^32. Plain offsets would often give other
 * lines the same sum.
 */
export function addToChecksum(checksum: number, offset: number, topicIndex: number): number {
  return (checksum + fmix32((offset + Math.imul(topicIndex, 0x9e3779b1)) | 0)) >>> 0;
}

export function checksumOfKeys(keys: readonly number[]): number {
  return keys
    .map(splitRecordKey)
    .reduce((sum, { offset, topicIndex }) => addToChecksum(sum, offset, topicIndex), 0);
}

/** The `records`, `checksum` and `byTopic` of a segment with these keys. */
export function countsOfKeys(
  keys: readonly number[],
  topics: readonly string[],
): Pick<Segment, "records" | "checksum" | "byTopic"> {
  const ofTopics = Map.groupBy(keys, (key) => splitRecordKey(key).topicIndex);
  const byTopic = topics.map((_, index): [number, number] => {
    const own = ofTopics.get(index) ?? [];
    return [own.length, checksumOfKeys(own)];
  });
  return { records: keys.length, checksum: checksumOfKeys(keys), ...(topics.length > 1 && { byTopic }) };
}

/** The records of its bytes that were not shipped, and that a replay may have added. */
export function withheldOf({ filtered, sampled = 0, skipped = 0 }: Segment): number {
  return filtered + sampled + skipped;
}

export function canMerge(first: Segment, second: Segment): boolean {
  return (
    first.to === second.from &&
    first.unknown === second.unknown &&
    first.destination === second.destination &&
    first.topics.length === second.topics.length &&
    first.topics.every((topic, index) => topic === second.topics[index])
  );
}

/** Requires {@link canMerge}. */
export function merged<First extends Segment>(first: First, second: Segment): First {
  return {
    ...first,
    to: second.to,
    firstMs: Math.min(first.firstMs, second.firstMs),
    lastMs: Math.max(first.lastMs, second.lastMs),
    records: first.records + second.records,
    checksum: (first.checksum + second.checksum) >>> 0,
    filtered: first.filtered + second.filtered,
    rejected: first.rejected + second.rejected,
    ...(first.byTopic && {
      byTopic: second.byTopic?.map(([records, checksum], index) => {
        const [moreRecords = 0, otherChecksum = 0] = first.byTopic?.[index] ?? [];
        return [records + moreRecords, (checksum + otherChecksum) >>> 0];
      }),
    }),
    ...((first.sampled ?? second.sampled) && { sampled: (first.sampled ?? 0) + (second.sampled ?? 0) }),
    ...((first.skipped ?? second.skipped) && { skipped: (first.skipped ?? 0) + (second.skipped ?? 0) }),
  };
}
