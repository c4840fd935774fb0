import { newAccount } from "../checkpoints/account.ts";
import type { CheckpointStore } from "../checkpoints/checkpoint-store.ts";
import { type CheckpointRecord, isParted } from "../checkpoints/record.ts";
import { fateOf } from "./fate.ts";
import { type Decoded, type FilePosition, idOfKey, type SharedRecord } from "./format.ts";

export interface MergeOptions {
  readonly identity: string;
  readonly checkpoints: CheckpointStore;
  /** The path of the entry that owns this file in the current config. */
  readonly ownerOf: (record: SharedRecord) => string;
  /** Undefined if the entry is not in the config. The topic does not cover at-least-once files. */
  readonly isExactlyOnce: (entryPath: string) => boolean | undefined;
  readonly isAtItsPath: (record: CheckpointRecord) => boolean;
}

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
  readonly plain: ReadonlySet<CheckpointRecord>;
}

/**
 * Updates the checkpoints from the committed positions. No exactly-once task may be running. Checkpoints are mutated in
 * place, because a deleted file that is held open for its next task refers to its checkpoint.
 */
export function mergePositions(positions: readonly Decoded[], options: MergeOptions): Merged {
  const { checkpoints, ownerOf, isExactlyOnce } = options;
  const files = newestById(positions);
  const plain = new Set([...checkpoints.records()].filter(({ mirrored }) => mirrored === undefined));
  const { serial, vanished } = settleMissing(positions, files, options);
  for (const { id } of checkpoints.graves.all()) if (!files.has(id)) checkpoints.graves.delete(id);
  // Keeps successive contents of one file in order in the checkpoint store.
  const oldestFirst = [...files.values()].sort(
    (a, b) => (a.record.foundAtMs ?? 0) - (b.record.foundAtMs ?? 0),
  );
  for (const position of oldestFirst)
    if (isExactlyOnce(ownerOf(position.record)) !== false) mergeFile(position, { files, plain }, options);
  for (const mark of positions) {
    if (mark.kind !== "entry" || isExactlyOnce(mark.path) === false) continue;
    if (mark.appliedAtMs > (checkpoints.appliedAtMs(mark.path) ?? 0))
      checkpoints.markApplied(mark.path, mark.appliedAtMs);
  }
  // A conflicting position may have replaced a checkpoint in the meantime.
  return { files, serial, vanished: vanished.filter((id) => checkpoints.get(id) !== undefined).length };
}

/** Keeps or removes each checkpoint without a position. Returns the highest serial, and the ids of vanished positions. */
function settleMissing(positions: readonly Decoded[], files: Merged["files"], options: MergeOptions) {
  const { checkpoints, identity, ownerOf, isExactlyOnce, isAtItsPath } = options;
  const cached = [...checkpoints.records()];
  const topicSerial = positions.reduce((most, one) => Math.max(most, "serial" in one ? one.serial : 0), 0);
  const head = positions.find((one) => one.kind === "head");
  const isCacheStale = hasMissedWriter([...cached, ...checkpoints.graves.all()], files);
  const unreadable = new Set(
    positions.filter(({ kind }) => kind === "unreadable").map(({ key }) => idOfKey(key)),
  );
  const vanished: string[] = [];
  let serial = topicSerial;
  for (const record of cached.filter(({ id }) => !files.has(id))) {
    const fate = fateOf(record, {
      identity,
      topicSerial,
      head,
      isCacheStale,
      isExactlyOnce: isExactlyOnce(ownerOf(record)),
      isUnreadable: unreadable.has(record.id),
      isAtItsPath: () => isAtItsPath(record),
    });
    if (record.committed?.identity === identity) serial = Math.max(serial, record.committed.serial);
    // The mirror restamps a kept checkpoint. A forgotten one needs no tombstone.
    if (fate === "forgotten") delete record.mirrored;
    delete record.committed;
    if (fate === "forgotten") forget(record, checkpoints);
    if (fate === "vanished") vanished.push(record.id);
  }
  return { serial, vanished };
}

function newestById(positions: readonly Decoded[]): ReadonlyMap<string, FilePosition> {
  const files = new Map<string, FilePosition>();
  for (const position of positions) {
    if (position.kind !== "file") continue;
    if (position.serial > (files.get(position.record.id)?.serial ?? -1))
      files.set(position.record.id, position);
  }
  return files;
}

/** Whether the newest position was written by a session that the checkpoints do not know. */
function hasMissedWriter(
  cached: readonly Pick<CheckpointRecord, "mirrored">[],
  files: Merged["files"],
): boolean {
  if (files.size === 0) return false;
  const { writer } = files.values().reduce((newest, one) => (one.serial > newest.serial ? one : newest));
  return !cached.some(({ mirrored }) => mirrored?.[writer] !== undefined);
}

