// A runtime can rotate its log between the rows of one line. The line is then a record of the old file, whose last position says
// which rows of the next file that record includes. If the line can't be joined, the next file starts with its next part.
import {
  type JoinedRows,
  LINE_START,
  type LinePosition,
  type LogPosition,
  STREAM_NAMES,
  type StreamName,
  type StreamPosition,
} from "../framing/types.ts";
import { findRows, type RowFormat, type Rows } from "./find-rows.ts";
import type { LogEnd } from "./log-records.ts";
import { type LogInput, type LogRules, readLog } from "./read-log.ts";

/** The rest of a line must end within this many bytes of the next file. */
export const FOLLOWING_BYTES = 1024 * 1024;

const LF = 10;
export const RUNTIME_STREAMS = ["stdout", "stderr"] as const;
export const SECOND_PART: StreamPosition = { part: 2, within: "line" };

type StreamPositions = Partial<Record<StreamName, StreamPosition>>;

/** Appends the next file's rows that finish the open lines. Undefined if there are none, or a limit would split the line in them. */
export function withRestOfLines(
  own: LogInput,
  following: { readonly bytes: Buffer; readonly head: JoinedRows["head"] },
  rules: LogRules,
): { readonly input: LogInput; readonly added: JoinedRows } | undefined {
  const { from, end, format, position } = own;
  const open = openStreams(own.bytes.subarray(from, end), format).filter(
    (name) => position.joined?.ends[name] === undefined,
  );
  if (open.length === 0) return undefined;
  const next = rowsIn(following.bytes, format);
  const ends: Partial<Record<StreamName, number>> = {};
  const rest = open.flatMap((name) => {
    const rows = rowsOfStream(next, name);
    const last = rows.findIndex((row) => next.isLast(row));
    if (last !== -1) ends[name] = next.startOf(rows[last]! + 1);
    return rows.slice(0, last + 1);
  });
  if (rest.length === 0) return undefined;
  const bytes = Buffer.concat([
    own.bytes.subarray(0, end),
    ...rest.sort((a, b) => a - b).map((row) => next.bytes.subarray(next.startOf(row), next.startOf(row + 1))),
  ]);
  const input = { ...own, bytes, end: bytes.length };
  return recordsStartBefore(end, input, rules) ? { input, added: { head: following.head, ends } } : undefined;
}

/** Where a run over `rows` ends in its own file. `added` describes the rows that {@link withRestOfLines} has appended to `input`. */
export function endInFile(
  end: LogEnd,
  {
    input,
    rows,
    added,
  }: { readonly input: LogInput; readonly rows: Rows; readonly added: JoinedRows | undefined },
): LogEnd {
  const to = Math.min(end.to, input.end);
  const isInRow = input.flush.final && to === input.end && to > input.from && input.bytes[to - 1] !== LF;
  const position = isInRow ? inLastRow(end.position, rows) : end.position;
  let { joined } = input.position;
  if (added === undefined) return { to, position: joined === undefined ? position : { ...position, joined } };
  const size = input.base + input.end;
  const streams = { ...position.streams };
  for (const name of RUNTIME_STREAMS) {
    const isShipped = to === input.end || (streams[name]?.from ?? 0) > size;
    if (added.ends[name] === undefined || !isShipped) continue;
    joined = { head: added.head, ends: { ...joined?.ends, [name]: added.ends[name] } };
    streams[name] = { ...LINE_START, from: size };
  }
  return { to, position: { ...position, streams, ...(joined && { joined }) } };
}

/**
 * The position at which a file starts, if the previous one has ended at `end`. Undefined if no line continues. Without
 * `skipsJoined`, rows that were joined are shipped again as a second part.
 */
