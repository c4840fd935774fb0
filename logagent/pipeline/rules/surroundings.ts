// Finds the text around a record that is only a part of a line or multiline group, so that redaction and filters can match
// across the cut. The text comes from the file, so a checkpoint needs no state for it, and never holds a secret.
import { rangeOf } from "../../../base/patterns/linear-pattern.ts";
import { findRows, type RowFormat } from "../container/find-rows.ts";
import type { LogRules, ReadLog } from "../container/read-log.ts";
import { unwrapRows } from "../container/stream-text.ts";
import type { FoundLines } from "../framing/find-lines.ts";
import { CLOSED, COMPLETE } from "../framing/joiner.ts";
import type { LineCoding } from "../framing/line-coding.ts";
import type { FramingRules } from "../framing/line-framing.ts";
import { type PartMark, STREAM_NAMES } from "../framing/types.ts";
import { jsonTree } from "../parse/json-scanner.ts";
import { Span } from "../parse/span.ts";
import { SECRET_BYTES_MAX, type Surroundings } from "../redact/redactor.ts";
import type { PipelineInput } from "./types.ts";

/** How much of the file before a chunk is needed. It holds whole rows of a container log, which have up to 16 KiB of text. */
export const PRECEDING_BYTES = 4 * SECRET_BYTES_MAX;

