// `job > app.log` with the same output as last time changes only the mtime. So does `touch`, which must not resend a log.
// The agent reports a possible loss for both, unless the file's watches show which it was.

import { isCompressedName } from "../../../../base/patterns/rotated-names.ts";
import { isNetwork } from "../../../files/mounts.ts";
import { type NamedFile, wasRenamed } from "../../../files/times.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import type { OpenFile } from "../registry/open-file.ts";
import { isCopiedSince } from "../rotation/quick-search.ts";
import type { Stat } from "../stream/transitions.ts";
import type { SourceContext } from "../task/context.ts";
import type { Streams } from "../task/streams.ts";
import { awaitsFill } from "./late-fills.ts";

/** `write` updates the mtime first, and may then block before the size changes. */
export const WRITE_TAKES_MS = 1_000;
/** An NFS client shows a write's size at once, and its mtime only after the writeback and the next attribute refresh. */
export const LATE_MTIME_MS = 120_000;
/** A job may run every few seconds, and a program may touch its log as a heartbeat. */
export const REPORT_INTERVAL_MS = 3_600_000;

/** Since when a stream has had a new mtime at its old size, in monotonic milliseconds. */
const unsettledSinceMs = new WeakMap<Checkpoint, number>();

/** Returns the stat that the checkpoint should keep. Undefined while the bytes of a write may still arrive. */
export function checkPolledWrite(file: OpenFile, nowMs: number, streams: Streams): Stat | undefined {
  const { checkpoint, stream, mtimeMs, paddedTo: size = file.size } = file;
  const stat = { size, mtimeMs };
  // A file that was rotated after the write has a later ctime. One that was touched after its rotation does not.
  const wasActive = () => stream.isActive || (!file.isDecompressed && wasRenamed(file.stamp()));
  const isTouch = () => file.hasTimesOfTouch && streams.watched.rulesOutWrite(file);
  if (
    isSameSizeWrite(checkpoint, stat, streams.context) &&
    wasActive() &&
    !awaitsFill(file, nowMs) &&
    !isTouch()
  ) {
    if (nowMs - unsettledSinceMs.getOrInsertComputed(checkpoint, () => nowMs) < WRITE_TAKES_MS) {
      file.recheck();
      return undefined;
    }
    report(checkpoint, stat, streams);
  }
  unsettledSinceMs.delete(checkpoint);
  return stat;
}

/** Whether a write has added no bytes yet, and may still be reported as a possible loss. */
export function hasUnsettledWrite({ checkpoint }: OpenFile): boolean {
  return unsettledSinceMs.has(checkpoint);
}

/** Call this when a file that was last seen at its path is opened again, before the checkpoint gets its mtime. */
export function checkWriteWhileClosed(checkpoint: Checkpoint, stat: Stat, streams: Streams): void {
  if (isSameSizeWrite(checkpoint, stat, streams.context)) report(checkpoint, stat, streams);
}

/**
 * Whether a log was written without growing. A preallocated file doesn't count, because its size is not that of its text.
 * Nor does a log with a new copy, which the search ships or reports.
 */
function isSameSizeWrite(checkpoint: Checkpoint, { size, mtimeMs }: Stat, context: SourceContext): boolean {
  const { seen, statSize, path, writtenAtMs = mtimeMs } = checkpoint;
  if (size === 0 || size !== seen || size !== statSize || mtimeMs <= writtenAtMs) return false;
  const mayBeLate = isNetwork(context.deps.scans.mounts.mountOf(path)?.type ?? "");
  if (mayBeLate && mtimeMs - writtenAtMs < LATE_MTIME_MS) return false;
  // The search ignores a backup by `cp -p`.
  const isSearched = ({ path, stats }: NamedFile) =>
    isCompressedName(path) || stats.mtimeNs >= stats.birthtimeNs;
  return isCopiedSince(checkpoint, writtenAtMs, context, isSearched) !== true;
}

/** Writes a loss record, unless the stream has a recent one of this kind. */
function report(checkpoint: Checkpoint, { mtimeMs }: Stat, streams: Streams): void {
  if (Math.abs(mtimeMs - (checkpoint.rewrittenAtMs ?? 0)) >= REPORT_INTERVAL_MS)
    streams.dispatch(checkpoint, { kind: "rewritten", mtimeMs });
}
