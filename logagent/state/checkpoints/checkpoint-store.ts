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
 * Keeps the shipping progress of each file, in memory and on disk. The task that holds a file changes its record in place, and calls
 * `touch()`. Writes are batched. A failed write stops nothing: it is logged, shown by `failure`, and retried.
 */
export class CheckpointStore implements AsyncDisposable {
  /** Since the start. */
  readonly lossesWithoutTask = { bytesLost: 0, lossesUnknown: 0 };
  /** Checkpoints existed, but none was usable. Every file then counts as never read, also with `from: end`. */
  readonly lostEverything: boolean;
  /** The run before this one did not close the checkpoints that were found. */
  readonly wereLeftOpen: boolean;
  /** Hears of each record that is added, changed or removed, and of the path of each entry that is applied. */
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
   * Reads the newest checkpoints that are whole. Throws CodedError "ECHECKPOINT_VERSION" or "ELOSSES_VERSION" when they are
   * of a newer version, and "EUNREADABLE" when they cannot be read at all.
   */
  static async open(options: CheckpointStoreOptions): Promise<CheckpointStore> {
    await options.disk.makeFolder(options.folder).catch(ignoreDiskFull);
    const { content, isLost } = await readNewest(options);
    const losses = await LossJournal.open(options, content);
    return new CheckpointStore(options, { content, isLost, losses });
  }

  /** The folder of the checkpoints. Other modules may keep files in it. */
  get folder(): string {
    return this.#options.folder;
  }

  /** The error of the last write, as a sentence. */
  get failure(): string | undefined {
    return this.#writer.failure;
  }

  records(): Iterable<CheckpointRecord> {
    return this.#records.all();
  }

  get(id: string): CheckpointRecord | undefined {
    return this.#records.get(id);
  }

  /** Adds a record whose id is durable elsewhere. */
  adopt(record: CheckpointRecord): void {
    this.#records.add(record);
    this.touch(record);
  }

  /** Returns the records of the files that this entry shipped last. */
  recordsOf(entryPath: string): Iterable<CheckpointRecord> {
    return this.#records.ofEntry(entryPath);
  }

  /** An entry ships the file from now on. */
  assign(record: CheckpointRecord, { entry, topic }: Pick<CheckpointRecord, "entry" | "topic">): void {
    this.#records.assign(record, entry);
    record.topic = topic;
    this.touch(record);
  }

  /** Returns the records with this inode and birth time. Those of the same device come first. */
  find(identity: FileIdentity): readonly CheckpointRecord[] {
    return this.#records.find(identity);
  }

  /** Adds a record under a new id. Nothing may be sent under it until `isDurable()`. Large checkpoints wait for `writeNewIds()`. */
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

