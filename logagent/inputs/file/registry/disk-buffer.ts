import { closeSync, linkSync, openSync, readdirSync, rmSync } from "node:fs";
import { rm, statfs } from "node:fs/promises";
import { join } from "node:path";
import type { Clock } from "../../../../base/async/clock.ts";
import { errorCode, errorMessage, unlessSystemError } from "../../../../base/errors.ts";
import { nodeDisk } from "../../../../base/fs/node-disk.ts";
import type { Logger } from "../../../../base/log/logger.ts";
import { type Checkpoint, isDone, stableKeyOf } from "../../../state/checkpoints/checkpoint.ts";
import type { CheckpointStore } from "../../../state/checkpoints/checkpoint-store.ts";
import { type Digest, digestOfFile } from "../fs/digest.ts";
import type { Folders } from "../fs/directory-cache.ts";
import { contentOf, TAIL_BYTES } from "../fs/hash.ts";
import { type StreamLocation, streamLocator } from "../fs/locate.ts";
import { lastLineStart, Probe } from "../fs/probe.ts";
import { copyRanges } from "../fs/sparse-copy.ts";
import { statOf } from "../fs/stat.ts";
import { msOf, type NamedFile } from "../fs/times.ts";
import { compare } from "../stream/compare.ts";
import type { NewlyOpen, OpenFile } from "./open-file.ts";

/** Bytes are copied once they have waited this long for the sink. A healthy sink acknowledges them sooner. */
const BUFFER_AFTER_MS = 3_000;
/** The minimum time between two passes over the waiting files. */
const PASS_INTERVAL_MS = 1_000;
/** A copy has this much of the start of its stream, for the fingerprint and the encoding. */
const HEAD_BYTES = 4096;
/** Copies are counted in blocks of this size. */
const BLOCK_BYTES = 4096;

export interface DiskBufferOptions {
  readonly folder: string;
  /** `deletedFiles.maxBufferBytes`. */
  readonly bytesMax: number;
  readonly checkpoints: CheckpointStore;
  readonly folders: Folders;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Unshipped bytes that exist only in an open file, and why they are not in the buffer. */
export interface Risk {
  readonly bytes: number;
  readonly reason: string;
}

type OpenCopy = NewlyOpen & { readonly end: Digest };

interface Copy {
  readonly size: number;
  readonly diskBytes: number;
}

interface Wait {
  /** Monotonic milliseconds. */
  readonly sinceMs: number;
  /** The file's size at that time. */
  readonly size: number;
  /** The file is about to be closed, so it is copied at once, even if it has an archive. */
  isUrgent?: true;
  /** The result of the last pass. `safe`: the next run would find all bytes that the file had then. */
  outcome?: "safe" | { readonly failure: string };
}

/**
 * Keeps the unshipped bytes of open files that have no name, so that they survive a stop, a crash and a reboot.
 *
 * Each stream gets one sparse file that is named after its id and has the stream's bytes at their own offsets. It is just
 * one more copy of the stream: the checkpoint's hashes verify it, and it needs no index or format of its own.
 */
export class DiskBuffer {
  readonly #options: DiskBufferOptions;
  readonly #waiting = new Map<OpenFile, Wait>();
  #listed: Map<string, Copy> | undefined;
  #pass: Promise<void> | undefined;
  #copying: OpenFile | undefined;
  #passedAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: DiskBufferOptions) {
    this.#options = options;
  }

  /** The disk space of a stream's copy. */
  diskBytesOf({ id }: Checkpoint): number {
    return this.#copies.get(id)?.diskBytes ?? 0;
  }

  /** The offset at which a stream's copy ends. 0 if it has none. */
  endOf({ id }: Checkpoint): number {
    return this.#copies.get(id)?.size ?? 0;
  }

  /** Undefined unless the stream has a copy with unshipped bytes. */
  copyOf(checkpoint: Checkpoint): NamedFile | undefined {
    const path = this.#pathOf(checkpoint.id);
    const stats = this.endOf(checkpoint) > checkpoint.offset ? statOf(path) : undefined;
    return stats && { path, stats };
  }