function mergeFile(position: FilePosition, { files, plain }: Sides, options: MergeOptions): void {
  const { checkpoints, identity, ownerOf } = options;
  const { record: shared, writer, serial } = position;
  // The checkpoint was removed after this position was written. The mirror will delete the position.
  if ((checkpoints.graves.get(shared.id)?.mirrored?.[writer] ?? -1) >= serial) return;
  let record = checkpoints.get(shared.id);
  if (record !== undefined && hasSeen(record, position)) advance(record, shared);
  else {
    const rivals = rivalsOf(shared, options).filter(({ id }) => !files.has(id));
    const wins = (rival: CheckpointRecord) =>
      isShippedSince(rival, shared) || (plain.has(rival) && hasOvertaken(rival, shared));
    if (record === undefined && rivals.some(wins)) return;
    for (const rival of rivals) forget(rival, checkpoints);
    if (record === undefined) {
      record = { ...shared, account: checkpoints.graves.reopen(shared.id) ?? newAccount(0, 0) };
      settleAccount(record, 0);
      checkpoints.adopt(record);
    } else overwrite(record, shared, checkpoints);
  }
  // The topic shows exactly what was sent.
  if (record.offset === shared.offset) record.isUnsure = false;
  record.mirrored = { [writer]: serial };
  record.committed = { identity, serial };
  checkpoints.assign(record, { entry: ownerOf(record), topic: record.topic });
}

/** Whether the checkpoint is newer than this position. It then has newer file state, but may lack the commit. */
function hasSeen({ mirrored, offset }: CheckpointRecord, { writer, serial, record }: FilePosition): boolean {
  return offset > record.offset || (mirrored?.[writer] ?? -1) >= serial;
}

/** Other checkpoints for the same file. Without a btime, the path must match too, because inodes are reused. */
function rivalsOf(shared: SharedRecord, options: MergeOptions): readonly CheckpointRecord[] {
  const { checkpoints, ownerOf, isExactlyOnce } = options;
  if (isParted(shared)) return [];
  return checkpoints
    .find(shared)
    .filter(
      (other) =>
        (shared.birthtimeNs !== 0n || other.path === shared.path) && isExactlyOnce(ownerOf(other)) !== false,
    );
}

/** Whether the file shipped without transactions after this position was written, further or with new content. */
function isShippedSince(rival: CheckpointRecord, shared: SharedRecord): boolean {
  const isLater = rival.account.acked > 0 && (rival.foundAtMs ?? 0) > shared.seenAtMs;
  return isLater && (rival.offset > shared.offset || rival.fingerprint.hash !== shared.fingerprint.hash);
}

/** Whether a rival is further along in what may be the same content. Ignores the account, which a new id resets. */
function hasOvertaken({ offset, fingerprint }: CheckpointRecord, shared: SharedRecord): boolean {
  // A short file's fingerprint grows, and hashes of different lengths cannot be compared.
  const mayBeSame =
    fingerprint.length > shared.fingerprint.length || fingerprint.hash === shared.fingerprint.hash;
  return mayBeSame && offset > shared.offset;
}

/** Removes a checkpoint without reporting a loss: another checkpoint accounts for its bytes. */
function forget(record: CheckpointRecord, checkpoints: CheckpointStore): void {
  checkpoints.unwritten(record, record.offset);
  checkpoints.remove(record);
}

/** Takes the offset from the topic if it is further along. */
function advance(record: CheckpointRecord, { offset, tail, position }: SharedRecord): void {
  if (offset <= record.offset) return;
  const bytes = offset - record.offset;
  Object.assign(record, { offset, tail, seen: Math.max(record.seen, offset) });
  if (position === undefined) delete record.position;
  else record.position = position;
  settleAccount(record, bytes);
}

/** Replaces everything but the account and the entry with the topic's version. */
function overwrite(record: CheckpointRecord, shared: SharedRecord, checkpoints: CheckpointStore): void {
  const { account, entry, offset } = record;
  checkpoints.reidentify(record, shared);
  for (const field of Object.keys(record)) if (!(field in shared)) Reflect.deleteProperty(record, field);
  Object.assign(record, shared, { account, entry });
  settleAccount(record, shared.offset - offset);
}

/** Counts bytes as acknowledged that were committed, but not checkpointed. */
function settleAccount({ account, seen, offset }: CheckpointRecord, bytes: number): void {
  account.acked += bytes;
  account.framed = Math.max(account.framed, account.acked);
  account.read = Math.max(account.read, account.framed);
  account.seen = account.acked + account.lost + seen - offset;
}
