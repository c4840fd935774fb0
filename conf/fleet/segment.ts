/** The unit in which an agent accounts for what it has delivered, and in which `logctl verify` counts Kafka's records. */
import { z } from "zod";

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
  /** The sum of the records' offsets, modulo 2^32. It shows when a duplicate makes up for a missing record. */
  checksum: count,
  /** Records that the entry's rules dropped. */
  filtered: count,
  /** Those of `records` that the sink rejected permanently. */
  rejected: count,
  /** It is not in the delivery log. It was counted from the file, with rules that may have changed since. */
  isRecounted: z.boolean().optional(),
  /** Why its records can't be counted: `gap` if the delivery log lacks it, or `no-headers`. Newer agents may have more codes. */
  unknown: z.string().optional(),
});

export type Segment = Readonly<z.output<typeof segmentSchema>>;

export function addToChecksum(checksum: number, sum: number): number {
  return (checksum + sum) >>> 0;
}

export function canMerge(first: Segment, second: Segment): boolean {
  return (
    first.to === second.from &&
    first.unknown === second.unknown &&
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
    checksum: addToChecksum(first.checksum, second.checksum),
    filtered: first.filtered + second.filtered,
    rejected: first.rejected + second.rejected,
  };
}
