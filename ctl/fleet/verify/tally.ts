/** Counts the records of segments while partitions are read. It keeps nothing per record, unless a count is exact. */
import {
  addToChecksum,
  recordKey,
  type Segment,
  splitRecordKey,
  withheldOf,
} from "../../../conf/fleet/segment.ts";
import type { BatchInfo } from "../../../kafka/consumer/topic-reader.ts";

type HeaderOf = (name: string) => string | undefined;
/** Called with a record of a file that has no tally. */
export type OtherFileVisitor = (headerOf: HeaderOf) => void;

/** What one partition has of one segment. */
interface Share {
  readonly topic: string;
  /** In the segment's `topics`. */
  readonly topicIndex: number;
  readonly partition: number;
  /** The Kafka offsets [from, to) of its batches. */
  readonly from: number;
  to: number;
  /** The highest file offset so far. */
  highest: number;
}

/** One topic's part of a segment. */
export interface TopicCount {
  readonly topic: string;
  /** Distinct records in Kafka. */
  readonly found: number;
  /** Undefined if the delivery log doesn't say. */
  readonly expected: number | undefined;
  readonly matches: boolean;
}

/** What Kafka has of one segment. */
export class Tally {
  readonly file: string;
  readonly segment: Segment;
  /** Distinct records. Unless the count is exact, a record that arrives after a later one counts as a duplicate. */
  records = 0;
  checksum = 0;
  duplicates = 0;
  readonly shares: Share[] = [];
  /**
   * For an exact count: the keys of the records that were found, with offsets relative to the segment, and whether each
   * is counted in `#original`.
   */
  readonly found: Map<number, boolean> | undefined;
  /**
   * For an exact count: only the records with the segment's timestamps. A replay, or another attempt before or after a
   * crash, may have made other records of the same bytes.
   */
  readonly #original = { records: 0, checksum: 0 };

  constructor(file: string, segment: Segment, { isExact = false } = {}) {
    this.file = file;
    this.segment = segment;
    this.found = isExact ? new Map() : undefined;
  }

  /** Whether the count alone proves that every record is there. */
  get matches(): boolean {
    const { records, checksum } = this.segment;
    // A replay of withheld records fills gaps between the others, and only an exact count tells those from duplicates.
    if (this.found === undefined && this.duplicates > 0 && withheldOf(this.segment) > 0) return false;
    const counts = this.found === undefined ? [this] : [this, this.#original];
    return counts.some((one) => one.records === records && one.checksum === checksum);
  }

  /** Requires an exact count. */
  byTopic(): readonly TopicCount[] {
    const {
      from,
      topics,
      records,
      checksum,
      byTopic = topics.length === 1 ? [[records, checksum]] : [],
    } = this.segment;
    const counts = topics.map(() => ({
      all: { records: 0, checksum: 0 },
      original: { records: 0, checksum: 0 },
    }));
    for (const [key, isOriginal] of this.found ?? []) {
      const place = splitRecordKey(key);
      const { all, original } = counts[place.topicIndex]!;
      countRecord(all, from + place.offset, place);
      if (isOriginal) countRecord(original, from + place.offset, place);
    }
    return counts.map(({ all, original }, index) => {
      const [expected, sum] = byTopic[index] ?? [];
      const matches = [all, original].some((one) => one.records === expected && one.checksum === sum);
      return { topic: topics[index]!, found: all.records, expected, matches };
    });
  }

  /**
   * A file's lines reach a partition in order, and a line that is sent again goes to the same partition. So an offset
   * above the partition's highest is new.
   */
  add(offset: number, share: Share): void {
    if (offset > share.highest) {
      share.highest = offset;
      countRecord(this, offset, share);
    } else this.duplicates += 1;
  }

  /** Replaces {@link add} in an exact count. */
  addExactly(offset: number, share: Share, timestampMs: number): void {
    const { from, firstMs, lastMs } = this.segment;
    const key = recordKey(offset - from, share.topicIndex);
    const wasOriginal = this.found?.get(key);
    if (wasOriginal === undefined) countRecord(this, offset, share);
    else this.duplicates += 1;
    if (wasOriginal) return;
    const isOriginal = timestampMs >= firstMs && timestampMs <= lastMs;
    if (isOriginal) countRecord(this.#original, offset, share);
    this.found?.set(key, isOriginal);
  }
}

function countRecord(
  count: { records: number; checksum: number },
  offset: number,
  share: Pick<Share, "topicIndex">,
): void {
  count.records += 1;
  count.checksum = addToChecksum(count.checksum, offset, share.topicIndex);
}

/** Assigns the records of one partition to their tallies. */
export class PartitionCounter {
  readonly #byFile: ReadonlyMap<string, readonly Tally[]>;
  readonly #topic: string;
  readonly #partition: number;
  readonly #onOtherFile: OtherFileVisitor | undefined;
  #batch: BatchInfo = { from: 0, to: 0, baseTimestampMs: 0 };
  #ofFile: readonly Tally[] = [];
  #current: { readonly tally: Tally; readonly share: Share } | undefined;

  /** Each file's tallies are sorted, and don't overlap. */
  constructor(
    byFile: ReadonlyMap<string, readonly Tally[]>,
    place: { readonly topic: string; readonly partition: number },
    onOtherFile?: OtherFileVisitor,
  ) {
    this.#onOtherFile = onOtherFile;
    this.#byFile = byFile;
    this.#topic = place.topic;
    this.#partition = place.partition;
  }

  onBatch(batch: BatchInfo): void {
    this.#batch = batch;
    this.#current = undefined;
  }

  onFile(id: string, headerOf: HeaderOf): void {
    this.#ofFile = this.#byFile.get(id) ?? [];
    if (this.#ofFile.length === 0) this.#onOtherFile?.(headerOf);
    this.#current = undefined;
  }

  onOffset(offset: number, timestampDelta: () => number): void {
    const segment = this.#current?.tally.segment;
    if (segment === undefined || offset < segment.from || offset >= segment.to)
      this.#current = this.#find(offset);
    if (this.#current === undefined) return;
    const { tally, share } = this.#current;
    if (tally.found === undefined) tally.add(offset, share);
    else tally.addExactly(offset, share, this.#batch.baseTimestampMs + timestampDelta());
  }

  #find(offset: number): { readonly tally: Tally; readonly share: Share } | undefined {
    const [tallies, topic, partition] = [this.#ofFile, this.#topic, this.#partition];
    let [low, high] = [0, tallies.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (tallies[middle]!.segment.to <= offset) low = middle + 1;
      else high = middle;
    }
    const tally = tallies[low];
    if (tally === undefined || offset < tally.segment.from || !tally.segment.topics.includes(topic))
      return undefined;
    let share = tally.shares.findLast((one) => one.partition === partition && one.topic === topic);
    if (share === undefined) {
      share = {
        topic,
        topicIndex: tally.segment.topics.indexOf(topic),
        partition,
        from: this.#batch.from,
        to: this.#batch.to,
        highest: -1,
      };
      tally.shares.push(share);
    }
    share.to = this.#batch.to;
    return { tally, share };
  }
}
