import type { LogPosition, TextPosition } from "./log-position.ts";
import type { RuntimeStamps } from "./runtime-stamps.ts";

/**
 * The lines of a chunk as a structure of arrays, with no object or string per line. The value of record `i` is
 * `bytes[starts[i], ends[i])`, without `\n` or `\r\n`. The record accounts for the file's bytes from its position,
 * `base + (positions ?? starts)[i]`, to the position of the next record.
 */
export interface LineSpans {
  /** The chunk, or the output of rules. The reader owns it; it is valid until `deliver()` resolves. */
  readonly bytes: Buffer;
  /** The file offset that positions are relative to. If the values were not copied, it is the offset of `bytes[0]`. */
  readonly base: number;
  readonly count: number;
  readonly starts: Uint32Array;
  readonly ends: Uint32Array;
  /** Each record's start in the file, ascending. Present if that differs from `starts`, as for copied values. */
  readonly positions?: Uint32Array;
  /** Marks for the records that are parts of a split line or group, ascending. */
  readonly parts?: readonly PartMark[];
  /** Present only for container logs. */
  readonly stamps?: RuntimeStamps;
  /** One key for all records, or one per record. */
  readonly keys?: Buffer | readonly (Buffer | undefined)[];
  /**
   * The spans account for the file's bytes [from, to), including the last newline and any lines that rules dropped. If
   * `count` is 0, the whole range was dropped.
   */
  readonly from: number;
  readonly to: number;
}

/** Marks record `record` as part number `part`, counting from 1, of a split line or multiline group. */
export interface PartMark {
  readonly record: number;
  readonly part: number;
  readonly isLast: boolean;
  readonly of: "line" | "group";
}

/** The framing state at the position where a search starts. */
export interface LinePosition extends TextPosition {
  /** The per-stream state of a container log. */
  readonly log?: LogPosition;
}

export const LINE_START: LinePosition = { part: 1, within: "line" };

export function isLineStart({ part, within, log }: LinePosition): boolean {
  return part === 1 && within === "line" && log === undefined;
}

/** Which pending text at the end of the input is emitted now. If all are false, it waits for more bytes. */
export interface Flush {
  /** The file will not grow any more, so whatever remains is complete. */
  readonly final: boolean;
  /** An unterminated last line has timed out. It is emitted as a part, and more parts may follow. */
  readonly partialLine: boolean;
  /** A multiline group has timed out waiting for its next line. */
  readonly group: boolean;
}

export const FINAL_FLUSH: Flush = { final: true, partialLine: false, group: false };
export const NO_FLUSH: Flush = { final: false, partialLine: false, group: false };
