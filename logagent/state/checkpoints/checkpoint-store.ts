import { join } from "node:path";
import { systemLater } from "../../../base/async/clock.ts";
import { runInSlices } from "../../../base/async/steps.ts";
import { ignoreDiskFull } from "../../../base/errors.ts";
import { addRemoved, newAccount, type RemovedSums } from "./account.ts";
import { AppliedEntries } from "./applied-entries.ts";
import { type CheckpointContent, encodeInSteps, snapshotOf } from "./checkpoint-codec.ts";
import { CheckpointWriter } from "./checkpoint-writer.ts";
import { mintFileId } from "./file-id.ts";
import { FreshRecords } from "./fresh-records.ts";
import { Graves } from "./graves.ts";
import { LongGone } from "./long-gone.ts";
import { type Loss, type LossRecord, lostBytes } from "./loss.ts";
import { LossJournal } from "./loss-journal.ts";
import { CURRENT_FILE, readNewest } from "./read-newest.ts";
import type { BytesHash, CheckpointRecord, FileIdentity } from "./record.ts";
import { changeFolder, cutBack, doubt, passOver, reach, renewId, see, unsee } from "./record-changes.ts";
import { RecordIndex } from "./record-index.ts";
import type { LifeEvent } from "./record-life.ts";
import { applyEvent } from "./record-life.ts";
import type { CheckpointStoreOptions } from "./store-options.ts";
import { writeNewest } from "./write-newest.ts";

