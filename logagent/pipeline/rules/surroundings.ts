// Finds the text around a record that is only a part of a line or multiline group, so that redaction can see a secret
// across the cut. The text comes from the file, so a checkpoint needs no state for it, and never holds a secret.
import { getOrCompute } from "../../../base/memoize.ts";
import { findRows, type RowFormat } from "../container/find-rows.ts";
import type { LogRules, ReadLog } from "../container/read-log.ts";
import { unwrapRows } from "../container/stream-text.ts";
import type { LineCoding } from "../framing/line-coding.ts";
import { UTF_8_LINES } from "../framing/line-coding.ts";
import type { PartMark } from "../framing/types.ts";
import { SECRET_BYTES_MAX, type Surroundings } from "../redact/redactor.ts";
import type { PipelineInput } from "./types.ts";

/** How much of the file before a chunk is needed. It holds whole rows of a container log, which have up to 16 KiB of text. */
export const PRECEDING_BYTES = 4 * SECRET_BYTES_MAX;

const LF = 10;
const NO_BYTES = Buffer.alloc(0);

/** A framed record at `[start, end)`, in the file's encoding. */
export interface Cut {
  readonly index: number;
  readonly start: number;
  readonly end: number;
  readonly part: PartMark | undefined;
  readonly isTruncated: boolean;
}

/** Returns undefined for a whole record. It is asked only about marked records, and about the first one of a run. */
export type SurroundingsOf = (record: Cut) => Surroundings | undefined;

export function inFile(input: PipelineInput, coding: LineCoding): SurroundingsOf {
  const { bytes, flush } = input;
  return ({ start, end, part, isTruncated }) => {
    const isGroup = part?.of === "group";
    const isLaterPart = part !== undefined && part.part > 1;
    // Reading can also start in the middle of a line, where no part is counted.
    const startsLine = (text: Buffer) =>
      coding.newline(text, Math.max(0, text.length - coding.unitBytes), text.length) !== -1;
    const isMidLine = !isGroup && !startsLine(precedingBytes(input, start, coding.unitBytes));
    const preceding = isLaterPart || isMidLine ? precedingBytes(input, start, SECRET_BYTES_MAX) : NO_BYTES;
    const isLost =
      isLaterPart && (preceding.length === 0 || (input.preceding === "lost" && start < SECRET_BYTES_MAX));
    const before = isLost ? undefined : isGroup ? preceding : lastLine(preceding, coding);
    if (!isTruncated && (part?.isLast ?? true))
      return before?.length === 0 ? undefined : { before, after: NO_BYTES, rest: "none" };
    const limit = Math.min(input.end, end + SECRET_BYTES_MAX);
    const newline = isGroup ? -1 : coding.newline(bytes, end, limit);
    const after = bytes.subarray(end, newline === -1 ? limit : newline);
    if (newline !== -1 || after.length === SECRET_BYTES_MAX || flush.final)
      return { before, after, rest: "none" };
    return { before, after, rest: (isGroup ? flush.group : flush.partialLine) ? "unknown" : "awaited" };
  };
}

/** A record never waits here, because the other stream's records would wait too. */
export function inContainerLog(
  input: PipelineInput,
  { rows, records, texts }: ReadLog,
  { format, rules }: { readonly format: RowFormat; readonly rules: LogRules },
): SurroundingsOf {
  const earlier = new Map<number, Buffer>();
  return ({ index, start, end, part, isTruncated }) => {
    const text = texts[records.stamps.streams[index]!];
    if (text === undefined || (part === undefined && !isTruncated)) return undefined;
    const { bytes, stream } = text;
    const isGroup = part?.of === "group";
    let before: Buffer | undefined = NO_BYTES;
    if (part !== undefined && part.part > 1) {
      const inRun = bytes.subarray(Math.max(text.from, start - SECRET_BYTES_MAX), start);
      const row = text.rows[0]!;
      const beforeRun = getOrCompute(earlier, stream, () => {
        const textStart = rows.textStarts[row]!;
        const taken = rows.bytes.subarray(textStart, textStart + (text.position.taken ?? 0));
        const log = precedingBytes(input, rows.startOf(row), PRECEDING_BYTES);
        return Buffer.concat([streamTextIn(log, stream, format, rules), taken]);
      });
      const all = Buffer.concat([beforeRun, inRun]).subarray(-SECRET_BYTES_MAX);
      before = isGroup ? all : lastLine(all, UTF_8_LINES);
      if (before.length === 0 || (input.preceding === "lost" && inRun.length < SECRET_BYTES_MAX))
        before = undefined;
    }
    if (!isTruncated && part?.isLast) return { before, after: NO_BYTES, rest: "none" };
    // Whether the late rest of a line has been written yet must not change the record.
    if (records.unfinished.has(index)) return { before, after: NO_BYTES, rest: "unknown" };
    const following = bytes.subarray(end, Math.min(text.to, end + SECRET_BYTES_MAX));
    const newline = isGroup ? -1 : following.indexOf(LF);
    const isComplete = newline !== -1 || following.length === SECRET_BYTES_MAX;
    return {
      before,
      after: newline === -1 ? following : following.subarray(0, newline),
      rest: isComplete ? "none" : "unknown",
    };
  };
}

/** Up to `count` bytes of the file that end at the index `end` of the chunk. */
function precedingBytes({ bytes, preceding }: PipelineInput, end: number, count: number): Buffer {
  const inChunk = bytes.subarray(Math.max(0, end - count), end);
  if (end >= count || preceding === undefined || preceding === "lost") return inChunk;
  return Buffer.concat([preceding.subarray(Math.max(0, preceding.length - (count - end))), inChunk]);
}

/** The text after the last newline. */
function lastLine(text: Buffer, coding: LineCoding): Buffer {
  let start = text.length % coding.unitBytes;
  for (let newline = 0; newline !== -1; ) {
    newline = coding.newline(text, start, text.length);
    if (newline !== -1) start = newline + coding.unitBytes;
  }
  return text.subarray(start);
}

/** The text of one stream in a piece of a container log. The piece ends at a row's end, or inside an oversized row. */
function streamTextIn(log: Buffer, stream: number, format: RowFormat, rules: LogRules): Buffer {
  const { framing, rowBytesMax } = rules;
  const rowEnd = log.lastIndexOf(LF) + 1;
  const search = { bytes: log, base: 0, from: 0, end: log.length, format, rowsMax: log.length, rowBytesMax };
  // A row that fills the whole piece is the stream's own.
  const rest = rowEnd === 0 && log.length === PRECEDING_BYTES ? { stream, isFull: false } : undefined;
  const rows = findRows({ ...search, rest, final: true, partialLine: false });
  const never = Number.POSITIVE_INFINITY;
  const timeouts = { groupMs: undefined, lineMs: never };
  const options = {
    position: {},
    timeouts,
    coding: framing.coding,
    lineBytesMax: undefined,
    spreadBytesMax: never,
  };
  const { bytes, from, to } = unwrapRows(rows, options)[stream]!;
  // An unterminated row has not ended its line.
  return bytes.subarray(from, rowEnd < log.length && bytes[to - 1] === LF ? Math.max(from, to - 1) : to);
}
