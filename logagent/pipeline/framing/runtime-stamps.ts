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
