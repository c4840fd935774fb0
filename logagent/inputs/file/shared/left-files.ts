import { closeSync } from "node:fs";
import type { Clock } from "../../../../base/async/clock.ts";
import type { Logger } from "../../../../base/log/logger.ts";
import { newAccount } from "../../../state/checkpoints/account.ts";
import { type Checkpoint, type FileIdentity, keyOf } from "../../../state/checkpoints/checkpoint.ts";
import type { CheckpointStore } from "../../../state/checkpoints/checkpoint-store.ts";
import { lossesOfRest } from "../../../state/losses/loss.ts";
import { type FileClaims, LEFT_OUT } from "./file-claims.ts";
import type { DescriptorHolder, OpenFiles } from "./open-files.ts";

/** The next task has this long to take over a file. */
export const LEFT_MS = 60_000;

/** A deleted file that its task released before it was fully shipped. */
export interface LeftFile {
  readonly fd: number;
  readonly identity: FileIdentity;
  readonly record: Checkpoint;
  /** The path of its lane. */
  readonly lanePath: string;
}

interface Waiting {
  file: LeftFile;
  readonly held: DescriptorHolder;
  readonly taken: AbortController;
}

/**
 * Passes deleted files to the next task when a task ends because its entry has changed. The next task could not find them by name.
 * They count as open files, so that limit bounds their number. All tasks share one instance.
 */
export class LeftFiles {
  readonly #options: LeftFilesOptions;
  /** By the key of the file, in the order in which they were left. */
  readonly #waiting = new Map<string, Waiting>();
  /** The files that were closed because the agent stops. */
  readonly #abandoned = { files: 0, bytes: 0, first: "" };
  #isClosed = false;

  constructor(options: LeftFilesOptions) {
    this.#options = options;
  }

  /** False: the agent is stopping, so no task will take over a file. */
  get isOpen(): boolean {
    return !this.#isClosed;
  }

  /** Takes over the descriptor of an unclaimed file. */
  leave(file: LeftFile): void {
    const { claims, openFiles } = this.#options;
    const key = keyOf(file.identity);
    const held: DescriptorHolder = { key, closeCost: { kind: "bound" }, givesWaySinceMs: undefined };
    const waiting = { file, held, taken: new AbortController() };
    claims.take(file.identity, this);
    openFiles.add(held);
    this.#waiting.set(key, waiting);
    void this.#giveUpLater(waiting);
  }

