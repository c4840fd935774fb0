/** Sets of file offsets, as ascending ranges that don't overlap. */

export type ByteRange = readonly [from: number, to: number];

/** The index of the range that has the offset, or -1. */
export function indexOfOffset(ranges: readonly ByteRange[], offset: number): number {
  const index = firstEndingAfter(ranges, offset);
  return index < ranges.length && ranges[index]![0] <= offset ? index : -1;
}

export function overlaps(ranges: readonly ByteRange[], [from, to]: ByteRange): boolean {
  const next = ranges[firstEndingAfter(ranges, from)];
  return next !== undefined && Math.max(next[0], from) < to;
}

/** An index, or the number of ranges if none ends after the offset. */
function firstEndingAfter(ranges: readonly ByteRange[], offset: number): number {
  let [low, high] = [0, ranges.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (ranges[middle]![1] <= offset) low = middle + 1;
    else high = middle;
  }
  return low;
}

export function hasOffset(ranges: readonly ByteRange[], offset: number): boolean {
  return indexOfOffset(ranges, offset) !== -1;
}

/** Sorts any ranges, joins those that overlap or touch, and drops empty ones. */
export function union(ranges: readonly ByteRange[]): ByteRange[] {
  const joined: [number, number][] = [];
  for (const [from, to] of ranges.toSorted(([a], [b]) => a - b)) {
    const last = joined.at(-1);
    if (last !== undefined && from <= last[1]) last[1] = Math.max(last[1], to);
    else if (from < to) joined.push([from, to]);
  }
  return joined;
}

export function clip(ranges: readonly ByteRange[], [start, end]: ByteRange): ByteRange[] {
  return ranges
    .map(([from, to]): ByteRange => [Math.max(from, start), Math.min(to, end)])
    .filter(([from, to]) => from < to);
}

export function subtract(ranges: readonly ByteRange[], removed: readonly ByteRange[]): ByteRange[] {
  const rest: ByteRange[] = [];
  let next = 0;
  for (const [start, end] of ranges)
    for (let from = start; from < end;) {
      while (next < removed.length && removed[next]![1] <= from) next += 1;
      const [cutFrom, cutTo] = removed[next] ?? [end, end];
      if (cutFrom > from) rest.push([from, Math.min(cutFrom, end)]);
      from = cutTo;
    }
  return rest;
}

export function bytesIn(ranges: readonly ByteRange[]): number {
  return ranges.reduce((sum, [from, to]) => sum + to - from, 0);
}
