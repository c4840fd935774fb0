import type { StreamName } from "./runtime-stamps.ts";

/** What stands at a place in a text: in a plain file, or in one stream of a container's log. */
export interface TextPosition {
  /** 1: a line; otherwise what comes is the so many-th part of one. */
  readonly part: number;
  /** - `line`: its parts are marked. - `group`: lines that belong together. - `skipped`: the rest of a truncated line. */
  readonly within: "line" | "group" | "skipped";
}

/** What stands in one stream of a container's log where a run ends. */
export interface StreamPosition extends TextPosition {
  /** Offset in the file: what the stream has before it belongs to records that are shipped, though it stands behind the run's end. */
  readonly from?: number;
  /** So many bytes of the text that comes next belong to the part before: they end its last character. */
  readonly taken?: number;
}

/** What a run needs to know of a container's log that was read before it, when it starts in the middle of something. */
export interface LogPosition {
  /** Where a line starts in a stream, it is not among them. */
  readonly streams?: Readonly<Partial<Record<StreamName, StreamPosition>>>;
  /** A row that was too long to be read whole goes on here; `isFull`: with it ends the line of its stream. */
  readonly row?: { readonly stream: StreamName; readonly isFull: boolean };
}
