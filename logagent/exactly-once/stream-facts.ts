// What the merge learns from the log files and the disk buffer. Its rules are in missing-positions.ts.

import { fstatSync, readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { unlessSystemError } from "../../base/errors.ts";
import { isNamedAfter } from "../../base/patterns/rotated-names.ts";
import { folderOf } from "../files/file-folder.ts";
import { contentOf } from "../files/hash.ts";
import { peekKnown } from "../files/open.ts";
import { isAtItsPath, statOf } from "../files/stat.ts";
import { msOf } from "../files/times.ts";
import { acknowledgedPart, continues, type FileRegistry, wasAtPath } from "../inputs/file/public.ts";
import {
  type Checkpoint,
  hasSeenPastHeader,
  isDetached,
  isDone,
  isSelectedArchive,
  stableKeyOf,
} from "../state/checkpoints/checkpoint.ts";
import type { SharedCheckpoint } from "../state/checkpoints/checkpoint-codec.ts";

export type HeldFiles = Pick<FileRegistry, "forEachHeld" | "buffer">;

/** What became of a stream that only this agent has, in a deleted file or in the disk buffer. */
export type Custody =
  /** No position is of this stream. */
  | { readonly kind: "held" }
  /** A position is of this stream, and continues in the same bytes. */
  | { readonly kind: "handed over"; readonly to: SharedCheckpoint };

/** Gives each held stream to the position that is of the same stream, if there is one. The result lacks the streams that are not held. */
export function handOverHeld(
  checkpoints: readonly Checkpoint[],
  positionsOfLog: (checkpoint: Checkpoint) => readonly SharedCheckpoint[] | undefined,
  registry: HeldFiles,
): ReadonlyMap<Checkpoint, Custody> {
  const { copies } = registry.buffer;
  const custody = new Map<Checkpoint, Custody>();
  const continued = new Set<SharedCheckpoint>();
  // Oldest first, because a position continues in only one stream.
  registry.forEachHeld(checkpoints, (checkpoint, fd) => {
    // The deleted file itself still has the start that its copy lacks.
    if (checkpoint.offset > 0 && fstatSync(fd).nlink === 0) copies.remove(checkpoint);
    const same = positionsOfLog(checkpoint)?.find(
      (one) => !continued.has(one) && isSameStream(one, checkpoint, { fd, provisional: checkpoints }),
    );
    const hasRest =
      same !== undefined && (checkpoint.offset <= same.offset || copies.endOf(checkpoint) === 0);
    const isShared = hasRest && copies.share(checkpoint, same);
    if (isShared) continued.add(same);
    custody.set(checkpoint, isShared ? { kind: "handed over", to: same } : { kind: "held" });
  });
  return custody;
}

/** Whether a scan of the checkpoint's path may no longer find the bytes that were seen. A truncated file may have grown again. */
export function hasLeftItsPath(checkpoint: Checkpoint): boolean {
  return !hasSeenBytesAt(checkpoint.path, checkpoint);
}

/** Returns a test for whether a stream's file has another name in its folder, and still has the seen bytes. It lists each folder once. */
export function renamedFileFinder(): (checkpoint: Checkpoint) => boolean {
  const pathsByFolder = new Map<string, ReadonlyMap<string, string>>();
  return (checkpoint) => {
    if (isAtItsPath(checkpoint)) return false;
    const paths = pathsByFolder.getOrInsertComputed(folderOf(checkpoint), pathsByStableKey);
    const path = paths.get(stableKeyOf(checkpoint));
    return path !== undefined && hasSeenBytesAt(path, checkpoint);
  };
}

function pathsByStableKey(folder: string): ReadonlyMap<string, string> {
  const paths = new Map<string, string>();
  for (const name of unlessSystemError(() => readdirSync(folder)) ?? []) {
    const stats = statOf(join(folder, name));
    if (stats !== undefined) paths.set(stableKeyOf(stats), join(folder, name));
  }
  return paths;
}

function hasSeenBytesAt(path: string, checkpoint: Checkpoint): boolean {
  if (isDetached(checkpoint)) return false;
  if (checkpoint.isCompressed === true) return isAtItsPath({ ...checkpoint, path });
  const hasSeenBytes = (fd: number, size: number) =>
    size >= checkpoint.seen && continues(checkpoint, contentOf(fd, size));
  return peekKnown({ ...checkpoint, path }, hasSeenBytes) === true;
}

/** The size of the checkpoint's file if that no longer has the stream. Undefined if it has, or is not at its path. */
export function sizeAfterTruncation(checkpoint: SharedCheckpoint): number | undefined {
  if (isDetached(checkpoint) || isSelectedArchive(checkpoint)) return undefined;
  return peekKnown(checkpoint, (fd, size) => (continues(checkpoint, contentOf(fd, size)) ? undefined : size));
}

/** Whether a file was never seen at its path, and is newer than all positions of that path, one of whose files has been truncated. */
export function mayBeCopyOf(positions: readonly SharedCheckpoint[], checkpoint: Checkpoint): boolean {
  if (wasAtPath(checkpoint)) return false;
  if (positions.some(({ seenAtMs }) => seenAtMs > msOf(checkpoint.birthtimeNs))) return false;
  return positions.some((position) => sizeAfterTruncation(position) !== undefined);
}

/** Whether the checkpoint's file is named after the position's, and may have the stream that a truncation has removed from there. */
export function mayBeMatchedCopyOf(position: SharedCheckpoint, checkpoint: Checkpoint): boolean {
  if (dirname(checkpoint.path) !== dirname(position.path)) return false;
  if (checkpoint.path === position.path || !isNamedAfter(checkpoint.path, { log: position.path }))
    return false;
  return !hasOtherBytes(position, checkpoint) && sizeAfterTruncation(position) !== undefined;
}

/** Whether the position's stream was in the checkpoint's file, and neither the hashes nor that file show that the two differ. */
export function mayBeSameStream(position: SharedCheckpoint, checkpoint: Checkpoint): boolean {
  if (!hasSameInode(position, checkpoint) || hasOtherBytes(position, checkpoint)) return false;
  return sizeAfterTruncation(position) === undefined || hasLeftItsPath(checkpoint);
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
  return hasOtherBytes(position, checkpoint);
}

/** Whether the stream began with a truncation after the position was written: its predecessor in `ofPath` was found later than that. */
export function beganAfter(
  checkpoint: Checkpoint,
  position: SharedCheckpoint,
  ofPath: readonly Checkpoint[],
): boolean {
  const { followsTruncation, rewrittenAtMs, foundAtMs = 0 } = checkpoint;
  if (followsTruncation !== true || rewrittenAtMs !== undefined) return false;
  if (checkpoint.fingerprint.hash === position.fingerprint.hash) return false;
  const sinceMs = Math.max(position.seenAtMs, position.foundAtMs ?? 0);
  return ofPath.some(({ foundAtMs: atMs = 0 }) => atMs > sinceMs && atMs < foundAtMs);
}

/** Hashes of different lengths cannot be compared, but a stream does not get shorter. The checkpoint must be the later of the two. */
export function hasOtherBytes(position: SharedCheckpoint, { fingerprint, seen }: Checkpoint): boolean {
  if (fingerprint.length === 0 || fingerprint.hash === position.fingerprint.hash) return false;
  return fingerprint.length === position.fingerprint.length || seen < position.fingerprint.length;
}

/** Without creation times, this may be a later file that reuses the inode number. */
function hasSameInode(position: SharedCheckpoint, checkpoint: Checkpoint): boolean {
  return !isDetached(position) && stableKeyOf(position) === stableKeyOf(checkpoint);
}

function isSameFile(position: SharedCheckpoint, checkpoint: Checkpoint): boolean {
  return position.birthtimeNs !== 0n && stableKeyOf(position) === stableKeyOf(checkpoint);
}

/** Whether a position belongs to the stream in `fd`. A header that every file of the log starts with is no evidence. */
function isSameStream(
  position: SharedCheckpoint,
  held: Checkpoint,
  { fd, provisional }: { readonly fd: number; readonly provisional: readonly Checkpoint[] },
): boolean {
  const mayHaveMore = !isDone(position) || held.seen <= position.seen;
  // A stream that has moved to a `copytruncate` copy has the copy's inode, but its successor still has the original's.
  const isSuccessor = (one: Checkpoint) =>
    one.followsTruncation === true &&
    isSameFile(position, one) &&
    (one.foundAtMs ?? 0) > (held.foundAtMs ?? 0);
  const mayBeCopy = mayHaveMore && (hasSeenPastHeader(position) || provisional.some(isSuccessor));
  const isInSameFile = isSameFile(position, held) || hasSameInode(position, held);
  if (position.fingerprint.length === 0) return hasSameInode(position, held) && !isDetached(held);
  if (!isInSameFile && !mayBeCopy) return false;
  return unlessSystemError(() => continues(acknowledgedPart(position), contentOf(fd))) === true;
}
