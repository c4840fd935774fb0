import { join } from "node:path";
import { type Clock, systemLater } from "../../../base/async/clock.ts";
import { runInSlices } from "../../../base/async/steps.ts";
import { ignoreDiskFull } from "../../../base/errors.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { Random } from "../../../base/random.ts";
import { countLoss, type Loss, type LossRecord, lostBytes, repeats } from "../losses/loss.ts";
import { LossJournal } from "../losses/loss-journal.ts";
import { addRemoved, newAccount, type RemovedTotals } from "./account.ts";
import { AppliedEntries } from "./applied-entries.ts";
import {
  type Checkpoint,
  type CheckpointChanges,
  type FileIdentity,
  NEW_STREAM,
  type NewCheckpoint,
  newFileId,
  withCommonLayout,
} from "./checkpoint.ts";
import {
  type CheckpointContent,
  encodeInSteps,
  type HiddenPath,
  newEncodingCache,
  snapshotOf,
} from "./checkpoint-codec.ts";
import { CURRENT_FILE, readNewest, writeNewest } from "./checkpoint-file.ts";
import { CheckpointIndex } from "./checkpoint-index.ts";
import { CheckpointWriter, type WriteOptions } from "./checkpoint-writer.ts";
import { SkipJournal } from "./skip-journal.ts";
import { idRangesOf, pastOf, streamIdOf } from "./stream-ids.ts";
import { Tombstones } from "./tombstones.ts";

const UNSHIPPED_ARCHIVES_MAX = 10_000;

export interface CheckpointStoreOptions {
  readonly folder: string;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Gets each new loss record, before it is durable. */
  readonly onLoss?: (loss: LossRecord, checkpoint: Checkpoint | undefined) => void;
}

/**
 * Keeps the shipping progress of each file, in memory and on disk. Writes are batched. A failed write does not stop shipping: it is logged, exposed as `failure`, and
 * retried.
 */
export class CheckpointStore implements AsyncDisposable {
  /** The losses of files that no task owned, since the agent started. */
  readonly lossesWithoutTask = { bytesLost: 0, lossesUnknown: 0 };
  /** Checkpoint files existed, but all were corrupt. Every file is then read from the start, even with `from: end`. */
  readonly lostEverything: boolean;
  /** The previous run did not shut down cleanly. */
  readonly hadUncleanShutdown: boolean;
  /** No checkpoint has expired since this time, in milliseconds since the Unix epoch. The pruner sets it before a write. */
  prunedAtMs: number;
  /** Called with each added, changed or removed checkpoint, and with the path of each applied entry. */
  onChange: ((changed: Checkpoint | string) => void) | undefined;
  /** Called when a write has finished or failed. */
  onWritten: (() => void) | undefined;
  /** These hooks run before each write, which includes their changes. */
  readonly beforeWrite: (() => Promise<void>)[] = [];
  /** Called at the instant that a write captures the checkpoints. The write waits for these hooks, and fails if one does. */
  readonly onSnapshot: (() => Promise<void>)[] = [];
  readonly tombstones: Tombstones;
  readonly skips: SkipJournal;
  readonly #options: CheckpointStoreOptions;
  readonly #index = new CheckpointIndex();
  readonly #applied: AppliedEntries;
  readonly #unshippedArchives: Set<string>;
  readonly #hiddenPaths = new Map<string, ReadonlyMap<string, HiddenPath>>();
  readonly #removed: RemovedTotals;
  readonly #losses: LossJournal;
  readonly #pending = new PendingCheckpoints();
  readonly #versions = { needed: 0, finished: 0 };
  readonly #cache = newEncodingCache();
  readonly #writer: CheckpointWriter;

