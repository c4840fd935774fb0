// Keeps a host's watermarks and gaps small enough to store. Merging only makes a watermark earlier, and a gap wider.
import {
  ANY_TOPIC,
  type EntryWatermark,
  type Gap,
  gapSchema,
  type HostWatermarks,
  type TopicWatermark,
} from "../../../conf/fleet/watermark.ts";
import { type GapItem, isOpen } from "../../state/losses/ledger.ts";
import { type LedgerItem, mergeItems } from "../../state/losses/ledger-item.ts";

export const TOPICS_MAX = 64;
/** Unless more topics have one. */
const GAPS_MAX = 48;
/** Readers accept 64 KiB, with the topics. */
const BYTES_MAX = { open: 32 * 1024, acknowledged: 6 * 1024, entries: 4 * 1024 } as const;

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

/** If there are too many, those that are furthest behind. */
export function limitedEntries(entries: readonly EntryWatermark[]): EntryWatermark[] {
  const behindLast = entries.toSorted((a, b) => b.throughMs - a.throughMs);
  return lastWithin(behindLast, BYTES_MAX.entries);
}

/** The published form. If it is too large, it first loses its details. Only with hundreds of topics do the oldest gaps lose their topics. */
export function publishedGaps(items: readonly GapItem[]): Pick<HostWatermarks, "gaps" | "acknowledged"> {
  const acknowledged = lastWithin(
    mergeItems(
      items.filter((item) => !isOpen(item)),
      GAPS_MAX,
    ).map(gapOf),
    BYTES_MAX.acknowledged,
  );
  return {
    gaps: limitedGaps(mergeItems(items.filter(isOpen), GAPS_MAX)),
    ...(acknowledged.length > 0 && { acknowledged }),
  };
}

function limitedGaps(items: readonly LedgerItem[]): Gap[] {
  const detailed = lastWithin(items.map(gapOf), BYTES_MAX.open);
  if (detailed.length === items.length) return detailed;
  const brief = items.map((item) => ({
    ...item,
    files: undefined,
    fileCount: undefined,
    reason: item.fate ?? "lost",
  }));
  const newest = lastWithin(brief.map(gapOf), BYTES_MAX.open);
  const oldest = brief.slice(0, brief.length - newest.length).map((item) => ({ ...item, topic: ANY_TOPIC }));
  return [...mergeItems(oldest, 0).map(gapOf), ...newest];
}

function lastWithin<Item>(items: readonly Item[], bytesMax: number): Item[] {
  let bytes = 0;
  const lastLeftOut = items.findLastIndex((item) => {
    bytes += Buffer.byteLength(JSON.stringify(item));
    return bytes > bytesMax;
  });
  return items.slice(lastLeftOut + 1);
}

/** Drops the fields that only the agent uses. */
function gapOf(item: LedgerItem): Gap {
  return gapSchema.parse(item);
}