export function startAfter(
  end: LinePosition | undefined,
  { skipsJoined }: { readonly skipsJoined: boolean },
): LinePosition | undefined {
  if (end?.log === undefined) return undefined;
  // A runtime rotates only between rows. After a torn row, only the streams that have had no row since a loss continue.
  const { row, afterLoss } = end.log;
  const names = row === undefined ? RUNTIME_STREAMS : (afterLoss ?? []).filter((name) => name !== row.stream);
  const streams: StreamPositions = {};
  for (const name of names) {
    const from = end.log.joined?.ends[name];
    const { part, within } = end.log.streams?.[name] ?? LINE_START;
    if (from !== undefined) streams[name] = skipsJoined ? { ...LINE_START, from } : SECOND_PART;
    else if (within === "skipped") streams[name] = SECOND_PART;
    else if (within === "line" && part > 1) streams[name] = { part, within };
  }
  if (Object.keys(streams).length === 0) return undefined;
  const { groups = {}, ...rest } = end;
  // The verdict on a multiline group would otherwise apply to an unrelated line at the same offset.
  const continued = Object.entries(groups).filter(([name]) => name in streams);
  // Only a line that was shipped in parts has left a verdict.
  return RUNTIME_STREAMS.filter((name) => streams[name] === SECOND_PART).reduce(withUnknownVerdict, {
    ...rest,
    ...(continued.length > 0 && { groups: Object.fromEntries(continued) }),
    log: { streams, ...(afterLoss && { afterLoss: afterLoss.filter((name) => name !== row?.stream) }) },
  });
}

/** Like {@link startAfter}, from the last bytes of a previous file that has no position. */
export function startAfterBytes(tail: Buffer, format: RowFormat): LinePosition | undefined {
  const open = openStreams(tail, format);
  if (open.length === 0) return undefined;
  const streams = Object.fromEntries(open.map((name) => [name, SECOND_PART]));
  return open.reduce(withUnknownVerdict, { ...LINE_START, log: { streams } });
}

/** Whether a file with this start position ships a later part of the previous file's line. */
export function startsWithinLine(start: LinePosition | undefined): boolean {
  return Object.values(start?.log?.streams ?? {}).some(({ part }) => part > 1);
}

/** Both bits together tell the `TextFilter` that `exclude` may have matched the start of the stream's line. */
export function withUnknownVerdict(position: LinePosition, stream: StreamName): LinePosition {
  const { excluded = 0, included = 0 } = position;
  const bit = 1 << STREAM_NAMES.indexOf(stream);
  return { ...position, excluded: excluded | bit, included: included | bit };
}

/** The last row had no newline. If the file grows after all, the new text is the next part of that row's line. */
function inLastRow(position: LogPosition, rows: Rows): LogPosition {
  const row = rows.count - 1;
  const stream = STREAM_NAMES[rows.streams[row]!]!;
  // A Docker row parses only if it is complete.
  if (rows.textEnds[row]! < rows.to) return position;
  return {
    streams: { [stream]: SECOND_PART, ...position.streams },
    row: { stream, isFull: rows.isLast(row) },
  };
}

/** A record that started in the appended rows would have no offset in the file. */
function recordsStartBefore(end: number, input: LogInput, rules: LogRules): boolean {
  let { from, position } = input;
  while (from < input.end) {
    const { records } = readLog({ ...input, from, position }, rules);
    const next = records.endAfter(records.count);
    if (next.to === from || (records.positions[records.count - 1] ?? 0) >= end) return false;
    from = next.to;
    position = next.position;
  }
  return true;
}

/** The streams whose last row is partial. */
function openStreams(tail: Buffer, format: RowFormat): readonly StreamName[] {
  if (tail.at(-1) !== LF) return [];
  const rows = rowsIn(tail, format);
  return RUNTIME_STREAMS.filter((name) => {
    const last = rowsOfStream(rows, name).at(-1);
    return last !== undefined && !rows.isLast(last);
  });
}

export function rowsIn(bytes: Buffer, format: RowFormat): Rows {
  let rowsMax = 0;
  for (let at = bytes.indexOf(LF); at !== -1; at = bytes.indexOf(LF, at + 1)) rowsMax += 1;
  const search = { bytes, base: 0, from: 0, end: bytes.length, format, rowsMax, rowBytesMax: bytes.length };
  return findRows({ ...search, rest: undefined, final: false, partialLine: false });
}

export function rowsOfStream({ streams, count }: Rows, name: StreamName): readonly number[] {
  return [...streams.subarray(0, count).keys()].filter((row) => STREAM_NAMES[streams[row]!] === name);
}
