import { closeSync } from "node:fs";
import { errorCode, unlessSystemError } from "../../../../base/errors.ts";
import type { FileStamp } from "../../../files/times.ts";
import { nextFlushMs, timeoutsOfFile } from "../../../pipeline/rules/flush-timeouts.ts";
import { isDistinct } from "../../../state/checkpoints/checkpoint.ts";
import type { OpenFile } from "../registry/open-file.ts";
import { IDLE_MS } from "../stream/idle-rule.ts";
import type { Streams } from "../task/streams.ts";
import { checkContent, observeEnd } from "./check-content.ts";

/** Closes a file that has no shipment. A scan reopens it if it differs from `stamp`, or has bytes left. */
export function closeFile(file: OpenFile, streams: Streams, stamp?: FileStamp): void {
  const { context } = streams;
  const { checkpoints, clock, registry } = context.deps;
  if (stamp !== undefined) noteStamp(file, stamp, streams);
  const atMs = clock.wallMs();
  if (pollOnceMore(file, streams) === "discarded") return;
  const { checkpoint, stream, isDeleted } = file;
  if (stream.pendingSearch?.waitsUntilMs !== undefined) stream.lastClose = undefined;
  // Other files may have been at the path since a rotated file left it. Only a search can rule that out.
  const isAtPath = stream.isActive && !isDeleted && file.statAt(checkpoint.path) !== undefined;
  const isOrphan = file.isNameless && file.size !== checkpoint.offset;
  const isDeletedAndShipped = isDeleted && file.isShipped;
  // The next file may have appeared at the path at any time until now, and the deleted one can't show when.
  if (isDeleted && checkpoint.leftAtMs === undefined)
    streams.dispatch(checkpoint, { kind: "searched", isAtPath: false, atMs });
  streams.close(file);
  streams.dispatch(checkpoint, {
    kind: "closed",
    atPathMs: isAtPath && stream.pendingSearch === undefined ? atMs : undefined,
    isDeletedAndShipped,
  });
  // New timestamps alone do not schedule a write.
  checkpoints.touch(checkpoint);
  if (isOrphan) registry.keepOrphan(file);
  else registry.release(file);
}

/** Closes a file that has turned out to have no lines of its own, and removes its checkpoint. */
export function discardFile(file: OpenFile, streams: Streams): void {
  streams.close(file);
  streams.dispatch(file.checkpoint, { kind: "forgotten" });
  streams.context.deps.registry.release(file);
}

/** Closes a file to free its descriptor, if a scan can find it again. Returns false if it stays open. */
export function yieldDescriptor(file: OpenFile, streams: Streams): boolean {
  const { checkpoint, closeCost, stream } = file;
  file.givesWaySinceMs = undefined;
  if (closeCost.kind === "bound" || (!isDistinct(checkpoint) && (checkpoint.doubted ?? checkpoint.seen) > 0))
    return false;
  const stamp = closeCost.kind === "lingering" ? file.stamp() : file.statAt(stream.logPath);
  if (stamp === undefined) return false;
  // The file has not lingered long enough to rule out late writes.
  if (!stream.isActive && !file.isNameless) streams.dispatch(checkpoint, { kind: "inUse" });
  closeFile(file, streams, stamp);
  if (!isDistinct(checkpoint) && checkpoint.seen === 0) streams.dispatch(checkpoint, { kind: "forgotten" });
  return true;
}

/** Closes a deleted file to free its disk space. It continues in the disk buffer, and what is not in there is lost. */
export function evict(file: OpenFile, streams: Streams): void {
  if (moveToBuffer(file, streams) !== "no copy") return;
  const { checkpoint, cursor } = file;
  streams.close(file);
  streams.dispatch(checkpoint, { kind: "evicted", sentTo: cursor.offset });
  streams.context.deps.registry.release(file);
}

