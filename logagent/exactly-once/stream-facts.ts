// What the merge learns from the log files and the disk buffer. Its rules are in merge.ts.

import { fstatSync } from "node:fs";
import { unlessSystemError } from "../../base/errors.ts";
import { contentOf } from "../files/hash.ts";
import { peekKnown } from "../files/open.ts";
import { isAtItsPath } from "../files/stat.ts";
import { acknowledgedPart, continues, type FileRegistry, wasAtPath } from "../inputs/file/public.ts";
import {
  type Checkpoint,
  hasSeenPastHeader,
  isDetached,
  isDone,
  stableKeyOf,
} from "../state/checkpoints/checkpoint.ts";
import type { SharedCheckpoint } from "../state/checkpoints/checkpoint-codec.ts";

export type HeldFiles = Pick<FileRegistry, "forEachHeld" | "buffer">;

/** What became of a stream that only this agent has, in a deleted file or in the disk buffer. */
export type Custody =
  /** No position is of this stream. */
  | "held"
  /** A position is of this stream, and continues in the same bytes. */
  | "handed over";

/** Gives each held stream to the position that is of the same stream, if there is one. The result lacks the streams that are not held. */
export function handOverHeld(
  checkpoints: readonly Checkpoint[],
  positionsByPath: ReadonlyMap<string, readonly SharedCheckpoint[]>,
  registry: HeldFiles,
): ReadonlyMap<Checkpoint, Custody> {
  const { copies } = registry.buffer;
  const custody = new Map<Checkpoint, Custody>();
  const continued = new Set<SharedCheckpoint>();
  // Oldest first, because a position continues in only one stream.
  registry.forEachHeld(checkpoints, (checkpoint, fd) => {
    // The deleted file itself still has the start that its copy lacks.
    if (checkpoint.offset > 0 && fstatSync(fd).nlink === 0) copies.remove(checkpoint);
    const same = positionsByPath
      .get(checkpoint.path)
      ?.find((one) => !continued.has(one) && isSameStream(one, checkpoint, fd));
    const hasRest =
      same !== undefined && (checkpoint.offset <= same.offset || copies.endOf(checkpoint) === 0);
    const isShared = hasRest && copies.share(checkpoint, same);
    if (isShared) continued.add(same);
    custody.set(checkpoint, isShared ? "handed over" : "held");
  });
  return custody;
}

/** Whether a scan of the checkpoint's path may no longer find the bytes that were seen. A truncated file may have grown again. */
export function hasLeftItsPath(checkpoint: Checkpoint): boolean {
  if (isDetached(checkpoint)) return true;
  const hasSeenBytes = (fd: number, size: number) =>
    size >= checkpoint.seen && continues(checkpoint, contentOf(fd, size));
  return peekKnown(checkpoint, hasSeenBytes) !== true;
}

/** Whether a scan that starts from the position would ship or report all that the checkpoint has seen. */
export function follows(position: SharedCheckpoint, checkpoint: Checkpoint): boolean {
  if (!isSameFile(position, checkpoint)) return false;
  if (position.fingerprint.hash === checkpoint.fingerprint.hash && checkpoint.seen <= position.seen)
    return true;
  // After a truncation, the two may be of different streams.
  if (isDetached(position) || isDetached(checkpoint) || isAtItsPath(checkpoint)) return false;
  // The scan finds the file under its new name, or reports it as gone.
  return !isDone(position);
}

/** Whether the position is certainly of another stream than the checkpoint, which has left its path. */
export function isOtherStream(position: SharedCheckpoint, checkpoint: Checkpoint): boolean {
  const { length, hash } = checkpoint.fingerprint;
  // A copy or an archive has an inode of its own, whichever stream it holds.
  if (!wasAtPath(checkpoint)) return false;
  if (length > 0 && hash === position.fingerprint.hash) return false;
  if (stableKeyOf(position) !== stableKeyOf(checkpoint)) return true;
  // Hashes of different lengths cannot be compared, and a file that is not known to be truncated has only one checkpoint.
  return length > 0 && length === position.fingerprint.length && isDetached(checkpoint);
}

function isSameFile(position: SharedCheckpoint, checkpoint: Checkpoint): boolean {
  return position.birthtimeNs !== 0n && stableKeyOf(position) === stableKeyOf(checkpoint);
}

/** Whether a position belongs to the stream in `fd`. A header that every file of the log starts with is no evidence. */
function isSameStream(position: SharedCheckpoint, held: Checkpoint, fd: number): boolean {
  const mayHaveMore = !isDone(position) || held.seen <= position.seen;
  const mayBeCopy = hasSeenPastHeader(position) && mayHaveMore;
  if (position.fingerprint.length === 0) return false;
  if (!isSameFile(position, held) && !mayBeCopy) return false;
  return unlessSystemError(() => continues(acknowledgedPart(position), contentOf(fd))) === true;
}
