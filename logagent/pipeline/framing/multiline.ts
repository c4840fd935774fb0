import {
  type ByteRange,
  compilePattern,
  type Meter,
  rangeOf,
} from "../../../base/patterns/linear-pattern.ts";
import type { Multiline } from "../../../conf/collect/inputs/file.ts";
import { ESC, uncolored } from "./color-codes.ts";
import { CLOSED, COMPLETE, type LineJoiner, NO_LINE } from "./joiner.ts";
import type { LineCoding } from "./line-coding.ts";
import { stackTraceJoiner } from "./stack-traces.ts";
import { BEFORE_NEWLINE, LINE_START, type LinePosition, type PartMark } from "./types.ts";

/** Limit on consecutive lines that wait for a later line to decide whether they belong to the record. */
export const TENTATIVE_LINES_MAX = 100;

/** The input of {@link groupLines}: lines and the multiline rules. Positions are indexes into the chunk. */
export interface Grouping {
  readonly joiner: LineJoiner;
  readonly bytes: Buffer;
  readonly linesMax: number;
  /** Measured from the start of a group's first line to the end of its last. */
  readonly bytesMax: number;
  readonly count: number;
  /** Overwritten with the records' starts and ends. */
  readonly starts: Uint32Array;
  readonly ends: Uint32Array;
  /** Split or truncated lines. Each becomes a record of its own. */
  readonly standalone: ReadonlySet<number>;
  readonly parts: readonly PartMark[];
  readonly position: LinePosition;
  /** No more lines follow, so the last group is complete. */
  readonly isEnd: boolean;
  /** The last line is standalone only because it has no newline yet. */
  readonly endsUnfinished?: boolean | undefined;
}

export interface Groups {
  readonly count: number;
  /** The number of lines consumed. The remaining ones wait for more input. */
  readonly lines: number;
  readonly parts: readonly PartMark[];
  /** The state at the first waiting line, or after a group with an unfinished line. Otherwise undefined. */
  readonly position: LinePosition | undefined;
  /** The number of splits caused by `linesMax` or `bytesMax`. */
  readonly cuts: number;
  /** Maps the index of each standalone line to its record index. */
  readonly records: ReadonlyMap<number, number>;
}