/** Closes an evicted file that has no shipment. The next search finds it again, or its copy in the disk buffer. */
export function closeEvicted(file: OpenFile, streams: Streams): void {
  const { registry, clock } = streams.context.deps;
  const sizeWhenDue = file.sizeWhenDue ?? file.size;
  if (pollOnceMore(file, streams) === "discarded") return;
  const { checkpoint, cursor, eviction } = file;
  streams.close(file);
  const savedTo = Math.max(cursor.offset, registry.buffer.copies.endOf(checkpoint));
  streams.dispatch(
    checkpoint,
    eviction?.kind === "unmount"
      ? { ...eviction, kind: "unmounted", savedTo, sizeWhenDue }
      : { kind: "closed", atPathMs: undefined, isDeletedAndShipped: false },
  );
  registry.release(file);
  // Newer streams of its path keep waiting for it.
  if (checkpoint.seen > cursor.offset) file.stream.become("queued", clock.monotonicMs());
  streams.context.timing.searchSoon();
}

/** Replaces a file that has no shipment with its copy in the disk buffer. `failed`: the copy can't be opened right now. */
export function moveToBuffer(file: OpenFile, streams: Streams): "moved" | "no copy" | "failed" {
  const { registry, clock } = streams.context.deps;
  const { copies } = registry.buffer;
  const { checkpoint, cursor, stream } = file;
  if (copies.copyOf(checkpoint) === undefined) return "no copy";
  const opened = unlessSystemError(() => ({ copy: copies.open(checkpoint, cursor.offset) }));
  if (opened === undefined) return "failed";
  const { copy } = opened;
  if (copy === undefined) {
    // If the file stays open, the next pass copies it again.
    copies.remove(checkpoint);
    return "no copy";
  }
  streams.close(file);
  const reason = "deleted, and held for longer than there was room";
  streams.dispatch(checkpoint, { kind: "bufferOpened", end: copy.end, reason });
  registry.release(file);
  stream.key = checkpoint.id;
  if (streams.hasSlotFor(stream, "buffered")) {
    streams.open(stream, copy);
    streams.series.link();
  } else {
    closeSync(copy.probe.fd);
    stream.lacks = "slot";
    stream.become("queued", clock.monotonicMs());
  }
  return "moved";
}

/**
 * Sets `endedAtSize` if the program has moved on to the next file of a series, which rotates this active one. Returns when its unfinished
 * last line counts as complete, in monotonic milliseconds. The runs of a job may overlap, so the file must be idle too.
 */
export function updateFinalFlushAtMs(file: OpenFile, { series, context }: Streams): number {
  const { clock } = context.deps;
  const { stream, size, grownAtMs, mtimeMs } = file;
  const nowMs = clock.monotonicMs();
  if (series.endOf(file, nowMs) !== undefined) stream.endedAtSize = size;
  if (stream.endedAtSize !== size) return Number.POSITIVE_INFINITY;
  return Math.min(grownAtMs, nowMs - (clock.wallMs() - mtimeMs)) + IDLE_MS;
}

function noteStamp(file: OpenFile, stamp: FileStamp, streams: Streams): void {
  const { cursor, grownAtMs, checkpoint, size, stream } = file;
  // Text may replace the trailing zeros of an active file, and no stamp shows that.
  const readTo = stream.isActive || file.hasUnread ? cursor.readTo : (file.paddedTo ?? size);
  if (Number(stamp.size) !== readTo) return;
  stream.lastClose = { stamp, grownAtMs, flushAtMs: Number.POSITIVE_INFINITY };
  if (size <= cursor.offset) return;
  const timeouts = timeoutsOfFile(streams.context.settings.rulesOf(checkpoint), checkpoint.path);
  const timeoutAtMs = grownAtMs + nextFlushMs(timeouts, file.flushed);
  const mayEnd = timeouts.partialLineTimeoutMs === undefined && !file.flushed.final;
  const flushAtMs = mayEnd ? Math.min(timeoutAtMs, updateFinalFlushAtMs(file, streams)) : timeoutAtMs;
  stream.lastClose = { stamp, grownAtMs, flushAtMs, awaitsTimeout: Number.isFinite(timeoutAtMs) };
}

/** The file may have changed since the last poll. */
function pollOnceMore(file: OpenFile, streams: Streams): "open" | "discarded" {
  try {
    checkContent(file, file.poll(streams.context.deps.clock.monotonicMs()), streams);
    observeEnd(file.fd, file.size, file.checkpoint, streams);
  } catch (error) {
    if (errorCode(error) === undefined) throw error;
    streams.pollFailed(file);
  }
  if (file.usage !== "copied over") return "open";
  discardFile(file, streams);
  return "discarded";
}
