/** Finds the records that Kafka lacks of one segment, from an exact count. */
import { recordKey, splitRecordKey } from "../../../conf/fleet/segment.ts";
import { type AbsentRange, joinRanges } from "./report.ts";
import type { Tally } from "./tally.ts";

/**
 * What the counts alone show: the whole segment, for each topic that lacks records. A topic has extra records if the
 * bytes were also shipped or replayed under other rules.
 */
export function rangesByCounts(tally: Tally): {
  readonly ranges: readonly AbsentRange[];
  readonly hasExtraRecords: boolean;
} {
  const { from, to, topics: all, records } = tally.segment;
  const differing = tally.byTopic().filter(({ matches }) => !matches);
  // The records that 0.3.0 logged are not counted by topic.
  const isPooled = differing.some(({ expected }) => expected === undefined);
  const parts = isPooled
    ? [
        {
          topics: differing.map(({ topic }) => topic),
          absent: records - tally.records,
          present: differing.reduce((sum, { found }) => sum + found, 0),
        },
      ]
    : differing.map(({ topic, found, expected = 0 }) => ({
        topics: [topic],
        absent: expected - found,
        present: found,
      }));
  const ranges = parts.flatMap(({ topics, absent, present }) => {
    // The checksum differs, so with as many records as expected, at least one is the wrong one.
    const atLeast = absent === 0 ? 1 : absent;
    const routes = all.length > 1 && { routes: topics.map((topic) => all.indexOf(topic)) };
    return atLeast > 0
      ? { from, to, records: atLeast, isExact: present === 0, present, topics, ...routes }
      : [];
  });
  return { ranges, hasExtraRecords: parts.some(({ absent }) => absent < 0) };
}

/** The exact ranges, from the keys of the segment's records. With `spansRoutes`, records of other topics don't end a range. */
export function rangesByKeys(
  { segment: { from, to, topics }, found }: Tally,
  keys: readonly number[],
  { spansRoutes }: { readonly spansRoutes: boolean },
): readonly AbsentRange[] {
  const isRouted = spansRoutes && topics.length > 1;
  const groups = Map.groupBy(keys.map(splitRecordKey), ({ topicIndex }) => (isRouted ? topicIndex : 0));
  const ranges = [...groups.values()].flatMap((records) =>
    records.flatMap(({ offset, topicIndex }, index) => {
      if (found?.has(recordKey(offset - from, topicIndex))) return [];
      return {
        from: index === 0 ? from : offset,
        to: records[index + 1]?.offset ?? to,
        records: 1,
        isExact: true,
        present: 0,
        topics: topics.slice(topicIndex, topicIndex + 1),
        ...(isRouted && { routes: [topicIndex] }),
      };
    }),
  );
  joinRanges(ranges);
  return ranges;
}
