import type { Flush, LinePosition, LineSpans } from "../framing/types.ts";
import type { RecordOrigin } from "./schemas/schema.ts";

/** Bytes of a file that were read. Positions are indexes into `bytes`. */
export interface PipelineInput {
  readonly bytes: Buffer;
  /** Offset in the file of `bytes[0]`. */
  readonly base: number;
  /** Where the last answer's spans ended. */
  readonly from: number;
  /** Of the last answer for this file; a line starts at `from` when there is none. */
  readonly position?: LinePosition;
  readonly end: number;
  /** What of the bytes behind the last newline waits no longer. Only when `end` is the end of the file. */
  readonly flush: Flush;
  /** Room for lines: overwritten, and belong to the answer's spans. The next run with them also overwrites values that rules have made. */
  readonly starts: Uint32Array;
  readonly ends: Uint32Array;
  readonly origin: RecordOrigin;
}

/** Records, and what became of the bytes that are in none. */
export interface PipelineOutput {
  /** Nothing more can be done before there are more bytes when `to` is `from`. */
  readonly spans: LineSpans;
  /** What stands at `spans.to`. */
  readonly position: LinePosition;
  /** Parts that do not end where what they are parts of ends. */
  readonly cuts: number;
  readonly truncatedLines: number;
  readonly truncatedBytes: number;
  /** Records that the rules leave out. */
  readonly droppedRecords: number;
  /** In the log of a container: lines that no runtime wrote, some of them perhaps counted before. */
  readonly foreignLines?: number;
}
