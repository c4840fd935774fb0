import { fmix32 } from "../../../base/fmix32.ts";
import type { LineSpans, PartMark, RuntimeStamps } from "../../pipeline/framing/types.ts";
import type { Delivery, ShippedFile } from "../output.ts";
import { bookkeepingBytesPerLine } from "./batch-ledger.ts";
import type { Destination, TopicInfo } from "./destination.ts";

/** 2^32 divided by the golden ratio. It is odd, so its multiples reach every 32-bit value. */
const PROBE_STEP = 0x9e3779b9;

/** The properties of a topic that determine a record's partition. */
export type PartitionLayout = Pick<TopicInfo, "partitions" | "racks">;

/** The properties of a record that determine its partition. See {@link partitionOf}. */
export interface Placement {
  readonly hash: number;
  /** The names of the agent's rack. Undefined if the record has a key, or its partitioner is not rack-aware. */
  readonly localRacks?: readonly string[] | undefined;
}

/** Consecutive lines of a delivery that go to one partition of `delivery.topic`. */
export interface PartitionSlice extends Placement {
  readonly delivery: Delivery;
  readonly key: Buffer | undefined;
  /** Memory charged per line on top of its file bytes. */
  readonly lineOverheadBytes: number;
  readonly chargedBytes: number;
}

/** Splits a delivery by key, route and stripe, and computes each slice's partition hash and memory charge. */
export function splitByPartition(
  delivery: Delivery,
  destination: Pick<Destination, "lineOverheadBytes">,
  rack?: { readonly names: readonly string[] },
): readonly PartitionSlice[] {
  const localRacks = delivery.isRackAware ? rack?.names : undefined;
  return partitionRuns(delivery.spans, delivery.stripeSize).map(({ spans, key, route, stripe = 0 }) => {
    const topic = delivery.topics?.[route] ?? delivery.topic;
    const slice = spans === delivery.spans ? delivery : { ...delivery, topic, spans };
    const lineOverheadBytes = destination.lineOverheadBytes(slice) + bookkeepingBytesPerLine(spans);
    return {
      delivery: slice,
      key,
      hash: partitionHash(delivery.file, key) + stripe,
      localRacks: key === undefined ? localRacks : undefined,
      lineOverheadBytes,
      chargedBytes: spans.to - spans.from + spans.count * lineOverheadBytes,
    };
  });
}

export function chargeOf(slices: readonly PartitionSlice[]): number {
  return slices.reduce((sum, slice) => sum + slice.chargedBytes, 0);
}

/**
 * `hash % partitions`. For a rack-aware record, the hash also seeds an endless sequence of further partitions, and the
 * first local one is chosen. So files spread evenly, and when a reassignment makes a partition local or remote, only
 * the files that enter or leave that partition move. KIP-1123 follows the current leaders instead, which would move a
 * file at every broker restart.
 */
export function partitionOf({ hash, localRacks }: Placement, layout: PartitionLayout): number {
  const { partitions, racks } = layout;
  let partition = hash % partitions;
  if (localRacks === undefined || !hasLocalPartition(localRacks, layout)) return partition;
  for (let seed = hash; !localRacks.includes(racks?.byPartition[partition] ?? "");) {
    seed = (seed + PROBE_STEP) | 0;
    partition = (fmix32(seed) >>> 0) % partitions;
  }
  return partition;
}

export function hasLocalPartition(localRacks: readonly string[], { racks }: PartitionLayout): boolean {
  return racks !== undefined && localRacks.some((name) => racks.names.has(name));
}

/** Whether every record has the same partition in both. */
export function isSameLayout(a: PartitionLayout, b: PartitionLayout): boolean {
  const [first, second] = [a.racks?.byPartition ?? [], b.racks?.byPartition ?? []];
  return (
    a.partitions === b.partitions &&
    first.length === second.length &&
    first.every((rack, partition) => rack === second[partition])
  );
}

/**
 * The hash that the Java producer's default partitioner computes for the key. Lines without a key are hashed by `ip`
 * and `path`, so the lines of a path stay in order across rotations.
 */
export function partitionHash(file: ShippedFile, key: Uint8Array | undefined): number {
  if (key !== undefined) return murmur2(key) & 0x7fffffff;
  let hash = fileHashes.get(file);
  if (hash === undefined) {
    hash = partitionHash(file, Buffer.from((file.partitionBy ?? file.ip) + file.path));
    fileHashes.set(file, hash);
  }
  return hash;
}

const fileHashes = new WeakMap<ShippedFile, number>();

