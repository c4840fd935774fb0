// A stream has two IDs. The *file ID* is in the `pos` header of its records, and is renewed when the host may be a clone. The
// *stream ID* is its first file ID, and never changes. It names what only this host keeps: the stream's copy in the disk buffer,
// and its skip journal. The delivery log describes Kafka's records, so it has file IDs, and `idRangesOf` leads back from them.
import { type Checkpoint, type IdRange, isDone, type StreamId, withheldFromOf } from "./checkpoint.ts";

/** The withheld lines under older IDs can't be replayed. */
const FORMER_IDS_MAX = 64;

export function streamIdOf({ id, streamId }: Pick<Checkpoint, "id" | "streamId">): StreamId {
  return streamId ?? (id as StreamId);
}

/** Ascending. The last range has the current file ID, ends at the checkpoint's offset, and may be empty. */
export function idRangesOf(checkpoint: Checkpoint): readonly IdRange[] {
  const { id, offset, account, copyOf, formerIds } = checkpoint;
  const from = offset - account.acked;
  const current = { id, stream: streamIdOf(checkpoint), from, to: offset };
  if (formerIds !== undefined) return [...formerIds, current];
  // Before 0.5.0, a copy knew only the ID of its original.
  return copyOf === undefined
    ? [current]
    : [{ id: copyOf, stream: copyOf as StreamId, from, to: from }, current];
}

/** The past of a stream's bytes before `end`, for a checkpoint that takes them over under a new file ID. */
export function pastOf(
  checkpoint: Checkpoint,
  end = checkpoint.offset,
): Required<Pick<Checkpoint, "formerIds" | "withheldFrom">> & Pick<Checkpoint, "filteredBy"> {
  const { id, isUnsure, seen, offset, filteredBy } = checkpoint;
  const mayHaveSentMore = !isDone(checkpoint) && (isUnsure === true || seen > offset);
  const isUsed = (range: IdRange) => range.from < range.to || range.id !== id || mayHaveSentMore;
  const formerIds = idRangesOf(checkpoint)
    .map((range) => ({ ...range, to: range.id === id ? end : Math.min(range.to, end) }))
    .filter(isUsed)
    .slice(-FORMER_IDS_MAX);
  return { formerIds, withheldFrom: withheldFromOf(checkpoint), ...(filteredBy && { filteredBy }) };
}

/** Whether any bytes are acknowledged, under the current file ID or a former one. */
export function hasShipped(checkpoint: Checkpoint): boolean {
  return idRangesOf(checkpoint).some(({ from, to }) => from < to);
}
