import { type Problem, problem } from "../../../../conf/diagnostics/problems.ts";
import type { FileProgress, RotatedFile } from "../../../../conf/fleet/tasks-query.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import type { Streams } from "./streams.ts";

/** A shorter wait for another file is part of every rotation. */
export const WAIT_SHOWN_MS = 30_000;

/** How far a task is behind its files. */
export interface Backlog {
  /** The bytes that are not acknowledged, whether or not they have been read. */
  readonly bytesBehind: number;
  readonly heldDeletedBytes: number;
  readonly oldestUnackedAgeMs: number;
}

export function backlogOf({ files, draining, all, context }: Streams): Backlog {
  const nowMs = context.deps.clock.monotonicMs();
  let bytesBehind = 0;
  let heldDeletedBytes = 0;
  let oldestReadAtMs = nowMs;
  for (const stream of all) {
    const { checkpoint, cursor, state } = stream;
    const file = files.get(stream);
    if (checkpoint === undefined || (file === undefined && state !== "queued" && !draining.has(stream)))
      continue;
    bytesBehind += Math.max(0, (file?.size ?? checkpoint.seen) - (cursor?.acks.ackedTo ?? checkpoint.offset));
    heldDeletedBytes += file?.heldDeletedBytes ?? 0;
    oldestReadAtMs = Math.min(oldestReadAtMs, cursor?.acks.oldestReadAtMs ?? nowMs);
  }
  return { bytesBehind, heldDeletedBytes, oldestUnackedAgeMs: Math.round(nowMs - oldestReadAtMs) };
}

/** The progress of the active files, and of rotated files that have bytes left to ship. */
export function progressOf({ files, all }: Streams): FileProgress[] {
  return [...all].flatMap((stream) => {
    const file = files.get(stream);
    const { checkpoint } = stream;
    if (checkpoint === undefined || stream.location === "done") return [];
    const { path, offset } = checkpoint;
    const size = Math.max(offset, file?.size ?? checkpoint.seen);
    return stream.isActive || offset < size ? [{ path, size, offset, isRotated: !stream.isActive }] : [];
  });
}

/** The fully shipped rotated files, newest first, including those of earlier runs. */
export function rotatedOf({ all, context }: Streams): RotatedFile[] {
  const active = new Set(
    all.flatMap(({ isActive, checkpoint }) => (isActive && checkpoint ? [checkpoint] : [])),
  );
  const activePaths = new Set([...active].map(({ path }) => path));
  // A file that was only deleted has no successor.
  const hasLeft = ({ path, leftAtMs, isGone }: Checkpoint) =>
    activePaths.has(path) || (leftAtMs !== undefined && isGone !== true);
  return [...context.deps.checkpoints.ofEntry(context.entry.path)]
    .filter((one) => !active.has(one) && hasLeft(one) && one.offset >= one.seen && one.account.acked > 0)
    .sort((a, b) => (b.writtenAtMs ?? b.seenAtMs) - (a.writtenAtMs ?? a.seenAtMs))
    .map(({ path, account, writtenAtMs }) => ({ path, bytesShipped: account.acked, writtenAtMs }));
}

/** Reports the first file that has waited too long for an older one. */
export function waitProblems({ files, series, context }: Streams): readonly Problem[] {
  const nowMs = context.deps.clock.monotonicMs();
  for (const [stream, file] of files) {
    if (!file.hasUnread || stream.shipment !== undefined) continue;
    if (nowMs - Math.max(stream.sinceMs, file.cursor.caughtUpAtMs) < WAIT_SHOWN_MS) continue;
    const path = stream.logPath;
    if (series.isWaiting(file))
      return [problem("waiting-for-older-file", { path, older: series.before(file)?.stream.logPath })];
    if (!stream.path.mayRead(stream, nowMs))
      return [problem("waiting-for-older-file", { path, older: undefined })];
  }
  return [];
}
