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
import type { Decoded, FilePosition } from "./format.ts";
import { type Decided, decideMissing, type MergeDecision, type MergeOptions } from "./missing-positions.ts";
import { sizeAfterTruncation } from "./stream-facts.ts";

export interface Merged {
  /** The newest position for each checkpoint id. */
  readonly files: ReadonlyMap<string, FilePosition>;
  /** The highest serial in the topic or the checkpoints. */
  readonly serial: number;
  /** The number of files whose committed position is no longer in the topic. */
  readonly vanished: number;
}

/** The topic and the checkpoints before the merge. */
interface Sides {
  readonly files: Merged["files"];
  /** The checkpoints that no session has mirrored. */
  readonly unmirrored: ReadonlySet<Checkpoint>;
  /** The topic may know streams that the checkpoints don't. */
  readonly isStale: boolean;
  /** The provisional checkpoints that stay, because no position is of their stream. */
  readonly confirmed: ReadonlySet<Checkpoint>;
}

/**
 * Updates the checkpoints from the committed positions. No exactly-once task may be running. Checkpoints are mutated in
 * place, because a deleted file that is held open for its next task refers to its checkpoint.
 */
export function mergePositions(positions: readonly Decoded[], options: MergeOptions): Merged {
  const { checkpoints, identity, ownerOf, isExactlyOnce } = options;
  const files = newestById(positions);
  const isKnown = (id: string) => (checkpoints.get(id) ?? checkpoints.tombstones.get(id)) !== undefined;
  const isStale = files.size === 0 || !files.keys().every(isKnown);
  const unmirrored = new Set([...checkpoints.all()].filter(({ mirrored }) => mirrored === undefined));
  const topicSerial = positions.reduce((most, one) => Math.max(most, "serial" in one ? one.serial : 0), 0);
  const missing = decideMissing({ positions, files, serial: topicSerial, isStale }, options);
  const decided = (...kinds: MergeDecision["kind"][]) =>
    missing.filter(({ decision }) => kinds.includes(decision.kind)).map(({ checkpoint }) => checkpoint);
  const confirmed = new Set(decided("keep-and-ship-from-start"));
  const unshippedEntries = new Set(
    decided("remove", "remove-and-hand-over").flatMap(({ offset, seen, entry }) =>
      offset < seen ? entry : [],
    ),
  );
  let serial = topicSerial;
  for (const { checkpoint, decision } of missing) {
    if (checkpoint.committed?.identity === identity) serial = Math.max(serial, checkpoint.committed.serial);
    carryOut({ checkpoint, decision }, options);
  }
  for (const { id } of checkpoints.tombstones.all()) if (!files.has(id)) checkpoints.tombstones.delete(id);
  // Keeps successive contents of one file in order in the checkpoint store.
  const oldestFirst = [...files.values()].sort(
    (a, b) => (a.checkpoint.foundAtMs ?? 0) - (b.checkpoint.foundAtMs ?? 0),
  );
  for (const position of oldestFirst)
    if (isExactlyOnce(ownerOf(position.checkpoint)) !== false)
      mergeFile(position, { files, unmirrored, isStale, confirmed }, options);
  for (const { checkpoint, decision } of missing)
    if (decision.kind === "remove-and-hand-over") moveToHeldCopy(decision.to, checkpoint, options);
  // No hash of the position verifies these sizes. If the bytes are in no file, the loss record still has their range.
  for (const { id, size } of missing.flatMap(({ seenSize }) => seenSize ?? [])) {
    const checkpoint = checkpoints.get(id);
    if (checkpoint !== undefined) commitWithoutTask(options, checkpoint, { kind: "unreadable", size });
  }
  for (const mark of positions) {
    if (mark.kind !== "entry" || isExactlyOnce(mark.path) === false) continue;
    // A later local mark would hide the files of forgotten checkpoints from the search for rotated files.
    const isLater = mark.appliedAtMs > (checkpoints.appliedAtMs(mark.path) ?? 0);
    if (isLater || isStale || unshippedEntries.has(mark.path))
      checkpoints.markApplied(mark.path, mark.appliedAtMs);
  }
  // A conflicting position may have replaced a checkpoint in the meantime.
  const vanished = decided("keep-and-report").filter(({ id }) => checkpoints.get(id) !== undefined);
  return { files, serial, vanished: vanished.length };
}

