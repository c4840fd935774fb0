/** A big-endian length comes before each message. */
const LENGTH_BYTES = 4;
/** A protobuf LogEntry starts with field 1, the stream's name, and the tag of field 2, the time. */
const ENTRY_STARTS = ["\n\x06stdout\x10", "\n\x06stderr\x10"];

/** Whether a file with these first bytes is in the binary format of Docker's `local` logging driver. */
export function isDockerLocalLog(head: Buffer): boolean {
  return (
    head[0] === 0 &&
    ENTRY_STARTS.some((start) => head.toString("latin1", LENGTH_BYTES, LENGTH_BYTES + start.length) === start)
  );
}