  /** Returns the files that an entry takes over, oldest first. The caller now owns their descriptors, and must claim the files. */
  takeFor(entryPath: string): readonly LeftFile[] {
    for (const waiting of [...this.#waiting.values()]) this.#renewOrDrop(waiting);
    const mine = [...this.#waiting.values()].filter(({ file }) => this.#ownerOf(file) === entryPath);
    for (const waiting of mine) this.#release(waiting);
    return mine.map(({ file }) => ({ ...file, lanePath: this.#laneOf(file) }));
  }

  /** Counts a deleted file that is closed with unshipped bytes because the agent stops. `sayAbandoned` logs the total. */
  abandon({ path, seen, offset }: Pick<Checkpoint, "path" | "seen" | "offset">): void {
    if (this.#abandoned.files === 0) this.#abandoned.first = path;
    this.#abandoned.files += 1;
    this.#abandoned.bytes += Math.max(0, seen - offset);
  }

  /** Logs one line for all abandoned files. Call this when all tasks have ended. */
  sayAbandoned(): void {
    const { files, bytes, first } = this.#abandoned;
    if (files === 0) return;
    this.#abandoned.files = 0;
    this.#abandoned.bytes = 0;
    this.#options.logger.error(
      { files, bytes, first },
      "closing deleted files with unshipped lines at shutdown; the lines are lost unless a compressed copy is found at the next start",
    );
  }

  /**
   * Call this when the agent stops. The next run reports the losses of files that an entry owns. Other losses are reported now,
   * because the next run may not look for those files. Idempotent.
   */
  close(): void {
    this.#isClosed = true;
    for (const waiting of [...this.#waiting.values()]) {
      if (this.#ownerOf(waiting.file) === undefined) this.#giveUp(waiting);
      else {
        this.abandon(waiting.file.record);
        this.#drop(waiting);
      }
    }
  }

  async #giveUpLater(waiting: Waiting): Promise<void> {
    const { signal } = waiting.taken;
    try {
      await this.#options.clock.sleep(LEFT_MS, { signal });
    } catch (error) {
      if (signal.aborted) return;
      throw error;
    }
    this.#giveUp(waiting);
  }

  /**
   * Exactly once: a merge may have replaced the file's record by that of another run, which then counts. If that run has left none, the
   * file is dropped, because to ship it might repeat lines. Returns false in that case.
   */
  #renewOrDrop(waiting: Waiting): boolean {
    const { checkpoints } = this.#options;
    const { record, identity } = waiting.file;
    const own = checkpoints.get(record.id);
    // A run that saw the file gone may have shipped a later content from a copy.
    const others = checkpoints.find(identity).filter(({ isGone }) => isGone !== true);
    // Of the records of one file, the youngest is about the content that it has now.
    const [current] = [own ?? [], others].flat().sort((a, b) => (b.foundAtMs ?? 0) - (a.foundAtMs ?? 0));
    if (current === undefined) this.#dropForgotten(waiting);
    else if (own === undefined || own.mirrored !== undefined)
      waiting.file = { ...waiting.file, record: current };
    return current !== undefined;
  }

  #dropForgotten(waiting: Waiting): void {
    const { checkpoints, logger } = this.#options;
    const { record } = waiting.file;
    // Nothing says how far that run came. The old account is among the removed ones already.
    const { offset } = record;
    const rest = { ...record, seen: offset, account: newAccount(offset, offset) };
    checkpoints.adopt(rest);
    const loss = checkpoints.recordLossWithoutTask(rest, {
      from: offset,
      to: "unknown",
      reason: "deleted, and left by its entry",
    });
    checkpoints.remove(rest);
    logger.warn(
      { loss },
      "closing a deleted file because another agent process has taken over; bytes may be lost",
    );
    this.#drop(waiting);
  }

  #giveUp(waiting: Waiting): void {
    if (!this.#renewOrDrop(waiting)) return;
    const { checkpoints, logger } = this.#options;
    const { record } = waiting.file;
    for (const loss of lossesOfRest(record, record.offset, "deleted, and left by its entry"))
      logger.error({ loss: checkpoints.recordLossWithoutTask(record, loss) }, "bytes are lost");
    checkpoints.apply(record, { kind: "ended" });
    this.#drop(waiting);
  }

  #drop(waiting: Waiting): void {
    this.#release(waiting);
    closeSync(waiting.file.fd);
  }

  #release({ held, taken }: Waiting): void {
    const { claims, openFiles } = this.#options;
    taken.abort(new Error("no longer waiting for a task to take over the files"));
    openFiles.delete(held);
    claims.release(held.key, this);
    this.#waiting.delete(held.key);
  }

  /**
   * Undefined: no entry ships the file, or the config excludes it. If a file was seen only after it was moved, no entry owns its
   * path. It then stays with the entry of its record.
   */
  #ownerOf(file: LeftFile): string | undefined {
    const { claims } = this.#options;
    const owner = claims.ownerOf(this.#laneOf(file)) ?? claims.known(file.record.entry);
    return owner === LEFT_OUT ? undefined : owner;
  }

  /** The file's first path, if an entry ships that path. */
  #laneOf({ record, lanePath }: LeftFile): string {
    return this.#options.claims.ownerOf(record.path) === undefined ? lanePath : record.path;
  }
}

export interface LeftFilesOptions {
  readonly checkpoints: CheckpointStore;
  readonly claims: FileClaims;
  readonly openFiles: OpenFiles;
  readonly clock: Clock;
  readonly logger: Logger;
}
