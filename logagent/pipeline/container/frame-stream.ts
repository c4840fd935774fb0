import type { FoundLines } from "../framing/find-lines.ts";
import { type FramingInput, type FramingRules, linesIn, recordsOf } from "../framing/line-framing.ts";
import { FINAL_FLUSH, type Flush, type LinePosition, NO_FLUSH, type PartMark } from "../framing/types.ts";
import type { Rows } from "./find-rows.ts";
import type { StreamText } from "./stream-text.ts";

const LF = 10;
/** Flushes all pending text. */
export const FLUSH_ALL: Flush = { final: false, partialLine: true, group: true };

export interface StreamFraming {
  readonly rules: FramingRules;
  /** Which pending text at the end of the input is flushed. */
  readonly flush: Flush;
  /** The rows of one record must lie within this many bytes of the file. */
  readonly spreadBytesMax: number;
  /** The maximum number of lines that one row can be split into. */
  readonly linesOfRowMax: number;
}

/** The records of one stream. Positions are indexes into `text.bytes`. */
export interface StreamRecords {
  readonly text: StreamText;
  readonly count: number;
  readonly starts: Uint32Array;
  readonly ends: Uint32Array;
  readonly parts: readonly PartMark[];
  readonly truncated: readonly number[];
  /** Parts that ended because waiting for the rest of the line timed out, not because the line is too long. */
  readonly unfinished: ReadonlySet<number>;
  /** Position in the text after the last record or the skipped bytes. */
  readonly to: number;
  readonly position: LinePosition;
}

/** Frames a stream between the breaks in its text. It also ends a record whose rows are spread too far over the file. */
export function frameStream(rows: Rows, text: StreamText, framing: StreamFraming): StreamRecords {
  const { spreadBytesMax, linesOfRowMax } = framing;
  const { bytes } = text;
  const capacity = text.rowCount + linesOfRowMax;
  const starts = new Uint32Array(capacity);
  const ends = new Uint32Array(capacity);
  const parts: PartMark[] = [];
  const truncated: number[] = [];
  const unfinished = new Set<number>();
  let { position }: { position: LinePosition } = text;
  let count = 0;
  let at = text.from;
  for (let next = 0; next <= text.breaks.length;) {
    const to = text.breaks[next] ?? text.to;
    const flush = next < text.breaks.length ? FLUSH_ALL : framing.flush;
    const piece = {
      bytes,
      from: at,
      position,
      starts: starts.subarray(count),
      ends: ends.subarray(count),
    };
    let found = recordsIn({ ...piece, end: to, flush }, framing.rules);
    const spread = spreadEnd(rows, text, { found, starts: piece.starts, to, spreadBytesMax });
    if (spread === undefined) next += 1;
    else found = recordsIn({ ...piece, end: spread, flush: FLUSH_ALL }, framing.rules);
    for (const mark of found.parts) parts.push({ ...mark, record: mark.record + count });
    for (const record of found.truncated) truncated.push(record + count);
    count += found.count;
    const isOpen = found.count > 0 && at < found.to && bytes[found.to - 1] !== LF;
    if (isOpen && (spread !== undefined || !text.cuts.has(to))) unfinished.add(count - 1);
    if (found.to > at) position = found.position;
    at = found.to;
    // The output arrays are full.
    if (at < (spread ?? to)) break;
  }
  return { text, count, starts, ends, parts, truncated, unfinished, to: at, position };
}

/** A flushed line without a newline becomes a part, up to its last byte. Its rest is the next part, however late it is. */
function recordsIn(input: FramingInput, rules: FramingRules): FoundLines {
  const { flush, bytes, end, ends } = input;
  const isOpen = flush.partialLine && end > input.from && bytes[end - 1] !== LF;
  if (!isOpen) return recordsOf(input, rules, linesIn({ ...input, flush: NO_FLUSH }, rules));
  const found = linesIn({ ...input, flush: FINAL_FLUSH }, rules);
  const record = found.count - 1;
  if (record < 0 || ends[record] !== end || found.position.within === "skipped") {
    return recordsOf(input, rules, found);
  }
  const marked = found.parts.at(-1);
  const part = marked?.record === record ? marked.part : 1;
  const before = marked?.record === record ? found.parts.slice(0, -1) : found.parts;
  return recordsOf(input, rules, {
    ...found,
    parts: [...before, { record, part, isLast: false, of: "line" }],
    position: { part: part + 1, within: "line" },
  });
}

/**
 * Finds the first record whose rows span more than `spreadBytesMax` of the file, and returns the line start at which it
 * must end. Later lines never join it, whether or not they were read yet, so records don't depend on the read size. A
 * single line is never spread that far; {@link StreamText} breaks it first.
 */
function spreadEnd(
  rows: Rows,
  text: StreamText,
  where: {
    readonly found: FoundLines;
    readonly starts: Uint32Array;
    readonly to: number;
    readonly spreadBytesMax: number;
  },
): number | undefined {
  const { found, starts, to, spreadBytesMax } = where;
  if (rows.to - rows.startOf(0) <= spreadBytesMax) return undefined;
  for (let record = 0; record <= found.count; record++) {
    const start = record < found.count ? starts[record]! : found.to;
    const next = record + 1 < found.count ? starts[record + 1]! : found.to;
    // Whether a group was split at a limit depends on the following line, so include that line.
    const isCut = found.parts.some((mark) => mark.record === record && mark.of === "group" && !mark.isLast);
    const end = record === found.count ? to : isCut ? text.lineEnd(next) : next;
    if (start >= end) continue;
    const first = text.rowAt(start);
    const limit = rows.startOf(text.rows[first]!) + spreadBytesMax;
    let row = first + 1;
    const isWithin = () => row < text.rowCount && text.textStarts[row]! < end;
    while (isWithin() && rows.startOf(text.rows[row]! + 1) <= limit) row += 1;
    if (!isWithin() && (record < found.count || rows.to <= limit)) continue;
    const line = text.lineStart(isWithin() ? text.textStarts[row]! : to);
    if (line > start) return line;
  }
  return undefined;
}