export type { CheckpointStoreOptions };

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
  readonly wereLeftOpen: boolean;
  /** Called with each added, changed or removed checkpoint, and with the path of each applied entry. */
  onChange: ((changed: CheckpointRecord | string) => void) | undefined;
  readonly graves: Graves;
  readonly #options: CheckpointStoreOptions;
  readonly #records = new RecordIndex();
  readonly #applied: AppliedEntries;
  readonly #removed: RemovedSums;
  readonly #losses: LossJournal;
  readonly #fresh = new FreshRecords();
  readonly #writer: CheckpointWriter;

  private constructor(
    options: CheckpointStoreOptions,
    { content, isLost, losses }: { content: CheckpointContent; isLost: boolean; losses: LossJournal },
  ) {
    this.#options = options;
    this.#losses = losses;
    this.#removed = { ...content.removed };
    this.graves = new Graves(content.graves ?? [], this.#removed);
    this.lostEverything = isLost;
    this.wereLeftOpen = !content.isClosed;
    this.#applied = new AppliedEntries(content.entries);
    const longGone = new LongGone(options);
    for (const record of content.records) {
      if (!content.isClosed) record.isUnsure = true;
      this.#records.add(record);
    }
    this.#writer = new CheckpointWriter({
      path: join(options.folder, CURRENT_FILE),
      clock: options.clock,
      logger: options.logger,
      prepare: () => longGone.removeFrom(this),
      write: (how) => this.#write(how),
      ended: (version) => this.#fresh.written(version),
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

  records(): Iterable<CheckpointRecord> {
    return this.#records.all();
  }

  get(id: string): CheckpointRecord | undefined {
    return this.#records.get(id);
  }

  /** Adds a checkpoint whose id is already durable elsewhere. */
  adopt(record: CheckpointRecord): void {
    this.#records.add(record);
    this.touch(record);
  }

  /** The checkpoints of the files that this entry was the last to ship. */
  recordsOf(entryPath: string): Iterable<CheckpointRecord> {
    return this.#records.ofEntry(entryPath);
  }

  /** Hands the file over to an entry. */
  assign(record: CheckpointRecord, { entry, topic }: Pick<CheckpointRecord, "entry" | "topic">): void {
    this.#records.assign(record, entry);
    record.topic = topic;
    this.touch(record);
  }

  /** The checkpoints with this inode and btime, those on the same device first. */
  find(identity: FileIdentity): readonly CheckpointRecord[] {
    return this.#records.find(identity);
  }

  /**
   * Adds a checkpoint with a new id. Send nothing under that id until `isDurable()`. A large store defers the write
   * until `writeNewIds()`.
   */
  mint(fields: Omit<CheckpointRecord, "id" | "account">): CheckpointRecord {
    const account = newAccount(fields.seen, fields.offset);
    const record = {
      id: mintFileId(this.#options.random),
      ...fields,
      account,
      foundAtMs: fields.foundAtMs ?? this.#options.clock.wallMs(),
    };
    this.#records.add(record);
    this.touch(record);
    this.#fresh.add(record, this.#writer.version);
    this.#writer.hurry();
    return record;
  }

  /** Starts writing new checkpoints. Without one, a waiting file that is rotated while the agent is down is missed. */
  writeNewIds(): void {
    if (this.#fresh.size > 0) void this.persisted();
  }

  /** True once the write of the id and first fingerprint has finished, or failed. Otherwise await `persisted()`. */
  isDurable(record: CheckpointRecord): boolean {
    return !this.#fresh.has(record);
  }

  /** Like the id, the first fingerprint must be durable before a line is sent: an empty one matches any content. */
  setFingerprint(record: CheckpointRecord, fingerprint: BytesHash): void {
    if (record.fingerprint.length === 0) this.#fresh.add(record, this.#writer.version + 1);
    record.fingerprint = fingerprint;
    this.touch(record);
  }

  note(record: CheckpointRecord, event: LifeEvent): void {
    if (applyEvent(record, event)) this.touch(record);
  }

  saw(record: CheckpointRecord, size: number): void {
    if (see(record, size)) this.touch(record);
  }

  /** Lowers the seen size, because the bytes after `size` are preallocated and not written yet. */
  unwritten(record: CheckpointRecord, size: number): void {
    if (unsee(record, size)) this.touch(record);
  }

  /** Moves the offset past all seen bytes without shipping them. `tail` is the hash of the last ones. */
  passOver(record: CheckpointRecord, tail: BytesHash): void {
    passOver(record, tail);
    this.touch(record);
  }

  /** Stores a size that was observed while the content could not be verified. */
  doubted(record: CheckpointRecord, size: number): void {
    if (doubt(record, size)) this.touch(record);
  }

  /** Counts the unverified size as seen. Call this when the file is gone. */
  believe(record: CheckpointRecord): void {
    this.saw(record, record.doubted ?? 0);
    delete record.doubted;
  }

  /** Stores the folder in which the file was found, under any name. */
  foundIn(record: CheckpointRecord, folder: string): void {
    if (changeFolder(record, folder)) this.touch(record);
  }

  /** The file was sent or seen up to `to`. `tail` is the hash of the bytes before that offset. */
  reached(record: CheckpointRecord, to: number, tail: BytesHash): void {
    if (reach(record, to, tail)) this.touch(record);
  }

  /** The file was truncated to `size`. The bytes up to `read` are unchanged. */
  cutBack(record: CheckpointRecord, size: number, read: Pick<CheckpointRecord, "offset" | "tail">): void {
    if (cutBack(record, size, read)) this.touch(record);
  }

  /** The last few losses, newest first. */
  get newestLosses(): readonly LossRecord[] {
    return this.#losses.newest;
  }

  /** The loss record reaches the disk before any checkpoint that counts it. */
  lost(record: CheckpointRecord, loss: Loss): LossRecord {
    this.touch(record);
    return this.#losses.note(record, loss, this.#options.clock.wallMs());
  }

  /** Like {@link recordLoss}, for a file that no task owns. No task counts such a loss, so the store does. */
  lostWithoutTask(record: CheckpointRecord, loss: Loss): LossRecord {
    this.lossesWithoutTask.bytesLost += lostBytes(loss);
    if (loss.to === "unknown") this.lossesWithoutTask.lossesUnknown += 1;
    return this.lost(record, loss);
  }

  /** Hides a checkpoint from `find` while its replaced content waits for acknowledgements. */
  setReplaced(record: CheckpointRecord, isReplaced: boolean): void {
    this.#records.setReplaced(record, isReplaced);
  }

  /** The content has moved to the file with this identity. */
  reidentify(record: CheckpointRecord, file: FileIdentity): void {
    this.#records.reidentify(record, file);
    applyEvent(record, { kind: "found" });
    this.touch(record);
  }

  /** Removes the checkpoint of a file that is gone, or whose content was replaced. */
  remove(record: CheckpointRecord): void {
    if (!this.#records.remove(record)) return;
    addRemoved(this.#removed, record.account);
    this.graves.add(record);
    this.#fresh.remove(record);
    this.touch(record);
  }

  /** Gives every checkpoint a new id, and keeps the offsets. No task may be running. */
  renewIds(): void {
    this.#records.rekey((record) => renewId(record, mintFileId(this.#options.random), this.#removed));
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
  touch(changed?: CheckpointRecord | string): void {
    this.#writer.touch();
    if (changed !== undefined) this.onChange?.(changed);
  }

  /** Resolves when a new checkpoint, or else all changes so far, are durable or the write has failed. Never rejects. */
  persisted(record?: CheckpointRecord): Promise<void> {
    return this.#writer.persisted(record && this.#fresh.versionOf(record));
  }

  /** Writes the pending changes. Idempotent. */
  close(): Promise<void> {
    return this.#writer.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #write(how: { readonly isLast: boolean; readonly isRepeated: boolean }): Promise<number> {
    const { folder, disk, clock } = this.#options;
    const content = snapshotOf({
      records: this.#records.all(),
      entries: this.#applied.all(),
      removed: this.#removed,
      graves: this.graves.all(),
      losses: this.#losses.state.last,
      isClosed: how.isLast,
    });
    const parts = await runInSlices({ clock, later: systemLater })(encodeInSteps(content));
    // The folder may have been deleted while the agent was running.
    if (how.isRepeated) await disk.makeFolder(folder);
    await this.#losses.flush();
    return await writeNewest(disk, folder, parts);
  }
}
