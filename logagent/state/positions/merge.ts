import { newAccount } from "../checkpoints/account.ts";
import type { CheckpointStore } from "../checkpoints/checkpoint-store.ts";
import { type CheckpointRecord, isParted } from "../checkpoints/record.ts";
import { fateOf } from "./fate.ts";
import { type Decoded, type FilePosition, idOfKey, type SharedRecord } from "./format.ts";

export interface MergeOptions {
  readonly identity: string;
  readonly checkpoints: CheckpointStore;
  /** The path of the entry that the config gives this file to. */
  readonly ownerOf: (record: SharedRecord) => string;
  /** The mode of the entry with this path. Undefined: the config has no such entry. The topic has no say about at-least-once files. */
  readonly isExactlyOnce: (entryPath: string) => boolean | undefined;
  readonly isAtItsPath: (record: CheckpointRecord) => boolean;
}

export interface Merged {
  /** The newest position of each content. */
  readonly files: ReadonlyMap<string, FilePosition>;
  /** The highest serial that the topic or the checkpoints know. */
  readonly serial: number;
  /** The number of files whose committed position is no longer in the topic. */
  readonly vanished: number;
}

/** The two sides as they were before the merge. */
interface Sides {
  readonly files: Merged["files"];
  /** The records that no session has known. */
  readonly plain: ReadonlySet<CheckpointRecord>;
}

/**
 * Brings the checkpoints up to the committed positions. No exactly-once task may run meanwhile. Records change in place, because a
 * deleted file that waits for its next task refers to its record.
 */
export function mergePositions(positions: readonly Decoded[], options: MergeOptions): Merged {
  const { checkpoints, ownerOf, isExactlyOnce } = options;
  const files = newestById(positions);
  const plain = new Set([...checkpoints.records()].filter(({ mirrored }) => mirrored === undefined));
  const { serial, vanished } = settleMissing(positions, files, options);
  for (const { id } of checkpoints.graves.all()) if (!files.has(id)) checkpoints.graves.delete(id);
  // Of two contents of one file, the later one stands later in the checkpoints.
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
  // The position of a rival may have replaced a record meanwhile.
  return { files, serial, vanished: vanished.filter((id) => checkpoints.get(id) !== undefined).length };
}

/** Gives each record without a position its fate. Returns the highest serial, and the ids whose positions have vanished. */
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
    // The mirror stamps a record that stays. One that goes needs no grave.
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

/** Has a session of which the checkpoints know nothing written the newest position? */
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
  // The record was removed after this position was made of it. The mirror deletes the position.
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
  // The topic says exactly what was sent.
  if (record.offset === shared.offset) record.isUnsure = false;
  record.mirrored = { [writer]: serial };
  record.committed = { identity, serial };
  checkpoints.assign(record, { entry: ownerOf(record), topic: record.topic });
}

/** Was the record saved after this position was made of it? Then it knows more of its file, though perhaps not of the commit. */
function hasSeen({ mirrored, offset }: CheckpointRecord, { writer, serial, record }: FilePosition): boolean {
  return offset > record.offset || (mirrored?.[writer] ?? -1) >= serial;
}

/** The records that stand for the same file. Without a birth time only the path tells a file from others with its number. */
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

/** Did the file ship without transactions after this position was written, further or with another content? */
function isShippedSince(rival: CheckpointRecord, shared: SharedRecord): boolean {
  const isLater = rival.account.acked > 0 && (rival.foundAtMs ?? 0) > shared.seenAtMs;
  return isLater && (rival.offset > shared.offset || rival.fingerprint.hash !== shared.fingerprint.hash);
}

/** Has a rival gone further in what may be the same content? Its id may have been renewed, which empties its account. */
function hasOvertaken({ offset, fingerprint }: CheckpointRecord, shared: SharedRecord): boolean {
  // The fingerprint of a short file grows, and hashes of two lengths cannot be compared.
  const mayBeSame =
    fingerprint.length > shared.fingerprint.length || fingerprint.hash === shared.fingerprint.hash;
  return mayBeSame && offset > shared.offset;
}

/** Its bytes are another record's matter, so they are not lost. */
function forget(record: CheckpointRecord, checkpoints: CheckpointStore): void {
  checkpoints.unwritten(record, record.offset);
  checkpoints.remove(record);
}

/** Takes the offset from the topic, if that is further. */
function advance(record: CheckpointRecord, { offset, tail, position }: SharedRecord): void {
  if (offset <= record.offset) return;
  const bytes = offset - record.offset;
  Object.assign(record, { offset, tail, seen: Math.max(record.seen, offset) });
  if (position === undefined) delete record.position;
  else record.position = position;
  settleAccount(record, bytes);
}

/** Takes all from the topic. The account and the entry stay. */
function overwrite(record: CheckpointRecord, shared: SharedRecord, checkpoints: CheckpointStore): void {
  const { account, entry, offset } = record;
  checkpoints.reidentify(record, shared);
  for (const field of Object.keys(record)) if (!(field in shared)) Reflect.deleteProperty(record, field);
  Object.assign(record, shared, { account, entry });
  settleAccount(record, shared.offset - offset);
}

/** Counts bytes as acknowledged whose commit the checkpoints have missed. */
function settleAccount({ account, seen, offset }: CheckpointRecord, bytes: number): void {
  account.acked += bytes;
  account.framed = Math.max(account.framed, account.acked);
  account.read = Math.max(account.read, account.framed);
  account.seen = account.acked + account.lost + seen - offset;
}
