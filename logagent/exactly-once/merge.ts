/**
 * Updates the local checkpoints from the positions topic when a session opens. The topic is the source of truth for what was
 * committed, but a checkpoint can know more about its file. This file decides what to do with each position, and
 * missing-positions.ts what to do with each checkpoint that has no position. ../state/README.md has the rules as tables.
 */

import { commit, commitWithoutTask, neverAtPathMs } from "../inputs/file/public.ts";
import { newAccount } from "../state/checkpoints/account.ts";
import {
  type Checkpoint,
  earliestWithheld,
  isDetached,
  stableKeyOf,
  wasChangedOffline,
  wasCreatedOffline,
} from "../state/checkpoints/checkpoint.ts";
import type { SharedCheckpoint } from "../state/checkpoints/checkpoint-codec.ts";
import type { CheckpointStore } from "../state/checkpoints/checkpoint-store.ts";
import { hasShipped } from "../state/checkpoints/stream-ids.ts";
import { type Decoded, type FilePosition, hasSeenStamp } from "./format.ts";
import {
  type Decided,
  decideMissing,
  type MergeDecision,
  type MergeOptions,
  type SeenBytes,
} from "./missing-positions.ts";
import { sizeAfterTruncation } from "./stream-facts.ts";

export interface Merged {
  /** The newest position for each checkpoint id. */
  readonly files: ReadonlyMap<string, FilePosition>;
  /** The highest serial in the topic or the checkpoints. */
  readonly serial: number;
  /** The number of files whose committed position is no longer in the topic. */
  readonly vanished: number;
}

/** What to do with a file's position. A *rival* is a checkpoint of the same file that has another ID and no position. */
type PositionDecision =
  /** A rival has shipped the file since the position was written. */
  | { readonly kind: "ignore" }
  /** The checkpoint has the newer file state, but may lack the last commit. It takes only the offset. */
  | { readonly kind: "advance-checkpoint"; readonly checkpoint: Checkpoint }
  | {
      readonly kind: "overwrite-checkpoint";
      readonly checkpoint: Checkpoint;
      readonly rivals: readonly Checkpoint[];
    }
  | { readonly kind: "create-checkpoint"; readonly rivals: readonly Checkpoint[] };

/** The options, and what was known before the merge changed any checkpoint. */
interface Merge extends MergeOptions {
  readonly files: Merged["files"];
  /** The topic may know streams that the checkpoints don't. */
  readonly isStale: boolean;
  /** The checkpoints that no session has mirrored to the topic, such as those of an entry that shipped at least once. */
  readonly unmirrored: ReadonlySet<Checkpoint>;
  /** The provisional checkpoints that stay, because no position is of their stream. */
  readonly confirmed: ReadonlySet<Checkpoint>;
}

/**
 * No exactly-once task may be running. Checkpoints are mutated in place, because a deleted file that is held open for its next
 * task refers to its checkpoint.
 */
export function mergePositions(positions: readonly Decoded[], options: MergeOptions): Merged {
  const { checkpoints, identity } = options;

  // 1. Compare the two sides, before any checkpoint changes.
  const files = newestById(positions);
  const isStale = files.size === 0 || !files.values().every((one) => knowsStream(one, checkpoints));
  const unmirrored = new Set([...checkpoints.all()].filter(({ mirrored }) => mirrored === undefined));
  const topicSerial = positions.reduce((most, one) => Math.max(most, "serial" in one ? one.serial : 0), 0);
  const missing = decideMissing({ positions, files, serial: topicSerial, isStale }, options);
  const confirmed = new Set(checkpointsDecided(missing, ["keep-and-ship-from-start"]));
  const merge: Merge = { ...options, files, isStale, unmirrored, confirmed };
  const entriesToRescan = new Set(
    checkpointsDecided(missing, ["remove", "remove-and-hand-over"])
      .filter(({ offset, seen }) => offset < seen)
      .map(({ entry }) => entry),
  );
  let serial = topicSerial;
  for (const { committed } of missing.map(({ checkpoint }) => checkpoint))
    if (committed?.identity === identity) serial = Math.max(serial, committed.serial);

  // 2. Keep or remove the checkpoints without a position. A tombstone without a position has nothing left to delete.
  for (const decided of missing) carryOut(decided, options);
  for (const { id } of checkpoints.tombstones.all()) if (!files.has(id)) checkpoints.tombstones.delete(id);

  // 3. Merge the positions. Oldest first keeps successive contents of one file in order in the checkpoint store.
  const oldestFirst = [...files.values()].sort(
    (a, b) => (a.checkpoint.foundAtMs ?? 0) - (b.checkpoint.foundAtMs ?? 0),
  );
  for (const position of oldestFirst) if (isInForce(position, merge)) mergePosition(position, merge);

  // 4. The positions have checkpoints now, which can take over from the removed ones.
  passOnFromRemoved(missing, options);
  mergeEntryMarks(positions, entriesToRescan, merge);

  // Step 3 may have removed a kept checkpoint as the rival of a position.
  const vanished = checkpointsDecided(missing, ["keep-and-report"]).filter(
    ({ id }) => checkpoints.get(id) !== undefined,
  );
  return { files, serial, vanished: vanished.length };
}

