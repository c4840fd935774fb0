import type { FramingRules } from "../framing/line-framing.ts";
import { type Flush, type LogPosition, NO_FLUSH, STREAM_NAMES } from "../framing/types.ts";
import { findRows, type RowFormat, type RowRest, type Rows } from "./find-rows.ts";
import { FLUSH_ALL, frameStream, type StreamRecords } from "./frame-stream.ts";
import { LogRecords, type ReadRecords, WholeLines } from "./log-records.ts";
import { type StreamTimeouts, unwrapRows } from "./stream-text.ts";

export interface LogRules {
  readonly framing: FramingRules;
  readonly timeouts: StreamTimeouts;
  /** A longer row is read in pieces. */
  readonly rowBytesMax: number;
  /** The rows of one record must lie within this many bytes of the file. */
  readonly spreadBytesMax: number;
  /** The maximum number of lines that one row can be split into. */
  readonly linesOfRowMax: number;
}

export interface LogInput {
  readonly bytes: Buffer;
  /** File offset of `bytes[0]`. */
  readonly base: number;
  readonly from: number;
  readonly end: number;
  readonly format: RowFormat;
  readonly position: LogPosition;
  readonly flush: Flush;
  readonly starts: Uint32Array;
  readonly ends: Uint32Array;
}

export interface ReadLog {
  readonly rows: Rows;
  readonly records: ReadRecords;
  /** By stream. Empty if every row is a whole record. */
  readonly streams: readonly StreamRecords[];
}

/**
 * Unwraps a container log into the lines that the program wrote, and frames each stream separately. It reads no more
 * rows than `starts` has room for, unless more are needed to complete a record.
 */
export function readLog(input: LogInput, rules: LogRules): ReadLog {
  for (let rowsMax = input.starts.length; ; rowsMax *= 4) {
    const log = readRows(input, rules, rowsMax);
    if (log.rows.isExhausted || log.records.endAfter(log.records.count).to > input.from) return log;
  }
}

function readRows(input: LogInput, rules: LogRules, rowsMax: number): ReadLog {
  const { bytes, base, from, format, position, flush, starts } = input;
  const { framing, timeouts, rowBytesMax, spreadBytesMax } = rules;
  const rows = findRows({
    bytes,
    base,
    from,
    end: input.end,
    format,
    owner: starts.buffer,
    rest: restOf(position),
    final: flush.final,
    partialLine: flush.partialLine,
    rowsMax,
    rowBytesMax,
  });
  // This many bytes never exceed the limit in UTF-8, so a joined line is split only between rows.
  const joinedBytesMax = Math.floor(framing.lineBytesMax / framing.coding.utf8BytesMax);
  const areLines = rows.areWholeLines && rows.areVerbatim && framing.multiline === undefined;
  if (areLines && position.streams === undefined && rows.count <= starts.length) {
    const records = WholeLines.of(rows, input, joinedBytesMax);
    if (records !== undefined) return { rows, records, streams: [] };
  }
  const lineBytesMax = framing.truncatedBytes === undefined ? joinedBytesMax : undefined;
  const options = { position, timeouts, coding: framing.coding, lineBytesMax, spreadBytesMax };
  const end = flush.final ? FLUSH_ALL : flush;
  const streams = unwrapRows(rows, options).map((text) =>
    frameStream(rows, text, { ...rules, rules: framing, flush: rows.isExhausted ? end : NO_FLUSH }),
  );
  return { rows, records: new LogRecords(rows, streams, input), streams };
}

function restOf({ row }: LogPosition): RowRest | undefined {
  return row === undefined ? undefined : { stream: STREAM_NAMES.indexOf(row.stream), isFull: row.isFull };
}
