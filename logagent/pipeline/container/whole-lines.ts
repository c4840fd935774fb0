import type { RuntimeStamps } from "../framing/runtime-stamps.ts";
import type { Rows } from "./find-rows.ts";
import type { LogEnd, ReadRecords } from "./read-records.ts";

const CR = 13;

/** Fast path for rows that are all complete, unescaped lines, without multiline rules. Nothing is copied. */
export class WholeLines implements ReadRecords {
  readonly bytes: Buffer;
  readonly count: number;
  readonly starts: Uint32Array;
  readonly ends: Uint32Array;
  readonly positions: Uint32Array;
  readonly stamps: RuntimeStamps;
  readonly parts = [];
  readonly truncated = new Map<number, number>();
  readonly unfinished = new Set<number>();
  readonly skippedBytes = 0;
  readonly #rows: Rows;

  private constructor(
    rows: Rows,
    { starts, ends }: { readonly starts: Uint32Array; readonly ends: Uint32Array },
  ) {
    this.#rows = rows;
    this.bytes = rows.bytes;
    this.count = rows.count;
    this.starts = starts;
    this.ends = ends;
    this.positions = rows.starts;
    this.stamps = rows;
  }

  /** Returns undefined if a line is longer than `lineBytesMax`. Overwrites `starts` and `ends`. */
  static of(
    rows: Rows,
    output: { readonly starts: Uint32Array; readonly ends: Uint32Array },
    lineBytesMax: number,
  ): WholeLines | undefined {
    const { bytes, count, textStarts, textEnds } = rows;
    for (let row = 0; row < count; row++) {
      const start = textStarts[row]!;
      let end = textEnds[row]!;
      if (end > start && bytes[end - 1] === CR) end -= 1;
      if (end - start > lineBytesMax) return undefined;
      output.starts[row] = start;
      output.ends[row] = end;
    }
    return new WholeLines(rows, output);
  }

  floorToRow(count: number): number {
    return count;
  }

  endAfter(count: number): LogEnd {
    return { to: this.#rows.startOf(count), position: {} };
  }
}