/** 32-bit MurmurHash2, with the seed of Kafka's default partitioner. */
function murmur2(bytes: Uint8Array): number {
  const m = 0x5bd1e995;
  let h = 0x9747b28c ^ bytes.length;
  let i = 0;
  for (; i + 4 <= bytes.length; i += 4) {
    let k = bytes[i]! | (bytes[i + 1]! << 8) | (bytes[i + 2]! << 16) | (bytes[i + 3]! << 24);
    k = Math.imul(k, m);
    k ^= k >>> 24;
    h = Math.imul(h, m) ^ Math.imul(k, m);
  }
  const rest = bytes.length - i;
  if (rest === 3) h ^= bytes[i + 2]! << 16;
  if (rest >= 2) h ^= bytes[i + 1]! << 8;
  if (rest >= 1) h = Math.imul(h ^ bytes[i]!, m);
  h ^= h >>> 13;
  h = Math.imul(h, m);
  return h ^ (h >>> 15);
}

/** Consecutive lines with the same route and stripe, and the same key or none. They go to the same partition. */
export interface PartitionRun {
  readonly spans: LineSpans;
  readonly key: Buffer | undefined;
  readonly route: number;
  /** Round-robin only: the distance from the partition that the lines would otherwise get. */
  readonly stripe?: number;
}

/** Splits the spans wherever the key, the route or the stripe changes. Together the runs cover the same file range. */
export function partitionRuns(spans: LineSpans, stripeSize?: number): readonly PartitionRun[] {
  const { keys, routes, count } = spans;
  const keyAt = (line: number) => (keys === undefined || keys instanceof Uint8Array ? keys : keys[line]);
  if (routes === undefined && !Array.isArray(keys) && stripeSize === undefined)
    return [{ spans, key: keyAt(0), route: 0 }];
  const stripeOf = stripeSize === undefined ? undefined : stripes(spans, stripeSize);
  const stripeAt = (line: number) =>
    stripeOf === undefined || keyAt(line) !== undefined ? 0 : stripeOf(line);
  const runs: PartitionRun[] = [];
  const { parts = [] } = spans;
  let marked = 0;
  for (let first = 0; first < count;) {
    const key = keyAt(first);
    const route = routes?.[first] ?? 0;
    const stripe = stripeAt(first);
    let end = first + 1;
    while (
      end < count &&
      (routes?.[end] ?? 0) === route &&
      isSame(keyAt(end), key) &&
      stripeAt(end) === stripe
    )
      end += 1;
    const firstMarked = marked;
    while (marked < parts.length && parts[marked]!.record < end) marked += 1;
    runs.push({
      spans: sliceSpans(spans, { first, end, key, parts: parts.slice(firstMarked, marked) }),
      key,
      route,
      ...(stripe > 0 && { stripe }),
    });
    first = end;
  }
  return runs;
}

/**
 * A line's stripe depends only on its offset. So a line that is sent again after a restart goes to the same partition,
 * where a consumer can recognize it. All parts of split lines get stripe 0, which keeps them together and in order.
 */
function stripes(
  { base, starts, positions = starts, parts = [] }: LineSpans,
  size: number,
): (line: number) => number {
  const split = new Set(parts.map(({ record }) => record));
  return (line) => (split.size > 0 && split.has(line) ? 0 : Math.floor((base + positions[line]!) / size));
}

function isSame(a: Buffer | undefined, b: Buffer | undefined): boolean {
  return a === b || (a !== undefined && b !== undefined && a.equals(b));
}

/** Lines [first, end) and their part marks. */
interface Run {
  readonly first: number;
  readonly end: number;
  readonly key: Buffer | undefined;
  readonly parts: readonly PartMark[];
}

/** The lines [first, end), with their keys and part marks. */
export function someLines(spans: LineSpans, first: number, end: number): LineSpans {
  const { keys, parts = [] } = spans;
  const marks = parts.filter(({ record }) => record >= first && record < end);
  const slice = sliceSpans(spans, { first, end, key: undefined, parts: marks });
  return keys === undefined
    ? slice
    : { ...slice, keys: keys instanceof Uint8Array ? keys : keys.slice(first, end) };
}

function sliceSpans(spans: LineSpans, { first, end, key, parts }: Run): LineSpans {
  const { bytes, base, count, starts, ends, positions, stamps, routes } = spans;
  const lineStarts = positions ?? starts;
  const marks = parts.map((mark) => ({ ...mark, record: mark.record - first }));
  return {
    bytes,
    base,
    count: end - first,
    starts: starts.subarray(first, end),
    ends: ends.subarray(first, end),
    ...(positions === undefined ? {} : { positions: positions.subarray(first, end) }),
    ...(stamps === undefined ? {} : { stamps: stampsFrom(stamps, first) }),
    ...(marks.length === 0 ? {} : { parts: marks }),
    ...(key === undefined ? {} : { keys: key }),
    ...(routes === undefined ? {} : { routes: routes.subarray(first, end) }),
    from: first === 0 ? spans.from : base + lineStarts[first]!,
    to: end === count ? spans.to : base + lineStarts[end]!,
  };
}

function stampsFrom(
  { bytes, streams, timeStarts, timeLengths }: RuntimeStamps,
  first: number,
): RuntimeStamps {
  return {
    bytes,
    streams: streams.subarray(first),
    timeStarts: timeStarts.subarray(first),
    timeLengths: timeLengths.subarray(first),
  };
}
