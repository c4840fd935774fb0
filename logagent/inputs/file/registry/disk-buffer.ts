import { statfs } from "node:fs/promises";
import { dirname } from "node:path";
import { type Clock, sleepUnlessAborted } from "../../../../base/async/clock.ts";
import { TimeSlice } from "../../../../base/async/slice.ts";
import { errorCode, errorMessage } from "../../../../base/errors.ts";
import type { Logger } from "../../../../base/log/logger.ts";
import type { Folders } from "../../../files/directory-cache.ts";
import { type StreamLocation, streamLocator } from "../../../files/locate.ts";
import { statOf } from "../../../files/stat.ts";
import { msOf } from "../../../files/times.ts";
import { type Checkpoint, isDone, stableKeyOf } from "../../../state/checkpoints/checkpoint.ts";
import type { CheckpointStore } from "../../../state/checkpoints/checkpoint-store.ts";
import type { PathOwners } from "../discovery/owners.ts";
import { BufferFolder, fitsIn } from "./buffer-folder.ts";
import type { OpenFile } from "./open-file.ts";
import { CHECKPOINT_RETENTION_MS, PRUNE_INTERVAL_MS } from "./pruner.ts";
import { UnshippedEnds } from "./unshipped-ends.ts";

/** Bytes are copied once they have waited this long for the sink. A healthy sink acknowledges them sooner. */
const BUFFER_AFTER_MS = 3_000;
/** The time between two passes over the waiting files. */
const PASS_INTERVAL_MS = 1_000;
/** Saving an end delays the next stream, so a log that is overwritten more often than this would lose whole lines. */
const STREAM_LIFE_MIN_MS = 3_000;

export interface DiskBufferOptions {
  readonly folder: string;
  /** `deletedFiles.maxBufferBytes`. */
  readonly bytesMax: number;
  readonly checkpoints: CheckpointStore;
  readonly folders: Folders;
  readonly owners: Pick<PathOwners, "known">;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Unshipped bytes that exist only in an open file, and why they are not in the buffer. */
export interface Risk {
  readonly bytes: number;
  readonly reason: string;
}

interface Wait {
  /** Monotonic milliseconds. */
  readonly sinceMs: number;
  /** The file's size at that time. */
  readonly size: number;
  /** The file is about to be closed, so it is copied at once, even if it has an archive. */
  isUrgent?: true;
  /** The size up to which the last pass found the file's bytes under a name, as in an archive. */
  namedTo?: number;
  /** Why the last pass could not copy all of it. */
  failure?: string | undefined;
}

/**
 * Keeps the unshipped bytes of open files that have no name, so that they survive a stop, a crash and a reboot. It decides
 * which files are copied and when, and when a copy is removed.
 */
export class DiskBuffer {
  readonly copies: BufferFolder;
  readonly ends = new UnshippedEnds();
  #bytesMax: number;
  readonly #options: Omit<DiskBufferOptions, "bytesMax">;
  readonly #waiting = new Map<OpenFile, Wait>();
  readonly #startedAtMs: number;
  readonly #stopping = new AbortController();
  /** The copies that had no checkpoint at the start. For any other, the checkpoint has accounted for the bytes. */
  #unknown: Set<string> | undefined;
  #wake: (() => void) | undefined;
  #running: Promise<void> | undefined;
  #copying: OpenFile | undefined;

  constructor(options: DiskBufferOptions) {
    this.#options = options;
    this.#bytesMax = options.bytesMax;
    this.copies = new BufferFolder(options.folder);
    this.#startedAtMs = options.clock.monotonicMs();
  }

  get isOn(): boolean {
    return this.#bytesMax > 0;
  }

  /** Starts the passes, which pause while there is nothing to do. Idempotent. */
  start(): void {
    this.#unknown ??= this.#listUnknown();
    this.#running ??= this.#run();
  }

