// Keeps a host's watermarks and gaps small enough to store. Merging only makes a watermark earlier, and a gap wider.
import { ANY_TOPIC, type Gap, type TopicWatermark } from "../../../conf/fleet/watermark.ts";

const TOPICS_MAX = 64;
const GAPS_MAX = 32;

/** The earliest watermark of each topic. */
export function byTopic(all: readonly TopicWatermark[]): TopicWatermark[] {
  const times = new Map<string, number>();
  for (const { topic, throughMs } of all)
    times.set(topic, Math.min(throughMs, times.get(topic) ?? throughMs));
  return Array.from(times, ([topic, throughMs]) => ({ topic, throughMs }));
}

/** Earliest first. The topics beyond the limit share one watermark. */
export function limitedTopics(topics: readonly TopicWatermark[]): TopicWatermark[] {
  const sorted = topics.toSorted((a, b) => a.throughMs - b.throughMs).slice(0, TOPICS_MAX + 1);
  return sorted.map((one, index) => (index < TOPICS_MAX ? one : { ...one, topic: ANY_TOPIC }));
}

/** `gaps` has the oldest first. */
export function withGap(gaps: readonly Gap[], gap: Gap): Gap[] {
  const overlapping = gaps.find(
    ({ topic, fromMs, toMs }) => topic === gap.topic && toMs >= gap.fromMs && fromMs <= gap.toMs,
  );
  const all = [...gaps.filter((one) => one !== overlapping), overlapping ? merged(overlapping, gap) : gap];
  return all.length <= GAPS_MAX ? all : [merged(all[0]!, all[1]!), ...all.slice(2)];
}

function merged(older: Gap, newer: Gap): Gap {
  return {
    topic: older.topic === newer.topic ? older.topic : ANY_TOPIC,
    fromMs: Math.min(older.fromMs, newer.fromMs),
    toMs: Math.max(older.toMs, newer.toMs),
    reason: older.reason,
  };
}
