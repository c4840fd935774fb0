import { closeSync, fstatSync, openSync } from "node:fs";
import { type Clock, sleepUnlessAborted } from "../../../../base/async/clock.ts";
import { unlessSystemError } from "../../../../base/errors.ts";
import type { Logger } from "../../../../base/log/logger.ts";
import { currentPath } from "../../../files/open.ts";
import { statOf } from "../../../files/stat.ts";
import { newAccount } from "../../../state/checkpoints/account.ts";
import {
  type Checkpoint,
  type FileIdentity,
  isDetached,
  isDone,
  keyOf,
} from "../../../state/checkpoints/checkpoint.ts";
import type { CheckpointStore } from "../../../state/checkpoints/checkpoint-store.ts";
import { EXCLUDED, type PathOwners } from "../discovery/owners.ts";
import { commitWithoutTask } from "./commit.ts";
import { DeletedFiles } from "./deleted-files.ts";
import { DescriptorLimit } from "./descriptor-limit.ts";
import { DiskBuffer, type DiskBufferOptions } from "./disk-buffer.ts";
import { LateWrites, type LateWritesDeps } from "./late-writes.ts";
import type { Eviction, OpenFile } from "./open-file.ts";
import { Overwrites } from "./overwrites.ts";

/** A deleted file stays open this long after its task has ended, for the next task to take over. */
export const ORPHAN_WAIT_MS = 60_000;

export interface FileRegistryOptions extends Pick<LateWritesDeps, "openInotify" | "loadWriterCheck"> {
  readonly checkpoints: CheckpointStore;
  readonly owners: PathOwners;
  readonly openFilesMax: number;
  /** `deletedFiles.maxHeldBytes`. */
  readonly deletedBytesMax?: number | undefined;
  readonly buffer: Pick<DiskBufferOptions, "folder" | "bytesMax" | "folders">;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** A deleted or decompressed file with unshipped bytes that a task takes over. */
export interface Orphan {
  readonly file: OpenFile;
  readonly checkpoint: Checkpoint;
  readonly logPath: string;
}

/**
 * Every file that the agent has open, and the task that reads it. A file has one reader, whatever its names, and a stream
 * is not resumed while another task waits for its acknowledgments. A deleted file outlives its task here, because the next
 * task could not find it by name.
 */
export class FileRegistry {
  readonly descriptors: DescriptorLimit;
  readonly deleted: DeletedFiles;
  readonly buffer: DiskBuffer;
  readonly lateWrites: LateWrites;
  readonly overwrites: Overwrites;
  /** When the agent started, in milliseconds since the Unix epoch. */
  readonly startedAtMs: number;
  readonly #options: FileRegistryOptions;
  /** By device and inode. The task of an orphan is the registry itself. */
  readonly #files = new Map<string, { readonly file: OpenFile; readonly task: object }>();
  /** The task of each stream that is in flight without a named file: decompressed, or closed and not acknowledged. */
  readonly #inFlight = new Map<string, object>();
  /** The open files with an `eviction`. */
  readonly evicted = new Set<OpenFile>();
  /** Oldest first. The controller cancels the timeout. */
  readonly #orphans = new Map<OpenFile, AbortController>();

  constructor(options: FileRegistryOptions) {
    this.#options = options;
    this.startedAtMs = options.clock.wallMs();
    this.descriptors = new DescriptorLimit(options.openFilesMax, () => options.owners.entryCount > 1);
    this.deleted = new DeletedFiles({ bytesMax: options.deletedBytesMax, logger: options.logger });
    this.buffer = new DiskBuffer({ ...options, ...options.buffer });
    this.lateWrites = new LateWrites(options);
    this.overwrites = new Overwrites(options);
  }

  add(file: OpenFile, task: object): void {
    if (file.isDecompressed) this.addInFlight(file.checkpoint, task);
    else {
      this.#files.set(keyOf(file.checkpoint), { file, task });
      this.lateWrites.opened(file.checkpoint);
    }
    this.descriptors.add(file);
  }