/** A checkpoint that was saved while its file was empty matches any content, so it has only the ID of the position's stream. */
function knowsStream(position: FilePosition, checkpoints: CheckpointStore): boolean {
  const { id, startedAtMs } = position.checkpoint;
  const checkpoint = checkpoints.get(id);
  const local = checkpoint ?? checkpoints.tombstones.get(id);
  if (local === undefined) return false;
  if (startedAtMs === undefined || hasSeenStamp(local, position)) return true;
  if (checkpoint === undefined) return local.account.seen > 0;
  return checkpoint.offset > 0 || checkpoint.startedAtMs === startedAtMs;
}

/** Whether a position still describes a stream that ships exactly once. */
function isInForce(position: FilePosition, merge: Merge): boolean {
  if (isAtLeastOnce(position.checkpoint, merge)) return false;
  // The checkpoint was removed after this position was written. The mirror will delete the position.
  const tombstone = merge.checkpoints.tombstones.get(position.checkpoint.id);
  if (tombstone !== undefined && isNewerThan(tombstone, position, merge)) return false;
  return !isOfFormerId(position.checkpoint, merge.checkpoints);
}

function mergePosition(position: FilePosition, merge: Merge): void {
  const { checkpoints } = merge;
  const shared = position.checkpoint;
  const local = checkpoints.get(shared.id);
  // An earlier merge has rewound what `from: end` skipped, but could not write the checkpoint.
  if (local !== undefined && wasCreatedOffline(local) && local.offset > shared.offset)
    commitWithoutTask(merge, local, { kind: "rewound" });

  const decision = decidePosition(position, local, merge);
  switch (decision.kind) {
    case "ignore":
      return;

    case "advance-checkpoint":
      advance(decision.checkpoint, shared);
      markCommitted(decision.checkpoint, position, merge);
      return;

    case "overwrite-checkpoint":
    case "create-checkpoint": {
      // A confirmed rival is a later stream in the same file, and no other checkpoint accounts for its bytes.
      const successor = decision.rivals.find((rival) => merge.confirmed.has(rival));
      for (const rival of decision.rivals) if (rival !== successor) forget(rival, checkpoints);
      const checkpoint =
        decision.kind === "create-checkpoint"
          ? create(shared, checkpoints)
          : overwrite(decision.checkpoint, shared, checkpoints);
      noteTruncation(checkpoint, successor?.seen, merge);
      markCommitted(checkpoint, position, merge);
      return;
    }

    default:
      decision satisfies never;
  }
}

