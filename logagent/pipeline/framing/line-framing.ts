import { type FoundLines, findLines } from "./find-lines.ts";
import type { LineJoiner } from "./joiner.ts";
import { type LineCoding, UTF_8_LINES } from "./line-coding.ts";
import { groupingInUtf8, groupLines } from "./multiline.ts";
import { type Flush, LINE_START, type LinePosition } from "./types.ts";

/** How text is split into records. Limits are in UTF-8 bytes. */
export interface FramingRules {
  readonly coding: LineCoding;
  readonly lineBytesMax: number;
  /** If set, a long line is truncated to this size instead of being split into parts. */
  readonly truncatedBytes: number | undefined;
  readonly multiline:
    | { readonly joiner: LineJoiner; readonly linesMax: number; readonly bytesMax: number }
    | undefined;
  /** Converts a line to UTF-8. Not called if `coding` is UTF-8. */
  readonly decode: (line: Buffer) => Buffer;
}

/** Positions are indexes into `bytes`. */
export interface FramingInput {
  readonly bytes: Buffer;
  readonly from: number;
  readonly end: number;
  readonly position?: LinePosition;
  readonly flush: Flush;
  readonly starts: Uint32Array;
  readonly ends: Uint32Array;
}

/** The first framing step: splits the input into lines. */
export function linesIn(input: FramingInput, rules: FramingRules): FoundLines {
  const { bytes, from, end, flush, starts, ends, position } = input;
  return findLines({
    bytes,
    from,
    end,
    starts,
    ends,
    coding: rules.coding,
    lineBytesMax: rules.lineBytesMax,
    truncatedBytes: rules.truncatedBytes,
    final: flush.final,
    partialLine: flush.partialLine,
    ...(position === undefined || position.within === "group" ? {} : { position }),
  });
}

/** The second framing step: applies the multiline rules, if any, to the lines. */
export function recordsOf(input: FramingInput, rules: FramingRules, found: FoundLines): FoundLines {
  const { multiline, coding, decode } = rules;
  if (multiline === undefined) return found;
  const { bytes, flush, starts, ends } = input;
  const { count, to, position, parts, cuts, truncated } = found;
  const hasSearchedAll = count < Math.min(starts.length, ends.length);
  const group = coding === UTF_8_LINES ? groupLines : groupingInUtf8(groupLines, coding, decode);
  const groups = group({
    ...multiline,
    bytes,
    count,
    starts,
    ends,
    parts,
    standalone: new Set([...parts.map(({ record }) => record), ...truncated]),
    position: input.position ?? LINE_START,
    isEnd: (flush.group || flush.final) && hasSearchedAll,
    endsUnfinished: found.endsUnfinished,
  });
  return {
    count: groups.count,
    // The entries for lines after the last group have not been overwritten.
    to: groups.lines < count ? starts[groups.lines]! : to,
    position: groups.position ?? position,
    parts: groups.parts,
    cuts: cuts + groups.cuts,
    truncated: truncated.map((line) => groups.records.get(line) ?? line),
  };
}