  /** Takes effect at the next pass. A lower limit removes no copy. */
  setLimit(bytesMax: number): void {
    // A file that didn't fit must get another try before it is closed.
    if (bytesMax > this.#bytesMax) for (const wait of this.#waiting.values()) wait.failure = undefined;
    this.#bytesMax = bytesMax;
  }

  /** Call this after each poll of a file, whether it has a name or not. */
  note(file: OpenFile): void {
    const { offset } = file.checkpoint;
    if (!file.isNameless || file.size <= offset) this.#waiting.delete(file);
    else if (offset >= (this.#waiting.get(file)?.size ?? 0)) {
      this.#waiting.set(file, { sinceMs: this.#options.clock.monotonicMs(), size: file.size });
      this.#wake?.();
    }
  }

  /** Call this when the file is closed. */
  forget(file: OpenFile): void {
    this.#waiting.delete(file);
  }

  /** Asks for a copy of a file that has to be closed. Returns true while that copy is still to come. */
  requestCopy(file: OpenFile): boolean {
    const wait = this.#waiting.get(file);
    if (wait === undefined || !this.isOn) return false;
    wait.isUrgent = true;
    return this.#copying === file || (wait.failure === undefined && !this.#isCopied(file));
  }

  /** The files that have no name and are wholly in the buffer, each with the monotonic time since which it has waited. */
  *copied(): Iterable<readonly [file: OpenFile, sinceMs: number]> {
    for (const [file, { sinceMs }] of this.#waiting)
      if (!file.isBuffered && this.#isCopied(file)) yield [file, sinceMs];
  }

  /** Whether all bytes of a file outlast its descriptor, in the buffer or in an archive. */
  isSafe(file: OpenFile): boolean {
    return this.#isCopied(file) || (this.#waiting.get(file)?.namedTo ?? 0) >= file.size;
  }

  /** What a stop would lose of a file. Undefined if nothing. */
  riskOf(file: OpenFile): Risk | undefined {
    const reason = this.#waiting.get(file)?.failure;
    if (reason === undefined) return undefined;
    const bytes = file.size - Math.max(file.checkpoint.offset, this.copies.endOf(file.checkpoint));
    return bytes > 0 ? { bytes, reason } : undefined;
  }

  /** Whether the limit leaves room for a stream's end. This visits every copy. */
  hasRoomForEnd(checkpoint: Checkpoint): boolean {
    const end = this.ends.of(checkpoint);
    return end !== undefined && fitsIn(this.#bytesMax - this.copies.diskBytes, end.rest);
  }

  /** Whether {@link saveEnds} would try to make a copy of a truncated stream. */
  maySaveEnd(checkpoint: Checkpoint): boolean {
    if (!this.isOn || this.copies.endOf(checkpoint) > 0) return false;
    const { foundAtMs = 0 } = checkpoint;
    const livedMs = Math.abs(this.#options.clock.wallMs() - foundAtMs);
    return livedMs >= STREAM_LIFE_MIN_MS && this.ends.of(checkpoint) !== undefined;
  }

  /** Makes copies of truncated streams from their ends in memory. If that fails, a stream has no copy, and its end is lost. */
  async saveEnds(truncated: readonly Checkpoint[]): Promise<void> {
    const { checkpoints } = this.#options;
    const ends = truncated.map((one) => ({
      checkpoint: one,
      offset: one.offset,
      end: this.ends.of(one),
    }));
    for (const { id } of truncated) this.ends.delete(id);
    await failureOf(async () => {
      let { room } = await this.#room();
      await checkpoints.persisted();
      for (const { checkpoint, offset, end } of ends) {
        if (end !== undefined)
          await failureOf(() =>
            this.copies.create(checkpoint, end, { disk: checkpoints.disk, offset, room }),
          );
        room -= this.copies.diskBytesOf(checkpoint);
      }
      await this.#syncNames();
    });
    this.#wake?.();
  }

  /** Removes the copies that are shipped, and copies the bytes that have waited for `waitMs`. Calls must not overlap. */
  async pass(waitMs = BUFFER_AFTER_MS): Promise<void> {
    if (this.#isIdle) return;
    await this.#removeFinished();
    const { clock, folders } = this.#options;
    const locate = streamLocator(folders);
    const slice = new TimeSlice(clock);
    const due = new Map<OpenFile, Wait>();
    for (const [file, wait] of [...this.#waiting]) {
      if (slice.isOver) await slice.yieldTurn();
      if (clock.monotonicMs() - wait.sinceMs < waitMs && !wait.isUrgent) continue;
      // Someone may have removed the copy to free space.
      if (this.copies.endOf(file.checkpoint) > 0) this.copies.measure(file.checkpoint);
      let namedTo = 0;
      if (!this.#isCopied(file) && !wait.isUrgent)
        await failureOf(async () => {
          if (hasAllBytes(await locate(file.checkpoint), file)) namedTo = file.size;
        });
      wait.namedTo = namedTo;
      if (this.isSafe(file)) wait.failure = undefined;
      else due.set(file, wait);
    }
    const failure = due.size === 0 ? undefined : await failureOf(() => this.#copy(due));
    if (failure !== undefined) for (const wait of due.values()) wait.failure = failure;
    await this.#linkFileIds();
  }

  /** Copies all waiting bytes, and logs what is kept and what is not. Call this when the last task has stopped. */
  async flush(): Promise<void> {
    this.#stopping.abort("stopped");
    this.#wake?.();
    await this.#running;
    await this.pass(0);
    const { logger } = this.#options;
    const { distinct, diskBytes, path: folder } = this.copies;
    if (distinct.length > 0)
      logger.info(
        { files: distinct.length, diskBytes, folder },
        "unshipped lines of deleted files are in the disk buffer, and are shipped after the next start",
      );
    const risks = [...this.#waiting.keys()].flatMap((file) => {
      const risk = this.riskOf(file);
      return risk === undefined ? [] : { ...risk, path: file.checkpoint.path };
    });
    const [first] = risks;
    if (first === undefined) return;
    const bytes = risks.reduce((sum, risk) => sum + risk.bytes, 0);
    logger.error(
      { files: risks.length, bytes, first: first.path, reason: first.reason },
      "closing deleted files with unshipped lines at shutdown; the lines are not in the disk buffer, and are lost",
    );
  }

  get #isIdle(): boolean {
    return this.#waiting.size + this.copies.all.size === 0;
  }

  #listUnknown(): Set<string> {
    return new Set(
      this.copies.all.keys().filter((id) => this.#options.checkpoints.everNamed(id) === undefined),
    );
  }

  #isCopied(file: OpenFile): boolean {
    return this.copies.endOf(file.checkpoint) >= file.size;
  }

  async #run(): Promise<void> {
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      if (this.#isIdle) await new Promise<void>((resolve) => (this.#wake = resolve));
      await sleepUnlessAborted(this.#options.clock, PASS_INTERVAL_MS, { signal });
      if (!signal.aborted) await this.pass();
    }
  }

  /**
   * A copy doesn't expire while its entry is in the config, even if the clock jumps by days. Any other is kept as long as a
   * checkpoint is, also one without a checkpoint: the checkpoints may be lost, and the positions in Kafka may restore it.
   */
  async #removeFinished(): Promise<void> {
    const { checkpoints, owners, clock, logger } = this.#options;
    const mayExpire = clock.monotonicMs() - this.#startedAtMs >= PRUNE_INTERVAL_MS;
    const finished: string[] = [];
    this.#unknown ??= this.#listUnknown();
    for (const [id, { size, diskBytes, changedAtMs }] of this.copies.all) {
      const checkpoint = checkpoints.everNamed(id);
      if (checkpoint !== undefined) this.#unknown.delete(id);
      const unusedMs = clock.wallMs() - (checkpoint?.seenAtMs ?? changedAtMs);
      const hasEntry = checkpoint !== undefined && owners.known(checkpoint.entry) !== undefined;
      if (checkpoint === undefined ? !this.#unknown.has(id) : isShipped(checkpoint, size)) finished.push(id);
      else if (mayExpire && !hasEntry && unusedMs > CHECKPOINT_RETENTION_MS) {
        logger.error(
          { file: id, path: checkpoint?.path, diskBytes },
          "removing unshipped lines from the disk buffer, because no entry has read them for a day",
        );
        // The pruner runs before the next write, and reports the loss.
        checkpoints.touch();
        finished.push(id);
      }
    }
    if (finished.length === 0) return;
    // After a crash, an older checkpoint would miss its copy.
    await checkpoints.persisted();
    for (const id of finished) this.copies.remove({ id });
    // A copy that outlives its checkpoint counts as unshipped for a day.
    await failureOf(() => checkpoints.disk.syncFolder(this.copies.path));
  }

  /** Copies as much as there is room for, oldest first. Throws disk errors. */
  async #copy(due: ReadonlyMap<OpenFile, Wait>): Promise<void> {
    const { copies } = this;
    const { disk } = this.#options.checkpoints;
    let { room, whyFull } = await this.#room();
    const offsets = new Map(due.keys().map((file) => [file, file.checkpoint.offset]));
    // A copy starts at the offset, so the next run must not resume before that.
    if (room > 0) await this.#options.checkpoints.persisted();
    const copiesBefore = copies.all.size;
    for (const [file, wait] of due) {
      // The file may have been closed since the pass began.
      if (!this.#waiting.has(file)) continue;
      const { checkpoint, size } = file;
      const diskBytes = copies.diskBytesOf(checkpoint);
      this.#copying = file;
      const offset = offsets.get(file) ?? 0;
      const failure = await failureOf(() => copies.append(file, { disk, offset, room }));
      this.#copying = undefined;
      wait.failure = failure ?? (copies.endOf(checkpoint) < size ? whyFull : undefined);
      room -= copies.diskBytesOf(checkpoint) - diskBytes;
    }
    if (copies.all.size !== copiesBefore) await this.#syncNames();
  }

  /** Makes the names of new copies durable. The folders themselves may be new too. */
  async #syncNames(): Promise<void> {
    const { path, checksumsPath } = this.copies;
    for (const folder of [path, checksumsPath, dirname(path)])
      await this.#options.checkpoints.disk.syncFolder(folder);
  }

  /** Only a downgrade needs the links, so a failure is ignored. */
  async #linkFileIds(): Promise<void> {
    const { checkpoints } = this.#options;
    const buffered = [...this.copies.all.keys()].flatMap((id) => checkpoints.everNamed(id) ?? []);
    const linked = buffered.filter((checkpoint) => this.copies.linkFileId(checkpoint));
    if (linked.length > 0) await failureOf(() => checkpoints.disk.syncFolder(this.copies.path));
  }

  /** The buffer leaves at least as much space free as it uses, for the logs and the checkpoints. */
  async #room(): Promise<{ readonly room: number; readonly whyFull: string }> {
    const bytesMax = this.#bytesMax;
    const { folder, checkpoints } = this.#options;
    if (bytesMax === 0) return { room: 0, whyFull: "deletedFiles.maxBufferBytes is 0" };
    await checkpoints.disk.makeFolder(folder);
    await checkpoints.disk.makeFolder(this.copies.checksumsPath);
    const { bavail, bsize } = await statfs(folder);
    const used = this.copies.diskBytes;
    const share = Math.floor((bavail * bsize + used) / 2);
    return share < bytesMax
      ? { room: share - used, whyFull: `${folder} has too little free space` }
      : { room: bytesMax - used, whyFull: `the disk buffer is full (${bytesMax} bytes)` };
  }
}

function isShipped(checkpoint: Checkpoint, copyEnd: number): boolean {
  return checkpoint.offset >= copyEnd || isDone(checkpoint);
}

/** Whether a file that still has a name holds the whole stream. An archive lacks what was written after it was made. */
function hasAllBytes(location: StreamLocation, file: OpenFile): boolean {
  if (!("path" in location)) return false;
  // The listing may be out of date.
  const stats = statOf(location.path);
  if (stats === undefined || stableKeyOf(stats) !== location.key) return false;
  if (location.kind === "file") return !file.isDecompressed && stats.birthtimeNs !== 0n;
  return file.isDecompressed || msOf(stats.birthtimeNs) > file.mtimeMs;
}

/** The message of the system error that the work fails with, if any. */
async function failureOf(work: () => Promise<void>): Promise<string | undefined> {
  try {
    await work();
    return undefined;
  } catch (error) {
    if (errorCode(error) === undefined) throw error;
    return errorMessage(error);
  }
}
