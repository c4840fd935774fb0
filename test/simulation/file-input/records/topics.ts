import type { Topics } from "../../../../ctl/fleet/verify/count-records.ts";
import type { Delivery } from "../../../../logagent/outputs/output.ts";

export interface KafkaRecord {
  readonly topic: string;
  /** The two parts of `pos`. */
  readonly id: string;
  readonly offset: number;
  readonly value: string;
  readonly timestampMs: number;
}

export function recordsOf({ topic, topics, file, spans, readAtMs }: Delivery): KafkaRecord[] {
  const { bytes, base, count, starts, ends, positions = starts, routes } = spans;
  return Array.from({ length: count }, (_, index) => ({
    topic: topics?.[routes?.[index] ?? 0] ?? topic,
    id: file.id,
    offset: base + (positions[index] as number),
    value: bytes.toString("latin1", starts[index], ends[index]),
    timestampMs: Math.floor(readAtMs),
  }));
}

export function posOf({ id, offset }: KafkaRecord): string {
  return `${id}:${offset}`;
}

/** A consumer of these records, for `logctl verify`. Each topic has one partition, and keeps everything. */
export function consumerOf(records: readonly KafkaRecord[]): Topics {
  const byTopic = Map.groupBy(records, ({ topic }) => topic);
  return {
    clusterId: async () => "model",
    retentionOf: async () => ({ expiredMs: 0, mayBeExpiredMs: 0, isCompacted: false }),
    startsOf: async (topic) => [{ offset: 0, oldestMs: byTopic.get(topic)?.[0]?.timestampMs }],
    rangesOf: async (topic) => [{ topic, partition: 0, from: 0, to: byTopic.get(topic)?.length ?? 0 }],
    async read({ topic, from, to }, visitor) {
      const some = byTopic.get(topic)?.slice(from, to) ?? [];
      for (const [index, { id, offset, timestampMs }] of some.entries()) {
        visitor.onBatch({ from: from + index, to: from + index + 1, baseTimestampMs: timestampMs });
        visitor.onFile(id, () => undefined);
        visitor.onOffset(offset, () => 0);
      }
      return some.length;
    },
  };
}