const TIME_AT_START = /^(?:\[|(?:time|ts)="?)?\d{4}-\d\d-\d\d[T ]\d\d:\d\d/;
const LF = 10;
const NO_BYTES = Buffer.alloc(0);

/** A framed record at `[start, end)`, in the file's encoding. */
interface FramedRecord {
  readonly index: number;
  readonly start: number;
  readonly end: number;
  readonly part: PartMark | undefined;
  readonly isTruncated: boolean;
}

/** Both return undefined for a record that is whole. */
export interface TextAround {
  surroundingsOf(record: FramedRecord): Surroundings | undefined;
  /** Up to SECRET_BYTES_MAX bytes of the record's line that precede the record. */
  earlierTextOf(record: FramedRecord): Buffer | undefined;
}

/** The text of a file, or of one stream of a container log, as far as a run has it. */
interface Source {
  readonly bytes: Buffer;
  readonly end: number;
  /** The starts of the records that may continue the text before them, although they are not marked as a part. */
  readonly mayContinue: ReadonlySet<number>;
  /** The starts of the records that may end early: a multiline group before a split or truncated line, or a line that rotation has torn. */
  readonly interrupted: ReadonlySet<number>;
  /** The ends of the text after which a timeout has ended the multiline group. */
  readonly timeouts: ReadonlySet<number>;
  /** Up to SECRET_BYTES_MAX bytes that end at this index. */
  before(index: number): Buffer;
  /** Whether some of these bytes can no longer be read. */
  isLostBefore(index: number): boolean;
  /** Whether `end` is the end of what has been written. */
  readonly hasAllLines: boolean;
  /** What follows `end`, for a line or for a group. */
  rest(isGroup: boolean): Surroundings["rest"];
}

/** Must be called before `input.starts` is overwritten. */
export function inFile(input: PipelineInput, found: FoundLines, framing: FramingRules): TextAround {
  const { bytes, end, flush, starts, previousFile } = input;
  const { mayContinue, interrupted } = besideCuts({ ...found, starts }, framing);
  const isTorn =
    flush.final && input.mayBeTorn === true && endsWithinLine(bytes.subarray(0, end), framing.coding);
  const source: Source = {
    bytes,
    end,
    mayContinue,
    interrupted:
      isTorn && found.to === end ? new Set([...interrupted, starts[found.count - 1]!]) : interrupted,
    timeouts: new Set(flush.group && !flush.final ? [found.to] : []),
    before: (index) => precedingBytes(input, index, SECRET_BYTES_MAX),
    isLostBefore: (index) => input.preceding === "lost" && index < SECRET_BYTES_MAX,
    hasAllLines: flush.group,
    rest(isGroup) {
      if (flush.final) return isTorn ? "unknown" : "none";
      return flush.partialLine || (isGroup && flush.group) ? "unknown" : "awaited";
    },
  };
  return {
    surroundingsOf(record) {
      const around = surroundingsIn(source, record, framing);
      if (previousFile === undefined || !isStartOrHole(source.before(record.start), framing.coding.unitBytes))
        return around;
      if (startsLine(framing.decode(bytes.subarray(record.start, record.end)))) return around;
      const before = previousFile === "lost" ? undefined : previousFile;
      return { after: NO_BYTES, rest: "none", ...around, before };
    },
    // A file may just lack its last newline. So filters don't see the previous one, whose text could drop a whole line.
    earlierTextOf: (record) => earlierTextIn(source, record, framing.coding),
  };
}

export function inContainerLog(
  input: PipelineInput,
  { rows, records, streams }: ReadLog,
  { format, rules }: { readonly format: RowFormat; readonly rules: LogRules },
): TextAround {
  const beforeRun = new Map<number, Buffer>();
  const afterSpread =
    rules.framing.multiline === undefined ? [] : afterSpreadGroups(records, rows.to, rules.spreadBytesMax);
  const sources = streams.map((found): Source => {
    const { bytes, stream, from, to, breaks, position, rows: ownRows } = found.text;
    const readBeforeRun = () => {
      const textStart = rows.textStarts[ownRows[0]!]!;
      const taken = rows.bytes.subarray(textStart, textStart + (position.taken ?? 0));
      const log = precedingBytes(input, rows.startOf(ownRows[0]!), PRECEDING_BYTES);
      return Buffer.concat([streamTextIn(log, stream, format, rules), taken]);
    };
    const { mayContinue, interrupted } = besideCuts(found, rules.framing);
    const isStartLost =
      input.preceding === "lost" || input.position?.log?.afterLoss?.includes(STREAM_NAMES[stream]!) === true;
    return {
      bytes,
      end: to,
      // A runtime marks the rows of a line, so only a group can be continued unmarked.
      mayContinue: new Set(
        rules.framing.multiline === undefined ? [] : [...mayContinue, ...breaks, ...afterSpread],
      ),
      interrupted,
      timeouts: new Set(input.flush.group && !input.flush.final ? [...breaks, to] : breaks),
      before(index) {
        if (index - from >= SECRET_BYTES_MAX) return bytes.subarray(index - SECRET_BYTES_MAX, index);
        const earlier = beforeRun.getOrInsertComputed(stream, readBeforeRun);
        return Buffer.concat([earlier, bytes.subarray(from, index)]).subarray(-SECRET_BYTES_MAX);
      },
      isLostBefore: (index) => isStartLost && index - from < SECRET_BYTES_MAX,
      hasAllLines: rows.isExhausted,
      // A record never waits here, because the other stream's records would wait too.
      rest: () => "unknown",
    };
  });
  return {
    earlierTextOf(record) {
      const source = sources[records.stamps.streams[record.index]!];
      return source && earlierTextIn(source, record, rules.framing.coding);
    },
    surroundingsOf(record) {
      const source = sources[records.stamps.streams[record.index]!];
      if (source === undefined) return undefined;
      // Whether the late rest of a line has been written yet must not change the record.
      const isLate = records.unfinished.has(record.index);
      return surroundingsIn(isLate ? { ...source, end: record.end } : source, record, rules.framing);
    },
  };
}

/** The starts of the records whose stream may have had its previous group ended by the limit on the spread of rows. */
function afterSpreadGroups(
  { count, starts, positions, stamps }: ReadLog["records"],
  end: number,
  spreadBytesMax: number,
): readonly number[] {
  if (count === 0 || end - positions[0]! < spreadBytesMax) return [];
  const byStream = Map.groupBy(starts.subarray(0, count).keys(), (record) => stamps.streams[record]);
  return [...byStream.values()].flatMap((own) =>
    own.flatMap((record, at) => {
      const next = at + 1 < own.length ? positions[own[at + 1]!]! : end;
      return at > 0 && next - positions[own[at - 1]!]! >= spreadBytesMax ? starts[record]! : [];
    }),
  );
}

function earlierTextIn(
  source: Source,
  { start, part }: FramedRecord,
  coding: LineCoding,
): Buffer | undefined {
  const mayContinue =
    part !== undefined && part.part > 1 ? part.of === "line" : source.mayContinue.has(start);
  if (!mayContinue) return undefined;
  const before = source.before(start);
  const hasBom = coding.byteOrderMark.every((byte, at) => before[at] === byte);
  const line = lastLine(hasBom ? before.subarray(coding.byteOrderMark.length) : before, coding);
  return endsWithinLine(line, coding) ? line : undefined;
}

/** A copy of the unfinished line at the end of a file, after the lines before it if they may be in its group. */
export function unfinishedEnd(
  bytes: Buffer,
  { coding, decode, multiline }: FramingRules,
): Buffer | undefined {
  const end = bytes.subarray(-SECRET_BYTES_MAX);
  if (!endsWithinLine(end, coding)) return undefined;
  const line = lastLine(end, coding);
  // A pooled copy would keep its whole slab alive.
  return isJsonObject(decode(line)) ? undefined : Buffer.from(Uint8Array.from(multiline ? end : line).buffer);
}

/** Whether a file's first record is no rest of a line, even if the previous file lacks its last newline. */
function startsLine(text: Buffer): boolean {
  return TIME_AT_START.test(text.toString("latin1", 0, 32)) || isJsonObject(text);
}

function isJsonObject(text: Buffer): boolean {
  return jsonTree(new Span(text))?.root.kind === "object";
}

function endsWithinLine(text: Buffer, coding: LineCoding): boolean {
  const last = text.subarray(-coding.unitBytes);
  return !isStartOrHole(text, coding.unitBytes) && coding.newline(last, 0, last.length) === -1;
}

/** Whether the bytes before a position show the start of the file, or a hole. A hole ends a line. */
export function isStartOrHole(before: Buffer, unitBytes: number): boolean {
  return before.subarray(-unitBytes).every((byte) => byte === 0);
}

function surroundingsIn(
  source: Source,
  record: FramedRecord,
  framing: FramingRules,
): Surroundings | undefined {
  const { start, end, part, isTruncated } = record;
  const { coding, multiline } = framing;
  const isGroup = multiline !== undefined;
  const isLaterPart = part !== undefined && part.part > 1;
  let before: Buffer | undefined = NO_BYTES;
  if (isLaterPart || source.mayContinue.has(start)) {
    const preceding = source.before(start);
    const line = lastLine(preceding, coding);
    const continues =
      isLaterPart || line.length > 0 || continuesGroup(preceding, source.bytes.subarray(start, end), framing);
    if (continues) before = isGroup ? preceding : line;
    if (isLaterPart && (before.length === 0 || source.isLostBefore(start))) before = undefined;
  }
  // With `multiline`, the lines after a split line may belong to its group.
  const isOpen =
    part === undefined ? source.interrupted.has(start) : !part.isLast || (isGroup && part.of === "line");
  if (!isOpen && !isTruncated) {
    const nextLine =
      isGroup && source.timeouts.size > 0
        ? coding.newline(source.bytes, end, source.end) + coding.unitBytes
        : -1;
    if (source.timeouts.has(nextLine))
      return { before, after: source.bytes.subarray(end, nextLine), rest: "unlikely" };
    return before?.length === 0 ? undefined : { before, after: NO_BYTES, rest: "none" };
  }
  const limit = Math.min(source.end, end + SECRET_BYTES_MAX);
  const newline = isGroup ? -1 : coding.newline(source.bytes, end, limit);
  const after = source.bytes.subarray(end, newline === -1 ? limit : newline);
  if (newline !== -1 || after.length === SECRET_BYTES_MAX) return { before, after, rest: "none" };
  const rest = source.rest(isGroup);
  const endsLine =
    after.length > 0 && after.length % coding.unitBytes === 0 && lastLine(after, coding).length === 0;
  return { before, after, rest: rest === "unknown" && endsLine && source.hasAllLines ? "unlikely" : rest };
}

/** Reading can start in the middle of a line. A timeout, or a line that is split or truncated, can cut a group. */
function besideCuts(
  {
    count,
    starts,
    parts,
    truncated,
  }: Pick<FoundLines, "count" | "parts" | "truncated"> & { readonly starts: Uint32Array },
  { multiline }: FramingRules,
): Pick<Source, "mayContinue" | "interrupted"> {
  const lines =
    multiline === undefined
      ? []
      : [...parts.filter(({ of }) => of === "line").map(({ record }) => record), ...truncated];
  const startsOf = (records: readonly number[]) =>
    new Set(records.filter((record) => record >= 0 && record < count).map((record) => starts[record]!));
  return {
    mayContinue: startsOf([0, ...lines, ...lines.map((record) => record + 1)]),
    interrupted: startsOf(lines.map((record) => record - 1)),
  };
}

/** Whether the record's first line would have joined the line before it. `preceding` ends with a newline, or is empty. */
function continuesGroup(
  preceding: Buffer,
  record: Buffer,
  { coding, multiline, decode }: FramingRules,
): boolean {
  if (multiline === undefined || preceding.length === 0) return false;
  const { joiner } = multiline;
  const kindOf = (raw: Buffer) => {
    const line = Buffer.from(decode(raw).toString().replace(/\r$/, ""));
    return joiner.classifier(line)(rangeOf(line));
  };
  const newline = coding.newline(record, 0, record.length);
  const state = joiner.begin(kindOf(lastLine(preceding.subarray(0, -coding.unitBytes), coding)));
  const next =
    state === CLOSED
      ? undefined
      : joiner.join(state, kindOf(newline === -1 ? record : record.subarray(0, newline)));
  return next !== undefined && next !== COMPLETE;
}

/** Up to `count` bytes of the file that end at the index `end` of the chunk. */
function precedingBytes({ bytes, preceding }: PipelineInput, end: number, count: number): Buffer {
  const inChunk = bytes.subarray(Math.max(0, end - count), end);
  if (end >= count || preceding === undefined || preceding === "lost") return inChunk;
  return Buffer.concat([preceding.subarray(Math.max(0, preceding.length - (count - end))), inChunk]);
}

/** The text after the last newline. */
function lastLine(text: Buffer, coding: LineCoding): Buffer {
  if (coding.unitBytes === 1) return text.subarray(text.lastIndexOf(LF) + 1);
  let start = text.length % coding.unitBytes;
  for (let newline = 0; newline !== -1;) {
    newline = coding.newline(text, start, text.length);
    if (newline !== -1) start = newline + coding.unitBytes;
  }
  return text.subarray(start);
}

/** The text of one stream in a piece of a container log. The piece ends at a row's end, or inside an oversized row. */
export function streamTextIn(log: Buffer, stream: number, format: RowFormat, rules: LogRules): Buffer {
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