/** `checkpoint` is the local checkpoint that has the position's ID. */
function decidePosition(
  position: FilePosition,
  checkpoint: Checkpoint | undefined,
  merge: Merge,
): PositionDecision {
  const shared = position.checkpoint;
  if (checkpoint !== undefined) {
    if (checkpoint.offset > shared.offset) return { kind: "advance-checkpoint", checkpoint };
    if (isNewerThan(checkpoint, position, merge)) return { kind: "advance-checkpoint", checkpoint };
    return { kind: "overwrite-checkpoint", checkpoint, rivals: rivalsOf(shared, merge) };
  }
  const rivals = rivalsOf(shared, merge);
  const unmirroredRivals = rivals.filter((rival) => merge.unmirrored.has(rival));
  if (rivals.some((rival) => isShippedSince(rival, shared))) return { kind: "ignore" };
  if (unmirroredRivals.some((rival) => hasOvertaken(rival, shared))) return { kind: "ignore" };
  return { kind: "create-checkpoint", rivals };
}

/** Whether a checkpoint or a tombstone was saved after the position was written. */
function isNewerThan(
  local: Pick<Checkpoint, "mirrored">,
  position: FilePosition,
  { isStale }: Merge,
): boolean {
  // An offline task has followed the file further than the position shows, even if it missed the last commits.
  return hasSeenStamp(local, position) || (!isStale && wasChangedOffline(local));
}

/** An agent that returns to an earlier agent ID finds the positions of that time. Their streams have got new file IDs since. */
function isOfFormerId(position: SharedCheckpoint, checkpoints: CheckpointStore): boolean {
  const renamed = checkpoints.everNamed(position.id);
  return renamed !== undefined && renamed.id !== position.id && renamed.offset >= position.offset;
}

function rivalsOf(shared: SharedCheckpoint, merge: Merge): readonly Checkpoint[] {
  if (isDetached(shared)) return [];
  // Without a btime, the path must match too, because inodes are reused.
  const isSameFile = ({ path }: Checkpoint) => shared.birthtimeNs !== 0n || path === shared.path;
  return merge.checkpoints
    .find(shared)
    .filter((other) => isSameFile(other) && !isAtLeastOnce(other, merge) && !merge.files.has(other.id));
}

/** False also if the file's entry is not in the config. */
function isAtLeastOnce(checkpoint: SharedCheckpoint, { ownerOf, isExactlyOnce }: MergeOptions): boolean {
  return isExactlyOnce(ownerOf(checkpoint)) === false;
}

/** Whether a rival has shipped the file after the position was written: without transactions, or under another agent ID. */
function isShippedSince(rival: Checkpoint, shared: SharedCheckpoint): boolean {
  const isFoundLater = (rival.foundAtMs ?? 0) > Math.max(shared.seenAtMs, shared.foundAtMs ?? 0);
  if (!isFoundLater || !hasShipped(rival)) return false;
  const hasNewContent = rival.fingerprint.hash !== shared.fingerprint.hash;
  return hasNewContent || rival.offset > shared.offset;
}

/** Whether a rival is further along in what may be the same content. Ignores the account, which a new id resets. */
function hasOvertaken({ offset, fingerprint }: Checkpoint, shared: SharedCheckpoint): boolean {
  // A short file's fingerprint grows, and hashes of different lengths cannot be compared.
  const mayBeSame =
    fingerprint.length > shared.fingerprint.length || fingerprint.hash === shared.fingerprint.hash;
  return mayBeSame && offset > shared.offset;
}

/** Takes the offset from the topic if it is further along. */
function advance(
  checkpoint: Checkpoint,
  { offset, tail, position, startPosition, withheldFrom, filteredBy }: SharedCheckpoint,
): void {
  if (offset <= checkpoint.offset) return;
  if (startPosition) Object.assign(checkpoint, { startPosition });
  if (filteredBy) Object.assign(checkpoint, { filteredBy });
  if (withheldFrom)
    Object.assign(checkpoint, {
      withheldFrom: earliestWithheld(withheldFrom, checkpoint.withheldFrom ?? {}),
    });
  const bytes = offset - checkpoint.offset;
  Object.assign(checkpoint, { offset, tail, seen: Math.max(checkpoint.seen, offset) });
  if (position === undefined) Reflect.deleteProperty(checkpoint, "position");
  else Object.assign(checkpoint, { position });
  settleAccount(checkpoint, bytes);
}

