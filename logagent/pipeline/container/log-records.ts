import type { StreamPosition } from "../framing/log-position.ts";
import { type RuntimeStamps, STREAM_NAMES, type StreamName } from "../framing/runtime-stamps.ts";
import type { PartMark } from "../framing/types.ts";
import type { Rows } from "./find-rows.ts";
import type { StreamRecords } from "./frame-stream.ts";
import type { LogEnd, ReadRecords } from "./read-records.ts";
import { StreamCursor } from "./stream-cursor.ts";

/**
 * The records of all streams, in the order in which they start in the file. Each stands for the file's bytes up to where the next one
 * starts. What of it stands further on is noted in the position of a run that ends before.
 */
export class LogRecords implements ReadRecords {
  readonly count: number;
  /** In the text of the streams. */
  readonly starts: Uint32Array;
  readonly ends: Uint32Array;
  readonly bytes: Buffer;
  /** Where each starts, as an index into the rows' bytes: with its row, or in it, where one row has become several. */
  readonly positions: Uint32Array;
  readonly stamps: RuntimeStamps;
  readonly parts: PartMark[] = [];
  /** By record that was truncated: bytes of its line that are left out. */
  readonly truncated = new Map<number, number>();
  readonly unfinished = new Set<number>();
  readonly skippedBytes: number;
  readonly #rows: Rows;
  /** The row that each record starts in. */
  readonly #rowOf: Uint32Array;
  readonly #cursors: readonly StreamCursor[];
  /** Before those of a row that does not belong to the run any more were taken back. */
  readonly #taken: number;
  /** The first row behind all that is taken. */
  readonly #endRow: number;

  /** `starts` and `ends` are overwritten, and have room for all records of one row. */
  constructor(
    rows: Rows,
    streams: readonly StreamRecords[],
    { starts, ends }: { readonly starts: Uint32Array; readonly ends: Uint32Array },
  ) {
    const total = streams.reduce((sum, { count }) => sum + count, 0);
    const room = Math.min(total, starts.length);
    this.bytes = streams[0]!.text.bytes;
    this.starts = starts;
    this.ends = ends;
    this.#rowOf = new Uint32Array(room);
    this.positions = new Uint32Array(room);
    this.stamps = {
      bytes: rows.bytes,
      streams: new Uint8Array(room),
      timeStarts: new Uint32Array(room),
      timeLengths: new Uint8Array(room),
    };
    this.#rows = rows;
    this.#cursors = streams.map((records) => new StreamCursor(records));
    this.skippedBytes = this.#cursors.reduce((sum, cursor) => sum + cursor.skippedBytes, 0);
    const openRow = this.#cursors.reduce((row, cursor) => Math.min(row, cursor.openRow), rows.count);
    let taken = 0;
    let next = this.#first();
    while (taken < room && next.row < openRow) {
      this.#take(next, taken++);
      next = this.#first();
    }
    this.#taken = taken;
    this.#endRow = Math.min(next.row, openRow);
    this.count = this.inWholeRows(taken);
  }

  /** So many records, or less: a run ends where a row starts. */
  inWholeRows(count: number): number {
    const row = this.#rowBehind(count);
    let whole = count;
    while (whole > 0 && this.#rowOf[whole - 1] === row) whole -= 1;
    return whole;
  }

  /** Of a run that ships the first `count` records, those of whole rows. */
  endBehind(count: number): LogEnd {
    const row = this.#rowBehind(count);
    const streams: Partial<Record<StreamName, StreamPosition>> = {};
    for (const cursor of this.#cursors) {
      let back = 0;
      for (let i = count; i < this.#taken; i++) {
        if (this.stamps.streams[i] === cursor.stream) back += 1;
      }
      const position = cursor.positionAt(this.#rows, row, back);
      if (position !== undefined) streams[STREAM_NAMES[cursor.stream]!] = position;
    }
    const rest = this.#rows.restAt(row);
    return {
      to: this.#rows.startOf(row),
      position: {
        ...(Object.keys(streams).length > 0 ? { streams } : {}),
        ...(rest === undefined ? {} : { row: { stream: STREAM_NAMES[rest.stream]!, isFull: rest.isFull } }),
      },
    };
  }

  #rowBehind(count: number): number {
    return count < this.#taken ? this.#rowOf[count]! : this.#endRow;
  }

  /** The stream whose next record starts first. */
  #first(): StreamCursor {
    return this.#cursors.reduce((first, cursor) => (cursor.row < first.row ? cursor : first));
  }

  #take(cursor: StreamCursor, record: number): void {
    const { row, mark, leftOutBytes } = cursor;
    this.starts[record] = cursor.start;
    this.ends[record] = cursor.end;
    this.#rowOf[record] = row;
    this.positions[record] = this.#rows.startOf(row) + cursor.inRow;
    const { streams, timeStarts, timeLengths } = this.stamps;
    streams[record] = cursor.stream;
    timeStarts[record] = this.#rows.timeStarts[row]!;
    timeLengths[record] = this.#rows.timeLengths[row]!;
    if (mark !== undefined) this.parts.push({ ...mark, record });
    if (cursor.isUnfinished) this.unfinished.add(record);
    if (leftOutBytes !== undefined) this.truncated.set(record, leftOutBytes);
    cursor.advance();
  }
}