  /** Starts to write new records. If a waiting file is rotated while no agent runs, only its record leads to it. */
  writeNewIds(): void {
    if (this.#fresh.size > 0) void this.persisted();
  }

  /** Are the id of a record and its first fingerprint on disk, or has their write failed? If not, wait for `persisted()`. */
  isDurable(record: CheckpointRecord): boolean {
    return !this.#fresh.has(record);
  }

  /** The first fingerprint is on disk before a line is sent, like the id: a record without one matches any content. */
  setFingerprint(record: CheckpointRecord, fingerprint: BytesHash): void {
    if (record.fingerprint.length === 0) this.#fresh.add(record, this.#writer.version + 1);
    record.fingerprint = fingerprint;
    this.touch(record);
  }

  /** Applies an event to a record. */
  note(record: CheckpointRecord, event: LifeEvent): void {
    if (applyEvent(record, event)) this.touch(record);
  }

  /** Raises the seen size to `size`. */
  saw(record: CheckpointRecord, size: number): void {
    if (see(record, size)) this.touch(record);
  }

  /** Lowers the seen size to `size`. The bytes after it are preallocated, and not written yet. */
  unwritten(record: CheckpointRecord, size: number): void {
    if (unsee(record, size)) this.touch(record);
  }

  /** Skips all seen bytes. `tail` is the hash of the last ones. */
  passOver(record: CheckpointRecord, tail: BytesHash): void {
    passOver(record, tail);
    this.touch(record);
  }

  /** Records a size that was seen while the content could not be compared. */
  doubted(record: CheckpointRecord, size: number): void {
    if (doubt(record, size)) this.touch(record);
  }

  /** Counts the doubted size as seen. Call this when the file is gone. */
  believe(record: CheckpointRecord): void {
    this.saw(record, record.doubted ?? 0);
    delete record.doubted;
  }

  /** Records the folder in which a file was found, under any name. */
  foundIn(record: CheckpointRecord, folder: string): void {
    if (changeFolder(record, folder)) this.touch(record);
  }

  /** Records that a file was sent or seen up to `to`. `tail` is the hash of the bytes before that offset. */
  reached(record: CheckpointRecord, to: number, tail: BytesHash): void {
    if (reach(record, to, tail)) this.touch(record);
  }

  /** Records that a file has shrunk to `size`. The bytes up to `read` are unchanged. */
  cutBack(record: CheckpointRecord, size: number, read: Pick<CheckpointRecord, "offset" | "tail">): void {
    if (cutBack(record, size, read)) this.touch(record);
  }

  /** The last few losses, newest first. */
  get newestLosses(): readonly LossRecord[] {
    return this.#losses.newest;
  }

  /** Records a loss. The loss record reaches the disk before any checkpoint that counts it. */
  lost(record: CheckpointRecord, loss: Loss): LossRecord {
    this.touch(record);
    return this.#losses.note(record, loss, this.#options.clock.wallMs());
  }

  /** As {@link lost}, for a file that belongs to no task. No task's counters have this loss, so it is counted here. */
  lostWithoutTask(record: CheckpointRecord, loss: Loss): LossRecord {
    this.lossesWithoutTask.bytesLost += lostBytes(loss);
    if (loss.to === "unknown") this.lossesWithoutTask.lossesUnknown += 1;
    return this.lost(record, loss);
  }

  /** Hides a record from `find` while its replaced content waits for acknowledgements. */
  setReplaced(record: CheckpointRecord, isReplaced: boolean): void {
    this.#records.setReplaced(record, isReplaced);
  }

  /** The content is in a file with this identity from now on. */
  reidentify(record: CheckpointRecord, file: FileIdentity): void {
    this.#records.reidentify(record, file);
    applyEvent(record, { kind: "found" });
    this.touch(record);
  }

  /** Forgets a file that is gone, or whose content was replaced. */
  remove(record: CheckpointRecord): void {
    if (!this.#records.remove(record)) return;
    addRemoved(this.#removed, record.account);
    this.graves.add(record);
    this.#fresh.remove(record);
    this.touch(record);
  }

  /** Gives every record a new id. Offsets stay. No task may run meanwhile. */
  renewIds(): void {
    this.#records.rekey((record) => renewId(record, mintFileId(this.#options.random), this.#removed));
    this.touch();
  }

  /** Has an entry with this path been applied before? */
  wasApplied(entryPath: string): boolean {
    return this.lostEverything || this.#applied.has(entryPath);
  }

  /** The last time that an agent applied the entry, in milliseconds since the Unix epoch. */
  appliedAtMs(entryPath: string): number | undefined {
    return this.#applied.atMs(entryPath);
  }

  /** Returns a snapshot of all applied entries, each with its last time. */
  appliedEntries(): ReadonlyMap<string, number> {
    return this.#applied.all();
  }

  markApplied(entryPath: string, atMs: number = this.#options.clock.wallMs()): void {
    this.#applied.mark(entryPath, atMs);
    this.touch(entryPath);
  }

  /** Schedules a write after a change. It follows within a second, or later if there are thousands of records. */
  touch(changed?: CheckpointRecord | string): void {
    this.#writer.touch();
    if (changed !== undefined) this.onChange?.(changed);
  }

  /** Resolves when a record, or everything changed so far, is durable or could not be written (see `failure`). Never rejects. */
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
    // Somebody may have removed the folder while the agent runs.
    if (how.isRepeated) await disk.makeFolder(folder);
    await this.#losses.flush();
    return await writeNewest(disk, folder, parts);
  }
}
