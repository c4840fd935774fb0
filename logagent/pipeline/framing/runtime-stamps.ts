/** Where a line of a container's log comes from; one that no runtime wrote is `plain`. */
export type StreamName = "plain" | "stdout" | "stderr";

/** By the number of a stream. */
export const STREAM_NAMES: readonly StreamName[] = ["plain", "stdout", "stderr"];
export const PLAIN = 0;

/** What the runtime of a container wrote beside the first line of each record, as a structure of arrays. */
export interface RuntimeStamps {
  /** Holds the times: the chunk. Belongs to the reader, as the records do. */
  readonly bytes: Buffer;
  /** By record: the number of its stream. */
  readonly streams: Uint8Array;
  /** Times are RFC 3339, in ASCII; of a record that is `plain` there is none, and the length is 0. */
  readonly timeStarts: Uint32Array;
  readonly timeLengths: Uint8Array;
}
