// How much of a stream is left to ship. A stop and the watermark both measure it.
import { isDone } from "../../../state/checkpoints/checkpoint.ts";
import type { Stream } from "../stream/stream.ts";
import type { Streams } from "./streams.ts";

export function knownSize(stream: Stream, { files }: Streams): number {
  const { seen = 0, doubted = 0 } = stream.checkpoint ?? {};
  // A file may have given up its descriptor while it was unreadable.
  return files.get(stream)?.size ?? (stream.isActive ? Math.max(seen, doubted) : seen);
}

/** The known bytes before `target` that are neither acknowledged nor reported as lost. */
export function bytesLeft(stream: Stream, streams: Streams, target = Number.POSITIVE_INFINITY): number {
  const { checkpoint, cursor } = stream;
  if (checkpoint === undefined || !streams.has(stream)) return 0;
  // The copy of a truncated file may be shorter than what is in flight.
  const end = Math.max(knownSize(stream, streams), cursor?.acks.sentTo ?? 0);
  return Math.max(0, Math.min(target, end) - (cursor?.acks.ackedTo ?? checkpoint.offset));
}

/** Whether it has left its path, and the scans have neither found its end nor written it off. */
export function isUnlocated({ checkpoint, state, isActive }: Stream): boolean {
  return checkpoint !== undefined && state === "pending" && !isActive && !isDone(checkpoint);
}
