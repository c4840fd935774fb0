// Keeps a host's watermarks and gaps small enough to store. Merging only makes a watermark earlier, and a gap wider.
import { ANY_TOPIC, earliestOf, type Gap, type TopicWatermark } from "../../../conf/fleet/watermark.ts";

const TOPICS_MAX = 64;
const GAPS_MAX = 32;

/** The earliest watermark of each topic. */
export class TopicTimes {
  readonly #times = new Map<string, number>();
  readonly #patterns: readonly TopicWatermark[];

  constructor(all: readonly TopicWatermark[]) {
    for (const { topic, throughMs } of all)
      this.#times.set(topic, Math.min(throughMs, this.#times.get(topic) ?? throughMs));
    this.#patterns = this.all.filter(({ topic }) => topic.includes(ANY_TOPIC));
  }

  get all(): TopicWatermark[] {
    return Array.from(this.#times, ([topic, throughMs]) => ({ topic, throughMs }));
  }

  /** Earliest first. The topics beyond the limit share one watermark. */
  get limited(): TopicWatermark[] {
    const sorted = this.all.sort((a, b) => a.throughMs - b.throughMs).slice(0, TOPICS_MAX + 1);
    return sorted.map((one, index) => (index < TOPICS_MAX ? one : { ...one, topic: ANY_TOPIC }));
  }

  /** 0 if no watermark applies to the topic. */
  throughMs(topic: string): number {
    const own = this.#times.get(topic);
    const candidates = topic.includes(ANY_TOPIC) ? this.all : this.#patterns;
    const ofOthers = earliestOf(candidates, topic)?.throughMs ?? own ?? 0;
    return Math.min(own ?? ofOthers, ofOthers);
  }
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
