import type { StreamName } from "./runtime-stamps.ts";

/** The framing state at a position in a plain file, or in one stream of a container log. */
export interface TextPosition {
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
  /** Set inside an oversized row. `isFull` means that the row ends its stream's line. */
  readonly row?: { readonly stream: StreamName; readonly isFull: boolean };
}