  /** Opens a stream's copy. Undefined if it ends before `sentTo`, or fails the checkpoint's hashes. Throws disk errors. */
  open(checkpoint: Checkpoint, sentTo: number): OpenCopy | undefined {
    const fd = openSync(this.#pathOf(checkpoint.id), "r");
    let copy: OpenCopy | undefined;
    try {
      const probe = new Probe(fd);
      if (probe.size >= sentTo && compare(checkpoint, contentOf(fd, probe.size)) !== "different")
        copy = { probe, archiveMtimeMs: probe.mtimeMs, isBuffered: true, end: digestOfFile(fd, probe.size) };
      return copy;
    } finally {
      if (copy === undefined) closeSync(fd);
    }
  }

  /** Whether `path` is that of a stream's copy. */
  isCopy(path: string, { id }: Checkpoint): boolean {
    return path === this.#pathOf(id);
  }

  /** Makes a stream's copy that of another id too, which has turned out to be the same stream. */
  share(checkpoint: Checkpoint, id: string): void {
    unlessSystemError(() => linkSync(this.#pathOf(checkpoint.id), this.#pathOf(id)));
    this.#measure(id);
  }

  /** Removes a damaged copy. If its file is still open, the next pass copies it again. */
  discard({ id }: Checkpoint): void {
    this.#copies.delete(id);
    unlessSystemError(() => rmSync(this.#pathOf(id)));
  }

  /** Call this after each poll of a file, whether it has a name or not. */
  note(file: OpenFile): void {
    const { offset } = file.checkpoint;
    if (!file.isNameless || file.size <= offset) this.#waiting.delete(file);
    else if (offset >= (this.#waiting.get(file)?.size ?? 0))
      this.#waiting.set(file, { sinceMs: this.#options.clock.monotonicMs(), size: file.size });
  }

  /** Call this when the file is closed. */
  forget(file: OpenFile): void {
    this.#waiting.delete(file);
  }

  /** Asks for a copy of a file that has to be closed. Returns true while that copy is still to come. */
  requestCopy(file: OpenFile): boolean {
    const wait = this.#waiting.get(file);
    if (wait === undefined || this.#options.bytesMax === 0) return false;
    wait.isUrgent = true;
    const hasFailed = typeof wait.outcome === "object";
    return this.#copying === file || (!hasFailed && this.endOf(file.checkpoint) < file.size);
  }

  /** The files that have no name and are wholly in the buffer, each with the monotonic time since which it has waited. */
  *copied(): Iterable<readonly [file: OpenFile, sinceMs: number]> {
    for (const [file, { sinceMs }] of this.#waiting)
      if (!file.isBuffered && this.endOf(file.checkpoint) >= file.size) yield [file, sinceMs];
  }

  /** What a stop would lose of a file. Undefined if nothing. */
  riskOf(file: OpenFile): Risk | undefined {
    const outcome = this.#waiting.get(file)?.outcome;
    if (outcome === undefined || outcome === "safe") return undefined;
    const bytes = file.size - Math.max(file.checkpoint.offset, this.endOf(file.checkpoint));
    return bytes > 0 ? { bytes, reason: outcome.failure } : undefined;
  }

  /** Copies the bytes that have waited too long, and removes the copies that are shipped. Call it often. */
  poll(): Promise<void> {
    const nowMs = this.#options.clock.monotonicMs();
    if (this.#waiting.size + this.#copies.size === 0 || nowMs - this.#passedAtMs < PASS_INTERVAL_MS)
      return Promise.resolve();
    this.#passedAtMs = nowMs;
    return this.#startPass(nowMs - BUFFER_AFTER_MS);
  }

  /** Copies all waiting bytes, and logs what is kept and what is not. Call this when the last task has stopped. */
  async flush(): Promise<void> {
    await this.#pass;
    await this.#startPass(Number.POSITIVE_INFINITY);
    const { folder, logger } = this.#options;
    if (this.#copies.size > 0)
      logger.info(
        { files: this.#copies.size, diskBytes: this.#diskBytes, folder },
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

  /** Listed on first use. Most agents never have the folder. */
  get #copies(): Map<string, Copy> {
    if (this.#listed !== undefined) return this.#listed;
    this.#listed = new Map();
    for (const id of unlessSystemError(() => readdirSync(this.#options.folder)) ?? []) this.#measure(id);
    return this.#listed;
  }

  get #diskBytes(): number {
    return this.#copies.values().reduce((sum, { diskBytes }) => sum + diskBytes, 0);
  }

  #pathOf(id: string): string {
    return join(this.#options.folder, id);
  }

  #measure(id: string): void {
    const stats = statOf(this.#pathOf(id));
    if (stats?.isFile() !== true) this.#copies.delete(id);
    else this.#copies.set(id, { size: Number(stats.size), diskBytes: Number(stats.blocks) * 512 });
  }

  #startPass(dueMs: number): Promise<void> {
    this.#pass ??= this.#runPass(dueMs).finally(() => {
      this.#pass = undefined;
    });
    return this.#pass;
  }

  /** Handles the files that have waited since `dueMs` or longer, oldest first. */
  async #runPass(dueMs: number): Promise<void> {
    await this.#removeShipped();
    const locate = streamLocator(this.#options.folders);
    for (const [file, wait] of [...this.#waiting]) {
      if (wait.sinceMs > dueMs && !wait.isUrgent) continue;
      // Someone may have removed the copy to free space.
      this.#measure(file.checkpoint.id);
      try {
        const isSafe =
          this.endOf(file.checkpoint) >= file.size ||
          (!wait.isUrgent && hasAllBytes(await locate(file.checkpoint), file));
        wait.outcome = isSafe ? "safe" : await this.#copy(file);
      } catch (error) {
        if (errorCode(error) === undefined) throw error;
        wait.outcome = { failure: errorMessage(error) };
      }
    }
  }

  async #removeShipped(): Promise<void> {
    const { checkpoints, logger } = this.#options;
    const shipped = [...this.#copies].filter(([id, { size }]) => {
      const checkpoint = checkpoints.get(id);
      return checkpoint === undefined || checkpoint.offset >= size || isDone(checkpoint);
    });
    // After a crash, an older checkpoint would miss its copy.
    if (shipped.length > 0) await checkpoints.persisted();
    for (const [id] of shipped) {
      this.#copies.delete(id);
      await rm(this.#pathOf(id), { force: true }).catch((error: unknown) =>
        logger.warn({ reason: errorMessage(error) }, "cannot remove a shipped file from the disk buffer"),
      );
    }
  }

  /** Copies as many whole lines as there is room for. Throws disk errors. */
  async #copy(file: OpenFile): Promise<NonNullable<Wait["outcome"]>> {
    const { folder, checkpoints, bytesMax } = this.#options;
    if (bytesMax === 0) return { failure: "deletedFiles.maxBufferBytes is 0" };
    // It may have been closed since the pass began.
    if (!this.#waiting.has(file)) return "safe";
    const { checkpoint, size, fd } = file;
    const { id, offset } = checkpoint;
    const end = this.endOf(checkpoint);
    const from = end > 0 ? end : Math.max(0, offset - TAIL_BYTES);
    const head = end > 0 ? [] : [{ from: 0, to: Math.min(HEAD_BYTES, from) }];
    file.retain();
    this.#copying = file;
    try {
      const { room, failure } = await this.#room();
      // The head, and both ends of the range, may each take up a block.
      const last = from + room - (end > 0 ? 1 : 3) * BLOCK_BYTES;
      const to = size <= last ? size : lastLineStart(fd, Math.max(0, last));
      if (to <= Math.max(offset, end)) return { failure };
      // The copy starts at the offset, so the next run must not resume before that.
      if (end === 0) await checkpoints.persisted();
      const mtimeMs = file.archiveMtimeMs ?? file.mtimeMs;
      await copyRanges(fd, { path: this.#pathOf(id), ranges: [...head, { from, to }], mtimeMs });
      if (end === 0) await nodeDisk.syncFolder(folder);
      return to === size ? "safe" : { failure };
    } finally {
      this.#copying = undefined;
      file.release();
      this.#measure(id);
    }
  }

  /** The buffer leaves at least as much space free as it uses, for the logs and the checkpoints. */
  async #room(): Promise<{ readonly room: number; readonly failure: string }> {
    const { folder, bytesMax } = this.#options;
    await nodeDisk.makeFolder(folder);
    const { bavail, bsize } = await statfs(folder);
    const used = this.#diskBytes;
    const share = Math.floor((bavail * bsize + used) / 2);
    return share < bytesMax
      ? { room: share - used, failure: `${folder} has too little free space` }
      : { room: bytesMax - used, failure: `the disk buffer is full (${bytesMax} bytes)` };
  }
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