function carryOut({ checkpoint, decision }: Decided, options: MergeOptions): void {
  delete checkpoint.committed;
  switch (decision.kind) {
    case "keep":
    case "keep-and-report":
      return;

    case "keep-and-ship-from-start":
      shipFromStart(checkpoint, options);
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

function shipFromStart(checkpoint: Checkpoint, options: MergeOptions): void {
  // A position may be of the same file, and only one of the two can stay attached to it.
  noteTruncation(checkpoint, sizeAfterTruncation(checkpoint), options);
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

/** The next task finds an open, deleted file by its inode. So a position must name that copy, unless the disk buffer has its bytes. */
function moveToHeldCopy(position: SharedCheckpoint, held: Checkpoint, options: MergeOptions): void {
  const checkpoint = options.checkpoints.get(position.id);
  if (checkpoint === undefined || stableKeyOf(checkpoint) === stableKeyOf(held)) return;
  if (isDetached(held) || options.registry.buffer.copies.endOf(checkpoint) > 0) return;
  commitWithoutTask(options, checkpoint, { kind: "renumbered", identity: held });
  commitWithoutTask(options, checkpoint, { kind: "unwatched", sinceMs: neverAtPathMs(held) });
}

/** Detaches a stream from its file, which now has `size` bytes of another stream. Does nothing if `size` is undefined. */
function noteTruncation(checkpoint: Checkpoint, size: number | undefined, options: MergeOptions): void {
  if (size === undefined) return;
  const reason = "replaced while the agent was down";
  commitWithoutTask(options, checkpoint, { kind: "truncated", reason, isComplete: false, size });
}

function newestById(positions: readonly Decoded[]): ReadonlyMap<string, FilePosition> {
  const files = new Map<string, FilePosition>();
  for (const position of positions) {
    if (position.kind !== "file") continue;
    if (position.serial > (files.get(position.checkpoint.id)?.serial ?? -1))
      files.set(position.checkpoint.id, position);
  }
  return files;
}

function mergeFile(
  position: FilePosition,
  { files, unmirrored, isStale, confirmed }: Sides,
  options: MergeOptions,
): void {
  const { checkpoints, identity, ownerOf } = options;
  const { checkpoint: shared, writer, serial } = position;
  // An offline task has followed the file further than the position shows, even if it missed the last commits.
  const isNewer = (own: Pick<Checkpoint, "mirrored">) =>
    (own.mirrored?.[writer] ?? -1) >= serial || (!isStale && wasChangedOffline(own));
  const tombstone = checkpoints.tombstones.get(shared.id);
  // The checkpoint was removed after this position was written. The mirror will delete the position.
  if (tombstone !== undefined && isNewer(tombstone)) return;
  if (isOfFormerId(shared, checkpoints)) return;
  let checkpoint = checkpoints.get(shared.id);
  // An earlier merge has rewound what `from: end` skipped, but could not write the checkpoint.
  if (checkpoint !== undefined && wasCreatedOffline(checkpoint) && checkpoint.offset > shared.offset)
    commitWithoutTask(options, checkpoint, { kind: "rewound" });
  // A newer checkpoint has newer file state, but may lack the commit.
  if (checkpoint !== undefined && (checkpoint.offset > shared.offset || isNewer(checkpoint)))
    advance(checkpoint, shared);
  else {
    const rivals = rivalsOf(shared, options).filter(({ id }) => !files.has(id));
    const wins = (rival: Checkpoint) =>
      isShippedSince(rival, shared) || (unmirrored.has(rival) && hasOvertaken(rival, shared));
    if (checkpoint === undefined && rivals.some(wins)) return;
    // A confirmed rival is a later stream in the same file, and no other checkpoint accounts for its bytes.
    const successor = rivals.find((rival) => confirmed.has(rival));
    for (const rival of rivals) if (rival !== successor) forget(rival, checkpoints);
    if (checkpoint === undefined) {
      checkpoint = { ...shared, account: checkpoints.tombstones.restore(shared.id) ?? newAccount(0, 0) };
      settleAccount(checkpoint, 0);
      checkpoints.adopt(checkpoint);
    } else overwrite(checkpoint, shared, checkpoints);
    noteTruncation(checkpoint, successor?.seen, options);
  }
  // The topic shows exactly what was sent.
  const isUnsure = checkpoint.isUnsure === true && checkpoint.offset !== shared.offset;
  checkpoint.mirrored = { [writer]: serial };
  checkpoint.committed = { identity, serial };
  checkpoints.update(checkpoint, { isUnsure, entry: ownerOf(checkpoint) });
  checkpoints.touch(checkpoint);
}

/** An agent that returns to an earlier agent ID finds the positions of that time. Their streams have got new file IDs since. */
function isOfFormerId(position: SharedCheckpoint, checkpoints: CheckpointStore): boolean {
  const renamed = checkpoints.everNamed(position.id);
  return renamed !== undefined && renamed.id !== position.id && renamed.offset >= position.offset;
}

/** Other checkpoints for the same file. Without a btime, the path must match too, because inodes are reused. */
function rivalsOf(shared: SharedCheckpoint, options: MergeOptions): readonly Checkpoint[] {
  const { checkpoints, ownerOf, isExactlyOnce } = options;
  if (isDetached(shared)) return [];
  return checkpoints
    .find(shared)
    .filter(
      (other) =>
        (shared.birthtimeNs !== 0n || other.path === shared.path) && isExactlyOnce(ownerOf(other)) !== false,
    );
}

/** Whether the file shipped after this position was written, without transactions or under another agent ID, further or with new content. */
function isShippedSince(rival: Checkpoint, shared: SharedCheckpoint): boolean {
  const isLater =
    hasShipped(rival) && (rival.foundAtMs ?? 0) > Math.max(shared.seenAtMs, shared.foundAtMs ?? 0);
  return isLater && (rival.offset > shared.offset || rival.fingerprint.hash !== shared.fingerprint.hash);
}

/** Whether a rival is further along in what may be the same content. Ignores the account, which a new id resets. */
function hasOvertaken({ offset, fingerprint }: Checkpoint, shared: SharedCheckpoint): boolean {
  // A short file's fingerprint grows, and hashes of different lengths cannot be compared.
  const mayBeSame =
    fingerprint.length > shared.fingerprint.length || fingerprint.hash === shared.fingerprint.hash;
  return mayBeSame && offset > shared.offset;
}

/** Removes a checkpoint without reporting a loss: another checkpoint accounts for its bytes. */
function forget(checkpoint: Checkpoint, checkpoints: CheckpointStore): void {
  commit(checkpoints, { checkpoint }, { kind: "forgotten" });
}

/** Takes the offset from the topic if it is further along. */
function advance(
  checkpoint: Checkpoint,
  { offset, tail, position, startPosition, withheldFrom }: SharedCheckpoint,
): void {
  if (offset <= checkpoint.offset) return;
  if (startPosition) Object.assign(checkpoint, { startPosition });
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
function overwrite(checkpoint: Checkpoint, shared: SharedCheckpoint, checkpoints: CheckpointStore): void {
  const { account, entry, offset } = checkpoint;
  const cleared = Object.fromEntries(Object.keys(checkpoint).map((field) => [field, undefined]));
  checkpoints.update(checkpoint, { ...cleared, ...shared, account, entry });
  settleAccount(checkpoint, shared.offset - offset);
}

/** Counts bytes as acknowledged that were committed, but not checkpointed. */
function settleAccount({ account, seen, offset }: Checkpoint, bytes: number): void {
  account.acked += bytes;
  account.framed = Math.max(account.framed, account.acked);
  account.read = Math.max(account.read, account.framed);
  account.seen = account.acked + account.lost + seen - offset;
}
