import type { LineCoding } from "../framing/line-coding.ts";
import { LINE_START, type LogPosition, STREAM_NAMES, type StreamPosition } from "../framing/types.ts";
import { writeUnescaped } from "../parse/escapes.ts";
import type { Rows } from "./find-rows.ts";
import { timeMs } from "./row-time.ts";

const LF = 10;
/** A character that is split between rows has at most this many bytes in the second. */
const CHARACTER_REST_MAX = 3;
/** Special deadlines: UNKNOWN is resolved by the next timestamp in the log, and NEVER means that nothing is pending. */
const UNKNOWN = Number.NEGATIVE_INFINITY;
const NEVER = Number.POSITIVE_INFINITY;

/** Measured with the runtime's timestamps, so the same bytes give the same records whenever they are read. */
export interface StreamTimeouts {
  /** The wait for the next line of a multiline record. Undefined if multiline is off. */
  readonly groupMs: number | undefined;
  /** The wait for the rest of a line. */
  readonly lineMs: number;
}

export interface UnwrapOptions {
  readonly position: LogPosition;
  readonly timeouts: StreamTimeouts;
  readonly coding: LineCoding;
  /** A row that would make the line longer starts a new part. Undefined if long lines are truncated instead. */
  readonly lineBytesMax: number | undefined;
  /** The rows of a line or part must lie within this many bytes of the file. */
  readonly spreadBytesMax: number;
}

/** The unwrapped text of one stream (stdout, stderr or plain), laid out as if it were a file of its own. */
export class StreamText {
  readonly stream: number;
  /** Holds the text at [from, to). All streams of the log share this buffer. */
  readonly bytes: Buffer;
  readonly from: number;
  to: number;
  /** The log rows of this stream, ascending, and where each one's text starts. */
  readonly rows: Uint32Array;
  readonly textStarts: Uint32Array;
  rowCount = 0;
  /** Ascending positions in the text that no record may span. */
  readonly breaks: number[] = [];
  /** The breaks that split an overlong line. */
  readonly cuts = new Set<number>();
  /** By row: how many leading bytes of its text went to the previous part. */
  readonly taken = new Map<number, number>();
  /** The state at `from`. */
  readonly position: StreamPosition;
  #deadlineMs = NEVER;
  /** The size of the unterminated line or part, and the start of its first row. */
  #openBytes = 0;
  #openAt = 0;

  constructor(
    stream: number,
    place: { bytes: Buffer; from: number; rows: number; position: StreamPosition },
  ) {
    this.stream = stream;
    this.bytes = place.bytes;
    this.from = place.from;
    this.to = place.from;
    this.rows = new Uint32Array(place.rows);
    this.textStarts = new Uint32Array(place.rows);
    this.position = place.position;
  }

  /** The index in `rows` of the row whose text contains `at`, or `rowCount` at the end of the text. */
  rowAt(at: number): number {
    if (at >= this.to) return this.rowCount;
    let low = 0;
    let high = this.rowCount;
    while (high - low > 1) {
      const middle = (low + high) >>> 1;
      if (this.textStarts[middle]! <= at) low = middle;
      else high = middle;
    }
    return low;
  }

  /** The position after the last newline before `at`, or `from`. */
  lineStart(at: number): number {
    if (at <= this.from) return this.from;
    const newline = this.bytes.lastIndexOf(LF, at - 1);
    return Math.max(this.from, newline + 1);
  }

  /** The end of the line that starts at `at`, including its newline. */
  lineEnd(at: number): number {
    const newline = this.bytes.indexOf(LF, at);
    return newline === -1 || newline >= this.to ? this.to : newline + 1;
  }

