import type { LogPosition } from "../framing/log-position.ts";
import type { RuntimeStamps } from "../framing/runtime-stamps.ts";
import type { PartMark } from "../framing/types.ts";

/** Where a run ends, and the state that the next run needs. */
export interface LogEnd {
  /** Index into the rows' bytes, at the start of a row or of a piece of an oversized row. */
  readonly to: number;
  readonly position: LogPosition;
}

/** The records of a container log, ordered by where they start in the file. */
export interface ReadRecords {
  /** The buffer that `starts` and `ends` index. */
  readonly bytes: Buffer;
  readonly count: number;
  readonly starts: Uint32Array;
  readonly ends: Uint32Array;
  /** Each record's start in the chunk that was read. */
  readonly positions: Uint32Array;
  readonly stamps: RuntimeStamps;
  readonly parts: readonly PartMark[];
  /** The number of omitted bytes for each truncated record. */
  readonly truncated: ReadonlyMap<number, number>;
  /** Parts that ended because waiting for the rest of the line timed out. */
  readonly unfinished: ReadonlySet<number>;
  /** Skipped bytes of lines that an earlier run truncated. */
  readonly skippedBytes: number;
  /** Rounds a record count down to a row boundary, because a run must end at one. */
  floorToRow(count: number): number;
  /** The end of a run that ships the first `count` records. `count` must be at a row boundary. */
  endAfter(count: number): LogEnd;
}
