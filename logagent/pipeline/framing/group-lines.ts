import { CLOSED, COMPLETE, type LineJoiner, NO_LINE } from "./joining.ts";
import { LINE_START, type LinePosition, type PartMark } from "./types.ts";

/** So many lines in a row may wait for one that shows whether they belong to the record before them. */
export const DOUBTED_LINES_MAX = 100;

/** Lines that were found, and how to put them together. Positions are indexes into the bytes that they were found in. */
export interface Grouping {
  readonly joiner: LineJoiner;
  /** The bytes of a line, in UTF-8. */
  readonly line: (start: number, end: number) => Uint8Array;
  readonly linesMax: number;
  /** From the start of the first line to the end of the last. */
  readonly bytesMax: number;
  readonly count: number;
  /** Overwritten with the records' starts and ends. */
  readonly starts: Uint32Array;
  readonly ends: Uint32Array;
  /** Lines that are parts of a long one, or truncated: each is a record of its own. */
  readonly apart: ReadonlySet<number>;
  readonly parts: readonly PartMark[];
  readonly position: LinePosition;
  /** No further line comes: what is there belongs together. */
  readonly isEnd: boolean;
}

export interface Groups {
  readonly count: number;
  /** Lines in the records; the others wait for those that follow them. */
  readonly lines: number;
  readonly parts: readonly PartMark[];
  /** What stands at the first line that waits; undefined when none does. */
  readonly position: LinePosition | undefined;
  /** Parts that do not end where their group ends. */
  readonly cuts: number;
  /** Which record each line that is apart has become. */
  readonly records: ReadonlyMap<number, number>;
}

/** Puts lines that belong together into one record each: from the start of the first to the end of the last. */
export function groupLines(grouping: Grouping): Groups {
  const { starts, ends, count, apart } = grouping;
  const parts: PartMark[] = [];
  const records = new Map<number, number>();
  const kinds = new Uint8Array(count);
  const marks = new Map(grouping.parts.map((mark) => [mark.record, mark]));
  let part = grouping.position.within === "group" ? grouping.position.part : 1;
  let record = 0;
  let first = 0;
  let cuts = 0;
  while (first < count) {
    if (apart.has(first)) {
      const mark = marks.get(first);
      if (mark !== undefined) parts.push({ ...mark, record });
      records.set(first, record);
      starts[record] = starts[first]!;
      ends[record++] = ends[first++]!;
      part = 1;
      continue;
    }
    const { next, end } = endOfGroup(grouping, kinds, first);
    if (end === "open") break;
    if (end === "limit" || part > 1) parts.push({ record, part, isLast: end === "whole", of: "group" });
    part = end === "limit" ? part + 1 : 1;
    if (end === "limit") cuts += 1;
    starts[record] = starts[first]!;
    ends[record++] = ends[next - 1]!;
    first = next;
  }
  const position = first < count ? positionIn(part) : undefined;
  return { count: record, lines: first, parts, position, cuts, records };
}

function positionIn(part: number): LinePosition {
  return part > 1 ? { part, within: "group" } : LINE_START;
}

interface GroupEnd {
  /** The first line behind the group. */
  readonly next: number;
  readonly end: "whole" | "limit" | "open";
}

/** What a group is depends on its own lines and on those that end it, never on what was there before it. */
function endOfGroup(grouping: Grouping, kinds: Uint8Array, first: number): GroupEnd {
  const { joiner, linesMax, bytesMax, count, starts, ends, apart, isEnd } = grouping;
  let state = joiner.begin(kindOf(grouping, kinds, first));
  // Behind the last line that belongs to the group for certain.
  let sure = first + 1;
  for (let next = first + 1; ; next++) {
    if (state === CLOSED) return { next, end: "whole" };
    if (!joiner.inDoubt(state)) sure = next;
    if (next === count && !isEnd) return { next, end: "open" };
    const isAlone = next === count || apart.has(next);
    const after = joiner.join(state, isAlone ? NO_LINE : kindOf(grouping, kinds, next));
    if (after === COMPLETE) return { next, end: "whole" };
    if (isAlone || after === undefined || next - sure === DOUBTED_LINES_MAX)
      return { next: sure, end: "whole" };
    if (next - first === linesMax || ends[next]! - starts[first]! > bytesMax) {
      const isCut = sure === next || !joiner.inDoubt(after);
      return isCut ? { next, end: "limit" } : { next: sure, end: "whole" };
    }
    state = after;
  }
}

/** A line is looked at when it is first asked for. */
function kindOf({ joiner, line, starts, ends }: Grouping, kinds: Uint8Array, at: number): number {
  if (kinds[at] === NO_LINE) kinds[at] = joiner.kind(line(starts[at]!, ends[at]!));
  return kinds[at]!;
}
