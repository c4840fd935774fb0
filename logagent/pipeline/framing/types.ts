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
  /** Each record's topic, as an index into the delivery's `topics`. If absent, all go to the first. */
  readonly routes?: Uint8Array;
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
  /**
   * A timeout or a final stop has ended the record in a line that probably lacks only its newline. It is shipped as a whole record, without this
   * mark. Redaction and `exclude` still expect more text.
   */
  readonly isPresumedWhole?: true;
}

/** The framing state at the position where a search starts. */
export interface LinePosition extends TextPosition {
  /** The per-stream state of a container log. */
  readonly log?: LogPosition;
  /** Each has a bit for each stream whose unfinished record has this verdict of the `TextFilter`. */
  readonly excluded?: number;
  readonly unmatched?: number;
  readonly kept?: number;
  readonly included?: number;
  /** By stream: a filter's match in the latest multiline group, which later lines may continue. */
  readonly groups?: Readonly<Partial<Record<StreamName, GroupVerdict>>>;
}

export interface GroupVerdict {
  /** Otherwise `include` has matched. */
  readonly isExcluded: boolean;
  /** The file offset of the last record that got this verdict without inheriting it. */
  readonly offset: number;
  /** The number of records since then. A split line counts once. */
  readonly followers: number;
  /** The `LineJoiner`'s state, which is valid only for the same `preset`. */
  readonly state: number;
  readonly preset?: string;
  /** The latest record may not belong to the group, so it has not inherited the verdict. */
  readonly isTentative?: boolean;
}

export const LINE_START: LinePosition = { part: 1, within: "line" };
/** After a record that `isPresumedWhole`. Any other position in a group has a higher part number. */
export const BEFORE_NEWLINE: LinePosition = { part: 1, within: "group" };

export function isBeforeNewline(position: LinePosition | undefined): boolean {
  return position?.part === BEFORE_NEWLINE.part && position.within === BEFORE_NEWLINE.within;
}

export function isLineStart({ part, within, log, groups }: LinePosition): boolean {
  return part === 1 && within === "line" && log === undefined && groups === undefined;
}

/** Which pending text at the end of the input is emitted now. If all are false, it waits for more bytes. */
export interface Flush {
  /** The file will not grow any more, so whatever remains is complete. */
  readonly final: boolean;
  /** With `final`: the file is still at its path, so a program may yet continue its last line. */
  readonly mayContinue?: true;
  /** An unterminated last line has timed out. It is emitted as a part, and more parts may follow. */
  readonly partialLine: boolean;
  /** A multiline group has timed out waiting for its next line. */
  readonly group: boolean;
}

export const FINAL_FLUSH: Flush = { final: true, partialLine: false, group: false };
export const STOP_FLUSH: Flush = { ...FINAL_FLUSH, mayContinue: true };
export const NO_FLUSH: Flush = { final: false, partialLine: false, group: false };

/** The value of the `part` header: `2` for a second part that is not the last, `3/3` for the last of three. */
export function partHeader({ part, isLast }: Pick<PartMark, "part" | "isLast">): string {
  return isLast ? `${part}/${part}` : String(part);
}

/** The framing state at a position in a plain file, or in one stream of a container log. */
interface TextPosition {
  /** The number of the next part. 1 at the start of a line or group. */
  readonly part: number;
  /** What the position is in: a line, a multiline group, or the skipped rest of a truncated line. */
  readonly within: "line" | "group" | "skipped";
}

/** The state of one stream of a container log at the end of a run. */
export interface StreamPosition extends TextPosition {
  /** The stream's rows before this file offset are already shipped, although they lie past the end of the run. */
  readonly from?: number;
  /** This many bytes of the next row's text were shipped with the previous part, to complete its last character. */
  readonly taken?: number;
}

/** The state needed to resume a container log in the middle of a record or row. */
export interface LogPosition {
  /** Omits streams that are at the start of a line. */
  readonly streams?: Readonly<Partial<Record<StreamName, StreamPosition>>>;
  /** Set inside an oversized or unterminated row. `isFull` means that the row ends its stream's line. */
  readonly row?: { readonly stream: StreamName; readonly isFull: boolean };
  /** Set once a line at the end of a rotated file was completed with rows of the next file. */
  readonly joined?: JoinedRows;
  /** The streams that have had no row since rows were lost. */
  readonly afterLoss?: readonly StreamName[];
}

export interface JoinedRows {
  /** Identifies the next file by its first bytes, which include these rows. */
  readonly head: { readonly length: number; readonly hash: string };
  /** By stream: the offset in the next file at which the rest of the line ends. */
  readonly ends: Readonly<Partial<Record<StreamName, number>>>;
}

/** The stream of a container log line. `plain` is for lines that are not in a runtime's format. */
export type StreamName = "plain" | "stdout" | "stderr";

/** Indexed by stream number. */
export const STREAM_NAMES: readonly StreamName[] = ["plain", "stdout", "stderr"];
export const PLAIN = 0;

/** The stream and timestamp that the container runtime wrote for each record's first row, as a structure of arrays. */
export interface RuntimeStamps {
  /** The chunk that holds the timestamps. The reader owns it, like the records. */
  readonly bytes: Buffer;
  /** The stream number of each record. */
  readonly streams: Uint8Array;
  /** RFC 3339 timestamps. The length is 0 for a `plain` record. */
  readonly timeStarts: Uint32Array;
  readonly timeLengths: Uint8Array;
}