  /** Unregisters a file, but does not close it. */
  remove(file: OpenFile): void {
    const key = keyOf(file.checkpoint);
    if (this.#files.get(key)?.file === file) this.#files.delete(key);
    this.descriptors.delete(file);
    this.deleted.forget(file);
    this.evicted.delete(file);
    this.overwrites.unwatch(file);
  }

  /** The open files that are not copies, including the orphans. */
  get files(): IteratorObject<OpenFile> {
    return this.#files.values().map(({ file }) => file);
  }

  /** Has the file's task close it. Call this until the file is closed, because an orphan has no task. */
  evict(file: OpenFile, eviction: Eviction): void {
    file.eviction = eviction;
    this.evicted.add(file);
    this.buffer.note(file);
    file.pollAt(0);
    if (eviction.kind !== "unmount" || !this.#orphans.has(file) || this.buffer.requestCopy(file)) return;
    const checkpoint = this.#resolve(file)?.checkpoint;
    if (checkpoint === undefined) return;
    const savedTo = Math.max(checkpoint.offset, this.buffer.copies.endOf(checkpoint));
    commitWithoutTask(this.#options, checkpoint, { ...eviction, kind: "unmounted", savedTo });
    this.#closeOrphan(file, checkpoint);
  }

  /** Call this after each poll of a file. */
  polled(file: OpenFile): void {
    this.deleted.note(file);
    this.buffer.note(file);
  }

  /** Closes a file that was removed. */
  release(file: OpenFile, checkpoint: Checkpoint = file.checkpoint): void {
    this.buffer.forget(file);
    if (file.isDeleted) this.lateWrites.watch(file, checkpoint);
    const rotatedPath =
      file.stream.isActive || file.isNameless ? undefined : unlessSystemError(() => file.path);
    if (rotatedPath !== undefined) this.lateWrites.rotated.closed(file, checkpoint, rotatedPath);
    file.release();
  }

  addInFlight({ id }: Checkpoint, task: object): void {
    this.#inFlight.set(id, task);
  }

  removeInFlight({ id }: Checkpoint, task: object): void {
    if (this.#inFlight.get(id) === task) this.#inFlight.delete(id);
  }

  /**
   * The checkpoints that may be of this file. Device numbers can change, so a checkpoint with another one counts. But files on
   * two devices, such as the tmpfs volumes of two pods, can share their inode number and creation time. So it doesn't count if
   * its own file is still on that device, or if this file is known under another log's path.
   */
  checkpointsOf(identity: FileIdentity): readonly Checkpoint[] {
    const isElsewhere = (checkpoint: Checkpoint) => {
      const open = this.fileOf(checkpoint);
      const path = open === undefined ? checkpoint.path : currentPath(open.fd);
      const stats = path === undefined ? checkpoint : statOf(path);
      return stats !== undefined && keyOf(stats) === keyOf(checkpoint);
    };
    const found = this.#options.checkpoints.find(identity);
    const own = found.findLast(({ dev }) => dev === identity.dev);
    return found.filter(
      (one) => one.dev === identity.dev || ((own ?? one).path === one.path && !isElsewhere(one)),
    );
  }

  /** The open file with this device and inode number, of any task. */
  fileOf(identity: FileIdentity): OpenFile | undefined {
    return this.#files.get(keyOf(identity))?.file;
  }

  /** Whether a stream's file is deleted and has no archive, and the agent has it open or in the disk buffer. */
  isOnlyHeld(checkpoint: Checkpoint): boolean {
    if (checkpoint.isCompressed === true || checkpoint.archiveKey !== undefined) return false;
    const open = this.fileOf(checkpoint);
    if (open === undefined) return this.buffer.copies.endOf(checkpoint) > 0;
    return unlessSystemError(() => fstatSync(open.fd).nlink) === 0;
  }

  /** Whether the stream may still be shipped, or get a loss record for a late write, although its file may be gone. */
  isInUse(checkpoint: Checkpoint): boolean {
    // Its task decides whether the rest is lost. It may be in an archive that is unreadable for days.
    const awaitsTask =
      !isDone(checkpoint) &&
      checkpoint.presence !== "missing" &&
      this.#options.owners.known(checkpoint.entry) !== undefined;
    return awaitsTask || this.#inFlight.has(checkpoint.id) || this.lateWrites.rotated.isWatching(checkpoint);
  }

  isOpenElsewhere(identity: FileIdentity, task: object): boolean {
    const open = this.#files.get(keyOf(identity));
    return (
      open !== undefined && open.task !== task && open.file.checkpoint.birthtimeNs === identity.birthtimeNs
    );
  }

  /** Whether another task reads this stream, or waits for its acknowledgments. */
  isBusyElsewhere(checkpoint: Checkpoint, task: object): boolean {
    if ((this.#inFlight.get(checkpoint.id) ?? task) !== task) return true;
    return !isDetached(checkpoint) && this.isOpenElsewhere(checkpoint, task);
  }

  /** Keeps a file open after its task has removed it. A decompressed file is kept too, because its archive may be deleted. */
  keepOrphan(file: OpenFile): void {
    const timeout = new AbortController();
    this.#orphans.set(file, timeout);
    this.add(file, this);
    this.buffer.note(file);
    void this.#expire(file, timeout.signal);
  }

  /** No event reports an orphan, so watched tasks keep scanning while there is one. */
  get hasOrphans(): boolean {
    return this.#orphans.size > 0;
  }

  /** The orphans that belong to an entry, oldest first. The caller must add them again. */
  takeOrphans(entryPath: string): readonly Orphan[] {
    return [...this.#orphans.keys()].flatMap((file) => {
      const orphan = this.#resolve(file);
      if (orphan === undefined || this.#ownerOf(orphan) !== entryPath) return [];
      this.#removeOrphan(file);
      this.buffer.forget(file);
      return orphan;
    });
  }

  /**
   * Reads the stream of each of these checkpoints that only the agent holds, as an orphan or in the disk buffer. Throws if a
   * copy can't be opened, because the caller would forget its stream.
   */
  forEachHeld(checkpoints: readonly Checkpoint[], read: (checkpoint: Checkpoint, fd: number) => void): void {
    const orphans = new Map(this.#orphans.keys().map(({ checkpoint, fd }) => [checkpoint, fd]));
    for (const checkpoint of checkpoints) {
      const orphan = orphans.get(checkpoint);
      const copy = orphan === undefined ? this.buffer.copies.copyOf(checkpoint) : undefined;
      const fd = orphan ?? (copy && openSync(copy.path, "r"));
      if (fd === undefined) continue;
      read(checkpoint, fd);
      if (fd !== orphan) closeSync(fd);
    }
  }

  /** Saves the orphans in the disk buffer, and closes them. Call this when the last task has stopped. */
  async shutDown(): Promise<void> {
    await this.buffer.flush();
    this.close();
    await this.lateWrites.settled();
    await this.lateWrites.rotated.close();
    await this.overwrites.close();
  }

  /** Closes the orphans. The next run reports the losses of those that an entry owns, because it may find a copy. */
  close(): void {
    for (const file of [...this.#orphans.keys()]) {
      const orphan = this.#resolve(file);
      if (orphan === undefined) continue;
      if (this.#ownerOf(orphan) === undefined) this.#giveUp(orphan);
      else this.#closeOrphan(file, orphan.checkpoint);
    }
  }

  async #expire(file: OpenFile, signal: AbortSignal): Promise<void> {
    await sleepUnlessAborted(this.#options.clock, ORPHAN_WAIT_MS, { signal });
    const orphan = signal.aborted ? undefined : this.#resolve(file);
    if (orphan !== undefined) this.#giveUp(orphan);
  }

  /** An archive or a copy in the disk buffer waits for an entry, as a rotated file does. */
  #giveUp({ file, checkpoint }: Orphan): void {
    // A merge may have given the copy to another checkpoint than the file's.
    const isSafe = this.buffer.isSafe(file) || this.buffer.copies.endOf(checkpoint) >= file.size;
    if (file.isDeleted && !isSafe) commitWithoutTask(this.#options, checkpoint, { kind: "unowned" });
    this.#closeOrphan(file, checkpoint);
  }

  /**
   * Finds an orphan's current checkpoint. With exactly-once delivery, the positions of another agent process may have
   * replaced it. If they left none, the file is closed, because shipping it could duplicate lines.
   */
  #resolve(file: OpenFile): Orphan | undefined {
    const { checkpoints, owners } = this.#options;
    const own = checkpoints.get(file.checkpoint.id);
    // A decompressed file is only a copy. If it has lost its checkpoint, the next scan finds the archive or the file in the buffer.
    if (file.isDecompressed && own !== file.checkpoint) {
      this.#closeOrphan(file);
      return undefined;
    }
    // A process that saw the file gone may have shipped a later stream from a copy.
    const others = file.isDecompressed
      ? []
      : checkpoints.find(file.checkpoint).filter(({ presence }) => presence === "present");
    const [newest] = [own ?? [], others].flat().sort((a, b) => (b.foundAtMs ?? 0) - (a.foundAtMs ?? 0));
    if (newest === undefined) {
      this.#closeForgotten(file);
      return undefined;
    }
    const checkpoint = own !== undefined && own.mirrored === undefined ? own : newest;
    const logPath = owners.ownerOf(checkpoint.path) === undefined ? file.stream.logPath : checkpoint.path;
    return { file, checkpoint, logPath };
  }

  /** How far the other process got is unknown. The old account is already among the removed ones. */
  #closeForgotten(file: OpenFile): void {
    const { checkpoints, logger } = this.#options;
    const { doubted: _, ...old } = file.checkpoint;
    const rest = { ...old, seen: old.offset, account: newAccount(old.offset, old.offset) };
    logger.warn(
      { path: rest.path, file: rest.id },
      "closing a deleted file because another agent process has taken over; bytes may be lost",
    );
    checkpoints.adopt(rest);
    commitWithoutTask(this.#options, rest, { kind: "unowned" });
    commitWithoutTask(this.#options, rest, { kind: "forgotten" });
    this.#closeOrphan(file);
  }

  /** A file that was first seen after its rotation has no path that an entry matches. It stays with its entry. */
  #ownerOf({ logPath, checkpoint }: Orphan): string | undefined {
    const { owners } = this.#options;
    const owner = owners.ownerOf(logPath) ?? owners.known(checkpoint.entry);
    return owner === EXCLUDED ? undefined : owner;
  }

  #closeOrphan(file: OpenFile, checkpoint?: Checkpoint): void {
    this.#removeOrphan(file);
    this.release(file, checkpoint);
  }

  #removeOrphan(file: OpenFile): void {
    this.#orphans.get(file)?.abort();
    this.#orphans.delete(file);
    this.removeInFlight(file.checkpoint, this);
    this.remove(file);
  }
}