/** Merges each multiline group into one record, from the start of its first line to the end of its last. */
export function groupLines(grouping: Grouping): Groups {
  const { starts, ends, count, standalone } = grouping;
  const parts: PartMark[] = [];
  const records = new Map<number, number>();
  const kindOf = lineKinds(grouping);
  const marks = new Map(grouping.parts.map((mark) => [mark.record, mark]));
  let part = grouping.position.within === "group" ? grouping.position.part : 1;
  let record = 0;
  let first = 0;
  let cuts = 0;
  const ifFinished = grouping.endsUnfinished
    ? { ...grouping, isEnd: true, standalone: standalone.difference(new Set([count - 1])) }
    : undefined;
  while (first < count) {
    if (standalone.has(first)) {
      const mark = marks.get(first);
      if (mark !== undefined) parts.push({ ...mark, record });
      records.set(first, record);
      starts[record] = starts[first]!;
      ends[record++] = ends[first++]!;
      part = 1;
      continue;
    }
    const hasUnfinishedLine =
      ifFinished && part === 1 && endOfGroup(ifFinished, kindOf, first).next === count;
    if (hasUnfinishedLine) {
      parts.push({ record, part, isLast: false, of: "line", isPresumedWhole: true });
      starts[record] = starts[first]!;
      ends[record] = ends[count - 1]!;
      return { count: record + 1, lines: count, parts, position: BEFORE_NEWLINE, cuts, records };
    }
    const { next, end } = endOfGroup(grouping, kindOf, first);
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
  /** The first line after the group. */
  readonly next: number;
  readonly end: "whole" | "limit" | "open";
}

/** A group depends only on its own lines and those that end it, never on earlier lines. */
function endOfGroup(grouping: Grouping, kindOf: (line: number) => number, first: number): GroupEnd {
  const { joiner, linesMax, bytesMax, count, starts, ends, standalone, isEnd } = grouping;
  let state = joiner.begin(kindOf(first));
  // The line after the last one that certainly belongs to the group.
  let confirmed = first + 1;
  for (let next = first + 1; ; next++) {
    if (state === CLOSED) return { next, end: "whole" };
    if (!joiner.isTentative(state)) confirmed = next;
    if (next === count && !isEnd) return { next, end: "open" };
    const isAlone = next === count || standalone.has(next);
    const after = joiner.join(state, isAlone ? NO_LINE : kindOf(next));
    if (after === COMPLETE) return { next, end: "whole" };
    if (isAlone || after === undefined || next - confirmed === TENTATIVE_LINES_MAX)
      return { next: confirmed, end: "whole" };
    if (next - first === linesMax || ends[next]! - starts[first]! > bytesMax) {
      const isCut = confirmed === next || !joiner.isTentative(after);
      return isCut ? { next, end: "limit" } : { next: confirmed, end: "whole" };
    }
    state = after;
  }
}

/** Classifies each line on first use, and caches the result. */
function lineKinds({ joiner, bytes, count, starts, ends }: Grouping): (line: number) => number {
  const kinds = new Uint8Array(count);
  const classify = joiner.classifier(bytes.subarray(starts[0], ends[count - 1] ?? 0));
  return (line) => {
    if (kinds[line] === NO_LINE) kinds[line] = classify({ bytes, start: starts[line]!, end: ends[line]! });
    return kinds[line]!;
  };
}

/** Wraps `group` for other encodings, because patterns match UTF-8 and the group limits are in UTF-8 bytes. */
export function groupingInUtf8(
  group: (grouping: Grouping) => Groups,
  { unitBytes }: LineCoding,
  decode: (line: Buffer) => Buffer,
) {
  return (grouping: Grouping): Groups => {
    const { count, starts, ends } = grouping;
    const lines: Uint8Array[] = [];
    const utf8Starts = new Uint32Array(count);
    const utf8Ends = new Uint32Array(count);
    let at = 0;
    for (let line = 0; line < count; line++) {
      // In UTF-8, a line terminator has one byte per code unit.
      if (line > 0) at += (starts[line]! - ends[line - 1]!) / unitBytes;
      const text = decode(grouping.bytes.subarray(starts[line], ends[line]));
      lines.push(text);
      utf8Starts[line] = at;
      at += text.length;
      utf8Ends[line] = at;
    }
    const [groupStarts, groupEnds] = [utf8Starts.slice(), utf8Ends.slice()];
    const bytes = Buffer.alloc(at);
    for (const [line, text] of lines.entries()) bytes.set(text, utf8Starts[line]);
    const groups = group({ ...grouping, bytes, starts: groupStarts, ends: groupEnds });
    let line = 0;
    for (let record = 0; record < groups.count; record++) {
      while (utf8Starts[line] !== groupStarts[record]) line++;
      starts[record] = starts[line]!;
      while (utf8Ends[line] !== groupEnds[record]) line++;
      ends[record] = ends[line]!;
    }
    return groups;
  };
}

const OPEN = 0;
const MATCHES = 1;
const OTHER = 2;

/** Compiles an entry's `multiline` setting. Throws PatternError. */
export function lineJoiner({ preset, start, continuation, end }: Multiline, meter: Meter): LineJoiner {
  if (start !== undefined)
    return byPattern(start, { meter, join: (kind) => (kind === OTHER ? OPEN : undefined) });
  if (continuation !== undefined)
    return byPattern(continuation, { meter, join: (kind) => (kind === MATCHES ? OPEN : undefined) });
  if (end !== undefined) {
    const stateAfter = (kind: number) => (kind === MATCHES ? CLOSED : OPEN);
    return byPattern(end, { meter, begin: stateAfter, join: stateAfter });
  }
  return stackTraceJoiner(preset ?? "java", meter);
}

interface PatternRules {
  readonly meter: Meter;
  readonly begin?: (kind: number) => number;
  readonly join: (kind: number) => number | undefined;
}

function byPattern(text: string, { meter, begin = () => OPEN, join }: PatternRules): LineJoiner {
  const pattern = compilePattern(text);
  const kindOf = (line: ByteRange) => (pattern.test(line, meter) ? MATCHES : OTHER);
  // A pattern may match color codes on purpose. One such as `^\S`, which accepts any control character, does so by accident.
  const matchesAnyControl = pattern.test(rangeOf("\x1a"));
  const kindOfColored = (line: ByteRange) => {
    const plain = uncolored(line);
    if (plain === undefined) return kindOf(line);
    return !matchesAnyControl && kindOf(line) === MATCHES ? MATCHES : kindOf(plain);
  };
  return {
    classifier: (lines) => (lines.includes(ESC) ? kindOfColored : kindOf),
    begin,
    join: (_state, kind) => join(kind),
    isTentative: () => false,
  };
}