/** Replaces everything but the account and the entry with the topic's version. */
function overwrite(
  checkpoint: Checkpoint,
  shared: SharedCheckpoint,
  checkpoints: CheckpointStore,
): Checkpoint {
  const { account, entry, offset } = checkpoint;
  const cleared = Object.fromEntries(Object.keys(checkpoint).map((field) => [field, undefined]));
  checkpoints.update(checkpoint, { ...cleared, ...shared, account, entry });
  settleAccount(checkpoint, shared.offset - offset);
  return checkpoint;
}

function create(shared: SharedCheckpoint, checkpoints: CheckpointStore): Checkpoint {
  const checkpoint = { ...shared, account: checkpoints.tombstones.restore(shared.id) ?? newAccount(0, 0) };
  settleAccount(checkpoint, 0);
  checkpoints.adopt(checkpoint);
  return checkpoint;
}

/** Counts bytes as acknowledged that were committed, but not checkpointed. */
function settleAccount({ account, seen, offset }: Checkpoint, bytes: number): void {
  account.acked += bytes;
  account.framed = Math.max(account.framed, account.acked);
  account.read = Math.max(account.read, account.framed);
  account.seen = account.acked + account.lost + seen - offset;
}

function markCommitted(checkpoint: Checkpoint, position: FilePosition, options: MergeOptions): void {
  const { checkpoints, identity, ownerOf } = options;
  const { writer, serial } = position;
  // Up to its offset, the position shows exactly what was sent before a crash.
  const isUnsure = checkpoint.isUnsure === true && checkpoint.offset !== position.checkpoint.offset;
  checkpoint.mirrored = { [writer]: serial };
  checkpoint.committed = { identity, serial };
  checkpoints.update(checkpoint, { isUnsure, entry: ownerOf(checkpoint) });
  checkpoints.touch(checkpoint);
}

/** Carries out the decision about a checkpoint that has no position. */
function carryOut({ checkpoint, decision }: Decided, options: MergeOptions): void {
  delete checkpoint.committed;
  switch (decision.kind) {
    case "keep":
    case "keep-and-report":
      return;

    case "keep-and-ship-from-start":
      shipFromStart(checkpoint, decision.path, options);
      return;

    case "remove":
    case "remove-and-hand-over":
      removeWithoutTombstone(checkpoint, options);
      return;

    case "remove-and-report-loss":
      reportPossibleLoss(checkpoint, options);
      removeWithoutTombstone(checkpoint, options);
      return;

    default:
      decision satisfies never;
  }
}

function shipFromStart(checkpoint: Checkpoint, path: string, options: MergeOptions): void {
  // A position may be of the same file, and only one of the two can stay attached to it.
  noteTruncation(checkpoint, sizeAfterTruncation(checkpoint), options);
  commitWithoutTask(options, checkpoint, { kind: "pathReplaced", path });
  // Other files may have been at the path before this file.
  commitWithoutTask(options, checkpoint, { kind: "unwatched", sinceMs: neverAtPathMs(checkpoint) });
  if (checkpoint.offset === 0) return;
  // `from: end` has skipped the file's start, although the entry was not new. A copy in the disk buffer lacks that start.
  if (options.registry.buffer.copies.endOf(checkpoint) > 0) reportPossibleLoss(checkpoint, options);
  else commitWithoutTask(options, checkpoint, { kind: "rewound" });
}

function reportPossibleLoss(checkpoint: Checkpoint, options: MergeOptions): void {
  commitWithoutTask(options, checkpoint, { kind: "streamsMissed", reason: "gone while nobody held it" });
}

/** A tombstone makes the mirror delete a position, and this checkpoint has no position. */
function removeWithoutTombstone(checkpoint: Checkpoint, { checkpoints }: MergeOptions): void {
  delete checkpoint.mirrored;
  forget(checkpoint, checkpoints);
}

