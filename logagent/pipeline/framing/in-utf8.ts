import type { Grouping, Groups } from "./group-lines.ts";
import type { LineCoding } from "./line-coding.ts";

/** Wraps `group` for other encodings, because the group limits are in UTF-8 bytes. */
export function groupingInUtf8(group: (grouping: Grouping) => Groups, { unitBytes }: LineCoding) {
  return (grouping: Grouping): Groups => {
    const { count, starts, ends } = grouping;
    const lines = new Map<number, Uint8Array>();
    const utf8Starts = new Uint32Array(count);
    const utf8Ends = new Uint32Array(count);
    let at = 0;
    for (let line = 0; line < count; line++) {
      // In UTF-8, a line terminator has one byte per code unit.
      if (line > 0) at += (starts[line]! - ends[line - 1]!) / unitBytes;
      const text = grouping.line(starts[line]!, ends[line]!);
      lines.set(at, text);
      utf8Starts[line] = at;
      at += text.length;
      utf8Ends[line] = at;
    }
    const [groupStarts, groupEnds] = [utf8Starts.slice(), utf8Ends.slice()];
    const groups = group({
      ...grouping,
      starts: groupStarts,
      ends: groupEnds,
      line: (start) => lines.get(start) ?? NO_TEXT,
    });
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

const NO_TEXT = new Uint8Array(0);
