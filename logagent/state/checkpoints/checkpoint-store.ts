import { join } from "node:path";
import { type Clock, systemLater } from "../../../base/async/clock.ts";
import { runInSlices } from "../../../base/async/steps.ts";
import { ignoreDiskFull } from "../../../base/errors.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { Random } from "../../../base/random.ts";
import { type Loss, type LossRecord, lostBytes } from "../losses/loss.ts";
import { LossJournal } from "../losses/loss-journal.ts";
import { addRemoved, newAccount, type RemovedTotals } from "./account.ts";
import { AppliedEntries } from "./applied-entries.ts";
import {
  type BytesHash,
  type Checkpoint,
  type FileIdentity,
  identityOf,
  isDetached,
  newFileId,
} from "./checkpoint.ts";
import { type CheckpointContent, encodeInSteps, snapshotOf } from "./checkpoint-codec.ts";
import { CURRENT_FILE, readNewest, writeNewest } from "./checkpoint-file.ts";
import { CheckpointWriter } from "./checkpoint-writer.ts";
import type { Folders } from "./folder-inodes.ts";
import { Pruner } from "./pruner.ts";
import { Tombstones } from "./tombstones.ts";
import {
  advanceFurthest,
  applyEvent,
  type LifecycleEvent,
  lowerSeen,
  noteUnverifiedSize,
  raiseSeen,
  renewId,
  rewindFurthest,
  setFolder,
  skipSeen,
} from "./transitions.ts";

export interface CheckpointStoreOptions {
  readonly folder: string;
  readonly disk: Disk;
  /** Lists folders, so that pruning can confirm that a file is gone. */
  readonly folders: Folders;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

/**
 * Keeps the shipping progress of each file, in memory and on disk. The task that owns a file mutates its checkpoint and
 * calls `touch()`. Writes are batched. A failed write does not stop shipping: it is logged, exposed as `failure`, and
 * retried.
 */
export class CheckpointStore implements AsyncDisposable {
  /** Since the agent started. */
  readonly lossesWithoutTask = { bytesLost: 0, lossesUnknown: 0 };
  /** Checkpoint files existed, but all were corrupt. Every file is then read from the start, even with `from: end`. */
  readonly lostEverything: boolean;
  /** The previous run did not shut down cleanly. */
  readonly hadUncleanShutdown: boolean;
  /** Called with each added, changed or removed checkpoint, and with the path of each applied entry. */
  onChange: ((changed: Checkpoint | string) => void) | undefined;
  readonly tombstones: Tombstones;
  readonly #options: CheckpointStoreOptions;
  readonly #index = new CheckpointIndex();
  readonly #applied: AppliedEntries;
  readonly #removed: RemovedTotals;
  readonly #losses: LossJournal;
  readonly #pending = new PendingCheckpoints();
  readonly #writer: CheckpointWriter;

  private constructor(
    options: CheckpointStoreOptions,
    { content, isLost, losses }: { content: CheckpointContent; isLost: boolean; losses: LossJournal },
  ) {
    this.#options = options;
    this.#losses = losses;
    this.#removed = { ...content.removed };
    this.tombstones = new Tombstones(content.tombstones ?? [], this.#removed);
    this.lostEverything = isLost;
    this.hadUncleanShutdown = !content.isClosed;
    this.#applied = new AppliedEntries(content.entries);
    const pruner = new Pruner(options);
    for (const checkpoint of content.files) {
      if (!content.isClosed) checkpoint.isUnsure = true;
      this.#index.add(checkpoint);
    }
    this.#writer = new CheckpointWriter({
      path: join(options.folder, CURRENT_FILE),
      clock: options.clock,
      logger: options.logger,
      prepare: () => pruner.prune(this),
      write: (how) => this.#write(how),
      onFinished: (version) => this.#pending.written(version),
    });
  }

  /**
   * Loads the newest intact checkpoint file. Throws CodedError "ECHECKPOINT_VERSION" or "ELOSSES_VERSION" for a newer
   * format, and "EUNREADABLE" for an I/O error.
   */
  static async open(options: CheckpointStoreOptions): Promise<CheckpointStore> {
    await options.disk.makeFolder(options.folder).catch(ignoreDiskFull);
    const { content, isLost } = await readNewest(options);
    const losses = await LossJournal.open(options, content);
    return new CheckpointStore(options, { content, isLost, losses });
  }

  /** Other modules may keep their files in this folder too. */
  get folder(): string {
    return this.#options.folder;
  }

  /** The error message of the last write, if it failed. */
  get failure(): string | undefined {
    return this.#writer.failure;
  }

