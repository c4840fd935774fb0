import type { LogPosition } from "../framing/log-position.ts";
import type { RuntimeStamps } from "../framing/runtime-stamps.ts";
import type { PartMark } from "../framing/types.ts";

/** Where a run ends, and what the next one must know. */
export interface LogEnd {
  /** Index into the rows' bytes: a row starts there, or a piece of a long one. */
  readonly to: number;
  readonly position: LogPosition;
}

/** Records of a container's log, in the order in which they start in the file. */
export interface ReadRecords {
  /** Holds their text. */
  readonly bytes: Buffer;
  readonly count: number;
  readonly starts: Uint32Array;
  readonly ends: Uint32Array;
  /** Where each starts, as an index into the bytes that were read. */
  readonly positions: Uint32Array;
  readonly stamps: RuntimeStamps;
  readonly parts: readonly PartMark[];
  /** By record that was truncated: bytes of its line that are left out. */
  readonly truncated: ReadonlyMap<number, number>;
  /** Parts that end because the rest of their line was waited for long enough. */
  readonly unfinished: ReadonlySet<number>;
  /** Of lines that were truncated in a run before. */
  readonly skippedBytes: number;
  /** So many records, or less: a run ends where a row starts. */
  inWholeRows(count: number): number;
  /** Where a run ends that ships the first `count` records, those of whole rows, and what the next one must know. */
  endBehind(count: number): LogEnd;
}