  private constructor(
    options: CheckpointStoreOptions,
    { content, isLost, losses }: { content: CheckpointContent; isLost: boolean; losses: LossJournal },
  ) {
    this.#options = options;
    this.#losses = losses;
    this.#removed = { ...content.removed };
    this.tombstones = new Tombstones(content.tombstones ?? [], this.#removed);
    this.skips = new SkipJournal({
      ...options,
      offsetOf: (stream) => this.everNamed(stream)?.offset,
      streamsInUse: () => new Set([...this.all()].flatMap(idRangesOf).map(({ stream }) => stream)),
    });
    this.lostEverything = isLost;
    this.hadUncleanShutdown = !content.isClosed;
    // A run of `--once` ends before its first pruning, but its searches have covered the time before it.
    this.prunedAtMs = content.entries
      .values()
      .reduce((a, b) => Math.max(a, b), content.prunedAtMs ?? options.clock.wallMs());
    this.#unshippedArchives = new Set(content.unshippedArchives);
    this.#applied = new AppliedEntries(content.entries);
    for (const [entry, paths] of Object.entries(content.hiddenPaths ?? {}))
      this.#hiddenPaths.set(entry, new Map(Object.entries(paths)));
    for (const checkpoint of content.files)
      this.#index.add(withCommonLayout(content.isClosed ? checkpoint : { ...checkpoint, isUnsure: true }));
    this.#writer = new CheckpointWriter({
      path: join(options.folder, CURRENT_FILE),
      clock: options.clock,
      logger: options.logger,
      prepare: async () => {
        for (const hook of this.beforeWrite) await hook();
      },
      write: (how) => this.#write(how),
      onFinished: (version) => {
        this.#versions.finished = version;
        this.#pending.written(version);
        this.onWritten?.();
      },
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
    const store = new CheckpointStore(options, { content, isLost, losses });
    await store.skips.load();
    return store;
  }

  /** Other modules may keep their files in this folder too. */
  get folder(): string {
    return this.#options.folder;
  }

  /** All of a sink's state is written through it, so that a simulated power cut reaches all of it. */
  get disk(): Disk {
    return this.#options.disk;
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

  /** The checkpoint with this stream ID, or with this current or former file ID. */
  everNamed(id: string): Checkpoint | undefined {
    return this.#index.everNamed(id);
  }

  /** How far the bytes under a current or former file ID are acknowledged. */
  offsetOf(id: string): number | undefined {
    const checkpoint = this.everNamed(id);
    if (checkpoint?.id === id) return checkpoint.offset;
    return checkpoint?.formerIds?.find((range) => range.id === id)?.to;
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

  /** The checkpoints of the files that were first seen at this path. */
  ofPath(path: string): Iterable<Checkpoint> {
    return this.#index.ofPath(path);
  }

  hasPath(path: string): boolean {
    return Iterator.from(this.ofPath(path)).some(() => true);
  }

  /** The checkpoints of the files that were first or last seen in this directory. */
  ofFolder(folder: string): Iterable<Checkpoint> {
    return this.#index.ofFolder(folder);
  }

  /** The checkpoints with this inode and btime, those on the same device first. */
  find(identity: FileIdentity): readonly Checkpoint[] {
    return this.#index.find(identity);
  }

  /**
   * Adds a checkpoint with a new id. Send nothing under that id until `isDurable()`. A large store defers the write
   * until `writeNewIds()`.
   */
  create(fields: NewCheckpoint): Checkpoint {
    const account = newAccount(fields.seen, fields.offset);
    const checkpoint = withCommonLayout({
      id: newFileId(this.#options.random),
      ...NEW_STREAM,
      ...fields,
      account,
      foundAtMs: fields.foundAtMs ?? this.#options.clock.wallMs(),
    });
    this.#index.add(checkpoint);
    this.touch(checkpoint);
    this.#pending.add(checkpoint, this.#writer.version);
    this.#writer.writeIfSmall();
    return checkpoint;
  }

  /** Writes new checkpoints early, within the limit on such writes. Without a checkpoint, a waiting file that is rotated while the agent is down is missed. */
  writeNewIds(): void {
    if (this.#pending.size > 0) this.#writer.writeEarly();
  }

  /** Starts a write now, unless the store is large or has had many early writes. */
  writeSoon(): void {
    this.#writer.writeIfSmall();
  }

  /** Saves the checkpoints' new timestamps if the last write is this old, unless there are hundreds of checkpoints. */
  refreshAfter(ageMs: number): void {
    this.#writer.refreshAfter(ageMs);
  }

  /** True once the write of the id and first fingerprint has finished, or failed. Otherwise await `persisted()`. */
  isDurable(checkpoint: Checkpoint): boolean {
    return !this.#pending.has(checkpoint);
  }

  /** The changed account must include `losses`. Loss records reach the disk first. */
  update(
    checkpoint: Checkpoint,
    changes: CheckpointChanges,
    losses: readonly Loss[] = [],
  ): readonly LossRecord[] {
    // Like the id, the first fingerprint must be durable before a line is sent: an empty one matches any content.
    if (checkpoint.fingerprint.length === 0 && (changes.fingerprint?.length ?? 0) > 0)
      this.#pending.add(checkpoint, this.#writer.version + 1);
    this.#cache.lines.delete(checkpoint);
    if (this.#index.update(checkpoint, changes) || losses.length > 0) this.touch(checkpoint);
    return losses.map((loss) => this.#appendLoss(checkpoint, loss));
  }

  /** The last losses, newest first. */
  get newestLosses(): readonly LossRecord[] {
    return this.#losses.newest;
  }

  get recentBytesLost(): number {
    return this.#losses.recentBytes(this.#options.clock.wallMs());
  }

  /** For inputs that have no state machine. A loss of known extent must end at the checkpoint's `seen`. */
  recordLoss(checkpoint: Checkpoint, loss: Loss): LossRecord {
    countLoss(checkpoint, loss);
    this.touch(checkpoint);
    return this.#appendLoss(checkpoint, loss);
  }

  get unsavedLosses(): readonly LossRecord[] {
    return this.#losses.unsaved;
  }

  /**
   * Adds the loss records of an earlier run, and returns those that were missing. Their bytes must no longer be pending in a
   * checkpoint. If the journal is unreadable, a loss may be reported twice.
   */
  async restoreLosses(losses: readonly LossRecord[]): Promise<readonly LossRecord[]> {
    if (losses.length === 0) return [];
    const known = Map.groupBy(await this.#losses.accounted(), ({ file }) => file);
    const missing = losses.filter((loss) => !known.get(loss.file)?.some((other) => repeats(other, loss)));
    for (const loss of missing) {
      const checkpoint = this.get(loss.file);
      const account = checkpoint?.account ?? this.#removed;
      account.seen += lostBytes(loss);
      countLoss({ account, seen: loss.from }, loss);
      this.touch(checkpoint);
      this.#losses.append({ ...loss, id: loss.file, offset: loss.from, account }, loss, loss.noticedAtMs);
      this.#options.onLoss?.(loss, checkpoint);
    }
    return missing;
  }

  #appendLoss(checkpoint: Checkpoint, loss: Loss): LossRecord {
    const lossRecord = this.#losses.append(checkpoint, loss, this.#options.clock.wallMs());
    this.#options.onLoss?.(lossRecord, checkpoint);
    return lossRecord;
  }

  /** Removes the checkpoint of a file that is gone, or whose content was replaced. */
  remove(checkpoint: Checkpoint): void {
    if (!this.#index.remove(checkpoint)) return;
    addRemoved(this.#removed, checkpoint.account);
    this.tombstones.add(checkpoint);
    this.#pending.remove(checkpoint);
    this.touch(checkpoint);
  }

  /** Gives every checkpoint that is not exempt a new file ID, and keeps its offset and its stream ID. No task may be running. */
  renewIds(isExempt?: (checkpoint: Checkpoint) => boolean): void {
    this.#index.rekey((checkpoint) => {
      if (isExempt?.(checkpoint)) return;
      // Loss records name the old id, so its account counts as removed.
      const account = newAccount(checkpoint.seen, checkpoint.offset);
      addRemoved(this.#removed, { ...checkpoint.account, seen: checkpoint.account.seen - account.seen });
      Object.assign(checkpoint, {
        id: newFileId(this.#options.random),
        streamId: streamIdOf(checkpoint),
        ...pastOf(checkpoint),
        account,
      });
      delete checkpoint.mirrored;
      delete checkpoint.committed;
    });
    this.touch();
  }

  isUnshippedArchive(key: string): boolean {
    return this.#unshippedArchives.has(key);
  }

  /** An archive that is not shipped has no checkpoint, so this is all that the next run knows of it. */
  addUnshippedArchive(key: string): void {
    this.#unshippedArchives.add(key);
    this.#writer.touch();
  }

  /** By entry `path`, and then by the hidden path. */
  get hiddenPaths(): ReadonlyMap<string, ReadonlyMap<string, HiddenPath>> {
    return this.#hiddenPaths;
  }

  setHiddenPaths(entryPath: string, paths: ReadonlyMap<string, HiddenPath>): void {
    if (paths.size === 0) this.#hiddenPaths.delete(entryPath);
    else this.#hiddenPaths.set(entryPath, paths);
    this.#writer.touch();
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
    if (changed === undefined) this.#cache.lines = new WeakMap();
    else if (typeof changed !== "string") this.#cache.lines.delete(changed);
    this.#writer.touch();
    if (changed !== undefined) this.onChange?.(changed);
  }

  /** Resolves when a new checkpoint, or else all changes so far, are durable or the write has failed. Never rejects. */
  persisted(checkpoint?: Checkpoint): Promise<void> {
    return this.#writer.persisted(checkpoint && this.#pending.versionOf(checkpoint));
  }

  /** Starts a write if a loss record is not saved, and returns it. Undefined if none is, or if writes are failing. */
  writeLosses(): Promise<void> | undefined {
    const isUnsaved = this.unsavedLosses.length > 0 || this.#versions.needed > this.#versions.finished;
    return isUnsaved && this.failure === undefined ? this.persisted() : undefined;
  }

  /** Makes `writeLosses()` wait for the next write, and so for its `onSnapshot` hooks. */
  writeBeforeCommit(): void {
    this.#writer.touch();
    this.#versions.needed = this.#writer.version;
  }

  /** Writes the pending changes. Idempotent. */
  close(): Promise<void> {
    return this.#writer.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #write(how: WriteOptions): Promise<void> {
    const { folder, disk, clock } = this.#options;
    const lastLoss = this.#losses.state.last;
    const content = snapshotOf(
      {
        files: this.#index.all(),
        entries: this.#applied.all(),
        removed: this.#removed,
        tombstones: this.tombstones.all(),
        unshippedArchives: [...this.#unshippedArchives].slice(-UNSHIPPED_ARCHIVES_MAX),
        hiddenPaths: Object.fromEntries(
          this.#hiddenPaths.entries().map(([entry, paths]) => [entry, Object.fromEntries(paths)]),
        ),
        prunedAtMs: this.prunedAtMs,
        losses: lastLoss,
        isClosed: how.isLast,
      },
      this.#cache,
    );
    if (this.onSnapshot.length > 0)
      for (const hook of await Promise.allSettled(this.onSnapshot.map((run) => run())))
        if (hook.status === "rejected") throw hook.reason;
    const parts = await runInSlices({ clock, later: systemLater })(encodeInSteps(content, this.#cache));
    how.onEncoded(parts.reduce((bytes, part) => bytes + part.byteLength, 0));
    // The folder may have been deleted while the agent was running.
    if (how.isRetry) await disk.makeFolder(folder);
    await this.#losses.flush();
    await this.skips.flush();
    await writeNewest(disk, folder, parts);
    this.#losses.saved(lastLoss);
  }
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

  /** The store version that makes the checkpoint durable; 0 if it already is. */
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