  all(): Iterable<Checkpoint> {
    return this.#index.all();
  }

  get(id: string): Checkpoint | undefined {
    return this.#index.get(id);
  }

  /** Adds a checkpoint whose id is already durable elsewhere. */
  adopt(checkpoint: Checkpoint): void {
    this.#index.add(checkpoint);
    this.touch(checkpoint);
  }

  /** The checkpoints of the files that this entry was the last to ship. */
  ofEntry(entryPath: string): Iterable<Checkpoint> {
    return this.#index.ofEntry(entryPath);
  }

  /** Hands the file over to an entry. */
  assign(checkpoint: Checkpoint, { entry, topic }: Pick<Checkpoint, "entry" | "topic">): void {
    this.#index.assign(checkpoint, entry);
    checkpoint.topic = topic;
    this.touch(checkpoint);
  }

  /** The checkpoints with this inode and btime, those on the same device first. */
  find(identity: FileIdentity): readonly Checkpoint[] {
    return this.#index.find(identity);
  }

  /**
   * Adds a checkpoint with a new id. Send nothing under that id until `isDurable()`. A large store defers the write
   * until `writeNewIds()`.
   */
  create(fields: Omit<Checkpoint, "id" | "account">): Checkpoint {
    const account = newAccount(fields.seen, fields.offset);
    const checkpoint = {
      id: newFileId(this.#options.random),
      ...fields,
      account,
      foundAtMs: fields.foundAtMs ?? this.#options.clock.wallMs(),
    };
    this.#index.add(checkpoint);
    this.touch(checkpoint);
    this.#pending.add(checkpoint, this.#writer.version);
    this.#writer.writeIfSmall();
    return checkpoint;
  }

  /** Starts writing new checkpoints. Without one, a waiting file that is rotated while the agent is down is missed. */
  writeNewIds(): void {
    if (this.#pending.size > 0) void this.persisted();
  }

  /** True once the write of the id and first fingerprint has finished, or failed. Otherwise await `persisted()`. */
  isDurable(checkpoint: Checkpoint): boolean {
    return !this.#pending.has(checkpoint);
  }

  /** Like the id, the first fingerprint must be durable before a line is sent: an empty one matches any content. */
  setFingerprint(checkpoint: Checkpoint, fingerprint: BytesHash): void {
    if (checkpoint.fingerprint.length === 0) this.#pending.add(checkpoint, this.#writer.version + 1);
    checkpoint.fingerprint = fingerprint;
    this.touch(checkpoint);
  }

  apply(checkpoint: Checkpoint, event: LifecycleEvent): void {
    if (applyEvent(checkpoint, event)) this.touch(checkpoint);
  }

  raiseSeen(checkpoint: Checkpoint, size: number): void {
    if (raiseSeen(checkpoint, size)) this.touch(checkpoint);
  }

  /** Lowers the seen size, because the bytes after `size` are preallocated and not written yet. */
  lowerSeen(checkpoint: Checkpoint, size: number): void {
    if (lowerSeen(checkpoint, size)) this.touch(checkpoint);
  }

  /** Moves the offset past all seen bytes without shipping them. `tail` is the hash of the last ones. */
  skipSeen(checkpoint: Checkpoint, tail: BytesHash): void {
    skipSeen(checkpoint, tail);
    this.touch(checkpoint);
  }

  /** Stores a size that was observed while the content could not be verified. */
  noteUnverifiedSize(checkpoint: Checkpoint, size: number): void {
    if (noteUnverifiedSize(checkpoint, size)) this.touch(checkpoint);
  }

  /** Counts the unverified size as seen. Call this when the file is gone. */
  acceptUnverifiedSize(checkpoint: Checkpoint): void {
    this.raiseSeen(checkpoint, checkpoint.doubted ?? 0);
    delete checkpoint.doubted;
  }

  /** Stores the folder in which the file was found, under any name. */
  setFolder(checkpoint: Checkpoint, folder: string): void {
    if (setFolder(checkpoint, folder)) this.touch(checkpoint);
  }

  /** The file was sent or seen up to `to`. `tail` is the hash of the bytes before that offset. */
  advanceFurthest(checkpoint: Checkpoint, to: number, tail: BytesHash): void {
    if (advanceFurthest(checkpoint, to, tail)) this.touch(checkpoint);
  }

  /** The file was truncated to `size`. The bytes up to `read` are unchanged. */
  rewindFurthest(checkpoint: Checkpoint, size: number, read: Pick<Checkpoint, "offset" | "tail">): void {
    if (rewindFurthest(checkpoint, size, read)) this.touch(checkpoint);
  }

  /** The last few losses, newest first. */
  get newestLosses(): readonly LossRecord[] {
    return this.#losses.newest;
  }

  /** The loss record reaches the disk before any checkpoint that counts it. */
  recordLoss(checkpoint: Checkpoint, loss: Loss): LossRecord {
    this.touch(checkpoint);
    return this.#losses.append(checkpoint, loss, this.#options.clock.wallMs());
  }

  /** Like {@link recordLoss}, for a file that no task owns. No task counts such a loss, so the store does. */
  recordLossWithoutTask(checkpoint: Checkpoint, loss: Loss): LossRecord {
    this.lossesWithoutTask.bytesLost += lostBytes(loss);
    if (loss.to === "unknown") this.lossesWithoutTask.lossesUnknown += 1;
    return this.recordLoss(checkpoint, loss);
  }

  /** Hides a checkpoint from `find` while its replaced content waits for acknowledgements. */
  setReplaced(checkpoint: Checkpoint, isReplaced: boolean): void {
    this.#index.setReplaced(checkpoint, isReplaced);
  }

  /** The content has moved to the file with this identity. */
  reidentify(checkpoint: Checkpoint, file: FileIdentity): void {
    this.#index.reidentify(checkpoint, file);
    applyEvent(checkpoint, { kind: "found" });
    this.touch(checkpoint);
  }

  /** Removes the checkpoint of a file that is gone, or whose content was replaced. */
  remove(checkpoint: Checkpoint): void {
    if (!this.#index.remove(checkpoint)) return;
    addRemoved(this.#removed, checkpoint.account);
    this.tombstones.add(checkpoint);
    this.#pending.remove(checkpoint);
    this.touch(checkpoint);
  }

  /** Gives every checkpoint a new id, and keeps the offsets. No task may be running. */
  renewIds(): void {
    this.#index.rekey((checkpoint) => renewId(checkpoint, newFileId(this.#options.random), this.#removed));
    this.touch();
  }

  wasApplied(entryPath: string): boolean {
    return this.lostEverything || this.#applied.has(entryPath);
  }

  /** When the entry was last applied, in milliseconds since the Unix epoch. */
  appliedAtMs(entryPath: string): number | undefined {
    return this.#applied.atMs(entryPath);
  }

  /** A snapshot of all applied entries, each with the time it was last applied. */
  appliedEntries(): ReadonlyMap<string, number> {
    return this.#applied.all();
  }

  markApplied(entryPath: string, atMs: number = this.#options.clock.wallMs()): void {
    this.#applied.mark(entryPath, atMs);
    this.touch(entryPath);
  }

  /** Schedules a write. It follows within a second, or later if there are thousands of checkpoints. */
  touch(changed?: Checkpoint | string): void {
    this.#writer.touch();
    if (changed !== undefined) this.onChange?.(changed);
  }

  /** Resolves when a new checkpoint, or else all changes so far, are durable or the write has failed. Never rejects. */
  persisted(checkpoint?: Checkpoint): Promise<void> {
    return this.#writer.persisted(checkpoint && this.#pending.versionOf(checkpoint));
  }

  /** Writes the pending changes. Idempotent. */
  close(): Promise<void> {
    return this.#writer.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #write(how: { readonly isLast: boolean; readonly isRetry: boolean }): Promise<number> {
    const { folder, disk, clock } = this.#options;
    const content = snapshotOf({
      files: this.#index.all(),
      entries: this.#applied.all(),
      removed: this.#removed,
      tombstones: this.tombstones.all(),
      losses: this.#losses.state.last,
      isClosed: how.isLast,
    });
    const parts = await runInSlices({ clock, later: systemLater })(encodeInSteps(content));
    // The folder may have been deleted while the agent was running.
    if (how.isRetry) await disk.makeFolder(folder);
    await this.#losses.flush();
    return await writeNewest(disk, folder, parts);
  }
}

/** Indexes checkpoints by id, by inode and by entry. */
class CheckpointIndex {
  readonly #byId = new Map<string, Checkpoint>();
  /** Arrays, because nearly every inode has one checkpoint and a Set would take three times the memory. */
  readonly #byInode = new Map<bigint, readonly Checkpoint[]>();
  readonly #byEntry = new Map<string, Set<Checkpoint>>();

  /** In insertion order. */
  all(): Iterable<Checkpoint> {
    return this.#byId.values();
  }

  get(id: string): Checkpoint | undefined {
    return this.#byId.get(id);
  }

  ofEntry(entryPath: string): Iterable<Checkpoint> {
    return this.#byEntry.get(entryPath) ?? [];
  }

  /** The checkpoints with this inode and btime, those on the same device first. */
  find(identity: FileIdentity): readonly Checkpoint[] {
    const fits = (checkpoint: Checkpoint) =>
      checkpoint.birthtimeNs === identity.birthtimeNs && !isDetached(checkpoint);
    const all = this.#byInode.get(identity.ino) ?? [];
    if (all.length <= 1 && all.every(fits)) return all;
    const found = all.filter(fits);
    return found.sort((a, b) => Number(b.dev === identity.dev) - Number(a.dev === identity.dev));
  }

  add(checkpoint: Checkpoint): void {
    this.#byId.set(checkpoint.id, checkpoint);
    this.#addToInode(checkpoint);
    addTo(this.#byEntry, checkpoint.entry, checkpoint);
  }

  /** Hides a replaced checkpoint from `find`, or shows it again. */
  setReplaced(checkpoint: Checkpoint, isReplaced: boolean): void {
    if (isReplaced) this.#removeFromInode(checkpoint);
    else if (this.#byId.has(checkpoint.id)) this.#addToInode(checkpoint);
  }

  reidentify(checkpoint: Checkpoint, file: FileIdentity): void {
    this.setReplaced(checkpoint, true);
    this.setReplaced(Object.assign(checkpoint, identityOf(file)), false);
  }

  /** Calls `renew` to change the id of each checkpoint. */
  rekey(renew: (checkpoint: Checkpoint) => void): void {
    for (const checkpoint of [...this.all()]) {
      this.#byId.delete(checkpoint.id);
      renew(checkpoint);
      this.#byId.set(checkpoint.id, checkpoint);
    }
  }

  /** Returns false if the checkpoint was not in the index. */
  remove(checkpoint: Checkpoint): boolean {
    const wasThere = this.#byId.delete(checkpoint.id);
    this.#removeFromInode(checkpoint);
    removeFrom(this.#byEntry, checkpoint.entry, checkpoint);
    return wasThere;
  }

  assign(checkpoint: Checkpoint, entryPath: string): void {
    if (checkpoint.entry === entryPath) return;
    removeFrom(this.#byEntry, checkpoint.entry, checkpoint);
    checkpoint.entry = entryPath;
    if (this.#byId.has(checkpoint.id)) addTo(this.#byEntry, checkpoint.entry, checkpoint);
  }

  #addToInode(checkpoint: Checkpoint): void {
    const same = this.#byInode.get(checkpoint.ino) ?? [];
    if (!same.includes(checkpoint)) this.#byInode.set(checkpoint.ino, same.concat(checkpoint));
  }

  #removeFromInode(checkpoint: Checkpoint): void {
    const others = this.#byInode.get(checkpoint.ino)?.filter((other) => other !== checkpoint) ?? [];
    if (others.length === 0) this.#byInode.delete(checkpoint.ino);
    else this.#byInode.set(checkpoint.ino, others);
  }
}

function addTo<Key>(map: Map<Key, Set<Checkpoint>>, key: Key, checkpoint: Checkpoint): void {
  map.set(key, (map.get(key) ?? new Set()).add(checkpoint));
}

function removeFrom<Key>(map: Map<Key, Set<Checkpoint>>, key: Key, checkpoint: Checkpoint): void {
  const same = map.get(key);
  same?.delete(checkpoint);
  if (same?.size === 0) map.delete(key);
}

/** Checkpoints whose id or first fingerprint is not on disk yet. */
class PendingCheckpoints {
  /** Checkpoint → the first store version that includes it. */
  readonly #versions = new Map<Checkpoint, number>();

  get size(): number {
    return this.#versions.size;
  }

  has(checkpoint: Checkpoint): boolean {
    return this.#versions.has(checkpoint);
  }

  /** The store version that makes it durable; 0 if it already is. */
  versionOf(checkpoint: Checkpoint): number {
    return this.#versions.get(checkpoint) ?? 0;
  }

  /** Overwrites an older version, because a write that has already started lacks the latest change. */
  add(checkpoint: Checkpoint, version: number): void {
    this.#versions.set(checkpoint, version);
  }

  remove(checkpoint: Checkpoint): void {
    this.#versions.delete(checkpoint);
  }

  /** Call this when the write of a version has finished or failed. */
  written(version: number): void {
    for (const [checkpoint, since] of this.#versions) if (since <= version) this.#versions.delete(checkpoint);
  }
}