  /** Called for the rows of all streams. Breaks pending text if the row's end or timestamp is past a limit. */
  checkLimits(rowEnd: number, nowMs: number | undefined, { timeouts, spreadBytesMax }: UnwrapOptions): void {
    if (this.#openBytes > 0 && rowEnd - this.#openAt > spreadBytesMax) this.#break(this.to);
    if (nowMs === undefined) return;
    if (this.#deadlineMs === UNKNOWN) this.#deadlineMs = nowMs + this.#waitMs(timeouts);
    else if (nowMs > this.#deadlineMs) this.#break(this.to);
  }

  /** `nowMs` is the row's timestamp, or undefined if it has none or no timeout needs it. */
  add(rows: Rows, row: number, nowMs: number | undefined, options: UnwrapOptions): void {
    const at = this.to;
    let end = this.#write(rows, row, at);
    let start = at;
    if (this.rowCount === 0 && this.position.taken !== undefined) {
      const taken = Math.min(this.position.taken, end - at);
      this.bytes.copyWithin(at, at + taken, end);
      end -= taken;
      this.taken.set(row, taken);
    } else if (this.#isFull(end - at, options)) {
      start = endOfCharacter(options.coding, this.bytes, { from: at - this.#openBytes, at, to: end });
      if (start > at) this.taken.set(row, start - at);
      this.cuts.add(start);
      this.#break(start);
    }
    this.rows[this.rowCount] = row;
    this.textStarts[this.rowCount++] = start;
    const isLast = rows.isLast(row);
    if (this.#openBytes === 0) this.#openAt = rows.starts[row]!;
    this.#openBytes = isLast ? 0 : this.#openBytes + end - start;
    if (isLast) this.bytes[end++] = LF;
    this.to = end;
    const waitMs = this.#waitMs(options.timeouts);
    if (waitMs === NEVER) this.#deadlineMs = NEVER;
    else this.#deadlineMs = nowMs === undefined ? UNKNOWN : nowMs + waitMs;
  }

  #write(rows: Rows, row: number, at: number): number {
    const start = rows.textStarts[row]!;
    const end = rows.textEnds[row]!;
    if (rows.isEscaped(row)) return writeUnescaped(this.bytes, at, rows.bytes, start, end);
    return at + rows.bytes.copy(this.bytes, at, start, end);
  }

  /** Whether appending `pieceBytes` would make the current line or part too long. */
  #isFull(pieceBytes: number, { lineBytesMax }: UnwrapOptions): boolean {
    // Don't split before a lone newline, which may be the second half of `\r\n`.
    if (lineBytesMax === undefined || this.#openBytes === 0 || pieceBytes === 0) return false;
    return this.#openBytes + pieceBytes > lineBytesMax - CHARACTER_REST_MAX;
  }

  #waitMs({ groupMs, lineMs }: StreamTimeouts): number {
    return this.#openBytes > 0 ? lineMs : (groupMs ?? NEVER);
  }

  #break(at: number): void {
    this.breaks.push(at);
    this.#openBytes = 0;
    this.#deadlineMs = NEVER;
  }
}

/** Demultiplexes the rows into one text per stream, indexed by stream number. */
export function unwrapRows(rows: Rows, options: UnwrapOptions): readonly StreamText[] {
  const { position, timeouts } = options;
  const positions = STREAM_NAMES.map((name) => position.streams?.[name] ?? LINE_START);
  const froms = positions.map(({ from = 0 }: StreamPosition) => from - rows.base);
  const counts = STREAM_NAMES.map(() => 0);
  const sizes = STREAM_NAMES.map(() => 0);
  for (let row = 0; row < rows.count; row++) {
    const stream = rows.streams[row]!;
    if (rows.starts[row]! < froms[stream]!) continue;
    counts[stream]! += 1;
    sizes[stream]! += rows.textEnds[row]! - rows.textStarts[row]! + 1;
  }
  const bytes = Buffer.allocUnsafeSlow(sizes.reduce((sum, size) => sum + size, 0));
  let from = 0;
  const texts = positions.map((at, stream) => {
    const text = new StreamText(stream, { bytes, from, rows: counts[stream]!, position: at });
    from += sizes[stream]!;
    return text;
  });
  const waitsForMore = timeouts.groupMs !== undefined || !rows.areWholeLines;
  for (let row = 0; row < rows.count; row++) {
    const isTimed = waitsForMore && rows.timeLengths[row]! > 0;
    const nowMs = isTimed ? timeMs(rows.bytes, rows.timeStarts[row]!) : undefined;
    if (waitsForMore) for (const text of texts) text.checkLimits(rows.startOf(row + 1), nowMs, options);
    const stream = rows.streams[row]!;
    if (rows.starts[row]! >= froms[stream]!) texts[stream]!.add(rows, row, nowMs, options);
  }
  if (rows.isExhausted) for (const text of texts) text.checkLimits(rows.to, undefined, options);
  return texts;
}

/** The end of the character that straddles `at`, or `at` if there is none. */
function endOfCharacter(
  coding: LineCoding,
  bytes: Buffer,
  { from, at, to }: { readonly from: number; readonly at: number; readonly to: number },
): number {
  const last = Math.min(to, at + CHARACTER_REST_MAX);
  for (let end = at; end <= last; end++) if (coding.cut(bytes, from, end) === end) return end;
  return at;
}
