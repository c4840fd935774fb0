import type { RuntimeStamps } from "../pipeline/framing/runtime-stamps.ts";
import type { LineSpans, PartMark } from "../pipeline/framing/types.ts";

/** Consecutive lines with the same key, or without a key. They go to the same partition. */
export interface KeyRun {
  readonly spans: LineSpans;
  readonly key: Buffer | undefined;
}

/** Splits the spans wherever the key changes. Together the runs cover the same file range. */
export function keyRuns(spans: LineSpans): readonly KeyRun[] {
  const { keys, count } = spans;
  if (keys === undefined) return [{ spans, key: undefined }];
  if (keys instanceof Uint8Array) return [{ spans, key: keys }];
  const runs: KeyRun[] = [];
  const { parts = [] } = spans;
  let marked = 0;
  for (let first = 0; first < count; ) {
    const key = keys[first];
    let end = first + 1;
    while (end < count && isSame(keys[end], key)) end += 1;
    const firstMarked = marked;
    while (marked < parts.length && parts[marked]!.record < end) marked += 1;
    runs.push({
      spans: sliceSpans(spans, { first, end, key, parts: parts.slice(firstMarked, marked) }),
      key,
    });
    first = end;
  }
  return runs;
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

function sliceSpans(spans: LineSpans, { first, end, key, parts }: Run): LineSpans {
  const { bytes, base, count, starts, ends, positions, stamps } = spans;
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
