import { isLineStart, LINE_START, type PartMark, type StreamPosition } from "../framing/types.ts";
import type { Rows } from "./find-rows.ts";
import type { StreamRecords } from "./frame-stream.ts";

const NO_ROW = Number.POSITIVE_INFINITY;

/** Iterates over the records of one stream. */
export class StreamCursor {
  readonly #records: StreamRecords;
  #next = 0;
  /** The row where the next record starts, as an index into the stream's own rows. */
  #row = 0;
  #marks = 0;
  #truncated = 0;

  constructor(records: StreamRecords) {
    this.#records = records;
    this.#findRow();
  }

  get stream(): number {
    return this.#records.text.stream;
  }

  /** The log row where the next record starts, or NO_ROW at the end. */
  get row(): number {
    return this.#next < this.#records.count ? this.#records.text.rows[this.#row]! : NO_ROW;
  }

  /** The log row where the stream's pending text starts, or NO_ROW if none is pending. */
  get openRow(): number {
    const { text, to } = this.#records;
    return to < text.to ? text.rows[text.rowAt(to)]! : NO_ROW;
  }

  get start(): number {
    return this.#records.starts[this.#next]!;
  }

  get end(): number {
    return this.#records.ends[this.#next]!;
  }

  /** The record's offset within its row's text. */
  get inRow(): number {
    return this.start - this.#records.text.textStarts[this.#row]!;
  }

  /** Set if the record is a part. */
  get mark(): PartMark | undefined {
    const mark = this.#records.parts[this.#marks];
    return mark?.record === this.#next ? mark : undefined;
  }

  /** Whether the record ended because waiting for the rest of its line timed out. */
  get isUnfinished(): boolean {
    return this.#records.unfinished.has(this.#next);
  }

  /** Skipped bytes of a line that an earlier run truncated. */
  get skippedBytes(): number {
    const { text, starts, count, to } = this.#records;
    return text.position.within === "skipped" ? (count > 0 ? starts[0]! : to) - text.from : 0;
  }

  /** Omitted bytes of the record's line, or undefined if it is not truncated. */
  get omittedBytes(): number | undefined {
    const { truncated, starts, count, to } = this.#records;
    if (truncated[this.#truncated] !== this.#next) return undefined;
    return (this.#next + 1 < count ? starts[this.#next + 1]! : to) - this.end;
  }

  advance(): void {
    if (this.mark !== undefined) this.#marks += 1;
    if (this.omittedBytes !== undefined) this.#truncated += 1;
    this.#next += 1;
    this.#findRow();
  }

  /** The stream's state for a run that starts at log row `row`, if the last `back` records are not shipped. */
  positionAt(rows: Rows, row: number, back: number): StreamPosition | undefined {
    const { text, starts, count, to, parts, position } = this.#records;
    const next = this.#next - back;
    const textRow = text.rowAt(next < count ? starts[next]! : to);
    const mark = parts.find(({ record }) => record === next);
    const at =
      next === count ? position : mark === undefined ? LINE_START : { part: mark.part, within: mark.of };
    const shippedTo = textRow > 0 ? rows.base + rows.startOf(text.rows[textRow - 1]! + 1) : 0;
    const from = Math.max(shippedTo, text.position.from ?? 0);
    const taken =
      textRow < text.rowCount
        ? text.taken.get(text.rows[textRow]!)
        : textRow === 0
          ? text.position.taken
          : undefined;
    const isAhead = from > rows.base + rows.startOf(row);
    if (isLineStart(at) && !isAhead && taken === undefined) return undefined;
    return {
      part: at.part,
      within: at.within,
      ...(isAhead ? { from } : {}),
      ...(taken === undefined ? {} : { taken }),
    };
  }

  #findRow(): void {
    const { text, count } = this.#records;
    if (this.#next === count) return;
    while (this.#row + 1 < text.rowCount && text.textStarts[this.#row + 1]! <= this.start) this.#row += 1;
  }
}