/** Gives the held files and the seen sizes of removed checkpoints to the checkpoints of the same streams. */
function passOnFromRemoved(missing: readonly Decided[], options: MergeOptions): void {
  const heldFor = new Map<string, Checkpoint>();
  for (const { checkpoint, decision } of missing) {
    if (decision.kind !== "remove-and-hand-over") continue;
    moveToHeldCopy(decision.to, checkpoint, options);
    heldFor.set(decision.to.id, checkpoint);
  }
  for (const { checkpoint: removed, seenBytes } of missing) {
    // If a position continues in another checkpoint's bytes, this one was of a later stream.
    if (seenBytes === undefined || (heldFor.get(seenBytes.id) ?? removed) !== removed) continue;
    const checkpoint = options.checkpoints.get(seenBytes.id);
    if (checkpoint !== undefined) passOnSeenBytes(seenBytes, checkpoint, options);
  }
}

/** If these bytes are in no file, the loss record still has their range. */
function passOnSeenBytes(
  { size, fingerprint }: SeenBytes,
  checkpoint: Checkpoint,
  options: MergeOptions,
): void {
  if (checkpoint.seen > 0) {
    // No hash of the position verifies this size. After a truncation it may be a later stream's, so a copy overrules it.
    noteTruncation(checkpoint, sizeAfterTruncation(checkpoint), options);
    commitWithoutTask(options, checkpoint, { kind: "unreadable", size });
    return;
  }
  // As at a poll, the empty file may have had other streams, and only the fingerprint finds the copy of this one.
  commitWithoutTask(options, checkpoint, { kind: "unwatched" });
  commitWithoutTask(options, checkpoint, { kind: "observed", size, fingerprint });
}

/** The next task finds an open, deleted file by its inode. So a position must name that copy, unless the disk buffer has its bytes. */
function moveToHeldCopy(position: SharedCheckpoint, held: Checkpoint, options: MergeOptions): void {
  const checkpoint = options.checkpoints.get(position.id);
  if (checkpoint === undefined || stableKeyOf(checkpoint) === stableKeyOf(held)) return;
  if (isDetached(held) || options.registry.buffer.copies.endOf(checkpoint) > 0) return;
  commitWithoutTask(options, checkpoint, { kind: "renumbered", identity: held });
  commitWithoutTask(options, checkpoint, { kind: "unwatched", sinceMs: neverAtPathMs(held) });
}

/** A mark has the time at which an entry was applied. In `entriesToRescan`, a removed checkpoint had unshipped bytes. */
function mergeEntryMarks(
  positions: readonly Decoded[],
  entriesToRescan: ReadonlySet<string>,
  merge: Merge,
): void {
  const { checkpoints, isExactlyOnce, isStale } = merge;
  for (const mark of positions) {
    if (mark.kind !== "entry" || isExactlyOnce(mark.path) === false) continue;
    const isLater = mark.appliedAtMs > (checkpoints.appliedAtMs(mark.path) ?? 0);
    // A later local mark would hide the files of removed checkpoints from the search for rotated files.
    const mayHideFiles = isStale || entriesToRescan.has(mark.path);
    if (isLater || mayHideFiles) checkpoints.markApplied(mark.path, mark.appliedAtMs);
  }
}

/** Detaches a stream from its file, which now has `size` bytes of another stream. Does nothing if `size` is undefined. */
function noteTruncation(checkpoint: Checkpoint, size: number | undefined, options: MergeOptions): void {
  if (size === undefined) return;
  const reason = "replaced while the agent was down";
  commitWithoutTask(options, checkpoint, { kind: "truncated", reason, isComplete: false, size });
}

/** Removes a checkpoint without reporting a loss: another checkpoint accounts for its bytes. */
function forget(checkpoint: Checkpoint, checkpoints: CheckpointStore): void {
  commit(checkpoints, { checkpoint }, { kind: "forgotten" });
}

function newestById(positions: readonly Decoded[]): ReadonlyMap<string, FilePosition> {
  const files = new Map<string, FilePosition>();
  for (const position of positions) {
    if (position.kind !== "file") continue;
    const newest = files.get(position.checkpoint.id);
    if (newest === undefined || position.serial > newest.serial) files.set(position.checkpoint.id, position);
  }
  return files;
}

function checkpointsDecided(
  missing: readonly Decided[],
  kinds: readonly MergeDecision["kind"][],
): readonly Checkpoint[] {
  return missing.filter(({ decision }) => kinds.includes(decision.kind)).map(({ checkpoint }) => checkpoint);
}
