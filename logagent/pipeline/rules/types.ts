import type { ByteRange } from "../../../base/byte-ranges.ts";
import type { Flush, JoinedRows, LinePosition, LineSpans } from "../framing/types.ts";
import type { RecordOrigin } from "./log-record.ts";

/** A chunk that was read from a file. Positions are indexes into `bytes`. */
export interface PipelineInput {
  readonly bytes: Buffer;
  /** File offset of `bytes[0]`. */
  readonly base: number;
  /**
   * The file's bytes before `bytes[0]`, if `LinePipeline.precedingBytes` asks for them. `lost` if they can't be read any
   * more.
   */
  readonly preceding?: Buffer | "lost" | undefined;
  /** With the final flush of a rotated container log: the first bytes of the next file, and their hash. */
  readonly following?: { readonly bytes: Buffer; readonly head: JoinedRows["head"] } | undefined;
  /** If the file's text starts in this chunk: the end of the log's previous file, if that is within a line. Only redaction sees it. */
  readonly previousFile?: Buffer | "lost" | undefined;
  /** At a final flush: the rest of an unfinished last line may yet come, in this file or in the next. */
  readonly mayBeTorn?: boolean;
  /** Where the previous run's spans ended. */
  readonly from: number;
  /** From the previous run for this file. If absent, a line starts at `from`. */
  readonly position?: LinePosition;
  readonly end: number;
  /** Which pending text to flush. Set it only if `end` is the end of the file. */
  readonly flush: Flush;
  /** Output arrays for the result's spans. The next run with them also overwrites values that rules produced. */
  readonly starts: Uint32Array;
  readonly ends: Uint32Array;
  readonly origin: RecordOrigin;
  /** File offsets. Records that start in these ranges are dropped. */
  readonly skips?: readonly ByteRange[] | undefined;
}

/** The records, and counts of what was split, truncated or dropped. */
export interface PipelineOutput {
  /** If `to` equals `from`, more bytes are needed. */
  readonly spans: LineSpans;
  /** The framing state at `spans.to`. */
  readonly position: LinePosition;
  /** The number of splits caused by a line or group limit. */
  readonly cuts: number;
  readonly truncatedLines: number;
  readonly truncatedBytes: number;
  /** Records that a filter, sampling or `skips` dropped. */
  readonly droppedRecords: number;
  /** Their share of the file's bytes. Absent if the entry has no record rules, like the next two fields. */
  readonly droppedBytes?: number;
  /** The parts of `droppedRecords` that sampling and `skips` dropped. */
  readonly sampledRecords?: number;
  readonly skippedRecords?: number;
  /** Records that were shipped unparsed. Absent if the entry has no record rules. */
  readonly parseFailures?: number;
  /** The matches of each `redact` rule, by index. Undefined if there are none. */
  readonly redactions?: readonly number[] | undefined;
  /** Lines of a container log that are not in a runtime's format. Some may have been counted by an earlier run too. */
  readonly foreignLines?: number;
  /** The parts of a container log that a timeout has ended, by their index before any record is dropped. */
  readonly unfinished?: ReadonlySet<number>;
}
