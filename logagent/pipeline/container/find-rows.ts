import type { RuntimeStamps } from "../framing/runtime-stamps.ts";
import { readCriRow } from "./cri-row.ts";
import { readDockerRow } from "./docker-row.ts";
import { newRow, type Row, readPlainRow } from "./row.ts";

const LF = 10;
const DIGIT_0 = 48;
const DIGIT_9 = 57;
const OPENING_BRACE = 123;
const IS_LAST = 1;
const IS_ESCAPED = 2;
const IS_REST = 4;
const IS_FULL = 8;

/** Which formats a row may have; one that has another is shipped as it is. */
export type RowFormat = "auto" | "docker" | "cri";

/** The rest of a row that was too long to be read whole: a further piece of the same line. */
export interface RowRest {
  readonly stream: number;
  /** The line of the stream ends with the row. */
  readonly isFull: boolean;
}

export interface RowSearch {
  readonly bytes: Buffer;
  /** Offset in the file of `bytes[0]`. */
  readonly base: number;
  readonly from: number;
  readonly end: number;
  readonly format: RowFormat;
  /** Stands at `from` when no row starts there. */
  readonly rest: RowRest | undefined;
  /** The file ends at `end` for good: what is left without a newline is a row too. */
  readonly final: boolean;
  /** What is left without a newline, and is no beginning of a runtime's row, is a piece of a line of which more may follow. */
  readonly partialLine: boolean;
  readonly rowsMax: number;
  /** A longer row is read in pieces. */
  readonly rowBytesMax: number;
}

/** Rows one behind the other, as a structure of arrays: no object for a row. Positions are indexes into `bytes`. */
export class Rows implements RuntimeStamps {
  readonly bytes: Buffer;
  /** Offset in the file of `bytes[0]`. */
  readonly base: number;
  count = 0;
  readonly starts: Uint32Array;
  readonly streams: Uint8Array;
  readonly textStarts: Uint32Array;
  readonly textEnds: Uint32Array;
  readonly timeStarts: Uint32Array;
  readonly timeLengths: Uint8Array;
  readonly #flags: Uint8Array;
  /** Behind the last row. */
  to: number;
  /** What stands at `to`. */
  rest: RowRest | undefined;
  /** No further row is there before more is written. */
  isAll = false;
  /** Each is a whole line, */
  areWholeLines = true;
  /** and stands there as the program wrote it. */
  areVerbatim = true;
  /** Rows that are in none of the formats. */
  foreign = 0;

  constructor({ bytes, base, from, end, rowsMax }: RowSearch) {
    const capacity = Math.min(rowsMax, end - from);
    this.bytes = bytes;
    this.base = base;
    this.to = from;
    this.starts = new Uint32Array(capacity);
    this.streams = new Uint8Array(capacity);
    this.textStarts = new Uint32Array(capacity);
    this.textEnds = new Uint32Array(capacity);
    this.timeStarts = new Uint32Array(capacity);
    this.timeLengths = new Uint8Array(capacity);
    this.#flags = new Uint8Array(capacity);
  }

  /** Does a line of the stream end with the row? */
  isLast(row: number): boolean {
    return (this.#flags[row]! & IS_LAST) !== 0;
  }

  isEscaped(row: number): boolean {
    return (this.#flags[row]! & IS_ESCAPED) !== 0;
  }

  /** Where the row starts; behind the last one where there is no such row. */
  startOf(row: number): number {
    return row < this.count ? this.starts[row]! : this.to;
  }

  /** What stands where the row starts, if that is no start of one in the file. */
  restAt(row: number): RowRest | undefined {
    if (row >= this.count) return this.rest;
    const flags = this.#flags[row]!;
    if ((flags & IS_REST) === 0) return undefined;
    return { stream: this.streams[row]!, isFull: (flags & IS_FULL) !== 0 };
  }

  push(start: number, row: Row, rest: RowRest | undefined): void {
    const index = this.count++;
    this.starts[index] = start;
    this.textStarts[index] = row.textStart;
    this.textEnds[index] = row.textEnd;
    this.timeStarts[index] = row.timeStart;
    this.timeLengths[index] = row.timeEnd - row.timeStart;
    this.streams[index] = row.stream;
    this.#flags[index] =
      (row.isLast ? IS_LAST : 0) |
      (row.isEscaped ? IS_ESCAPED : 0) |
      (rest === undefined ? 0 : IS_REST | (rest.isFull ? IS_FULL : 0));
    if (!row.isLast) this.areWholeLines = false;
    if (row.isEscaped) this.areVerbatim = false;
  }
}

/** Finds the rows of a container's log from `from` on, and what each says. */
export function findRows(search: RowSearch): Rows {
  const { bytes, end, format, final, rowsMax, rowBytesMax } = search;
  const rows = new Rows(search);
  const row = newRow();
  let { rest } = search;
  while (rows.count < rowsMax) {
    const start = rows.to;
    const newline = bytes.indexOf(LF, start);
    const hasEnd = newline !== -1 && newline < end;
    const isTooLong = (hasEnd ? newline : end) - start > rowBytesMax;
    const isPart =
      isTooLong ||
      (!hasEnd && !final && search.partialLine && (rest !== undefined || !mayBeRow(bytes[start])));
    if (!hasEnd && !isTooLong && (start === end || (!final && !isPart))) {
      rows.isAll = true;
      break;
    }
    const rowEnd = isTooLong ? start + rowBytesMax : hasEnd ? newline : end;
    if (rest !== undefined) readRest(start, rowEnd, rest, row);
    else if (!readRow(bytes, start, rowEnd, format, row)) {
      readPlainRow(start, rowEnd, row);
      if (rowEnd > start) rows.foreign += 1;
    }
    const isFull = rest?.isFull ?? row.isLast;
    if (isPart) row.isLast = false;
    rows.push(start, row, rest);
    rest = isPart ? { stream: row.stream, isFull } : undefined;
    rows.to = isTooLong || !hasEnd ? rowEnd : newline + 1;
  }
  rows.rest = rest;
  return rows;
}

/** Is it the first byte of what a runtime is writing, as far as one can tell? */
function mayBeRow(first: number | undefined): boolean {
  return first === OPENING_BRACE || (first !== undefined && first >= DIGIT_0 && first <= DIGIT_9);
}

/** The format of a row shows in its first byte: no row of one can be taken for one of the other. */
function readRow(bytes: Buffer, start: number, end: number, format: RowFormat, row: Row): boolean {
  if (format !== "docker" && readCriRow(bytes, start, end, row)) return true;
  return format !== "cri" && readDockerRow(bytes, start, end, row);
}

function readRest(start: number, end: number, rest: RowRest, row: Row): void {
  readPlainRow(start, end, row);
  row.stream = rest.stream;
  row.isLast = rest.isFull;
}
