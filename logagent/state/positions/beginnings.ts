import { dirname } from "node:path";
import type { Abortable } from "../../../base/async/abort.ts";
import { type Clock, sleepUnlessAborted } from "../../../base/async/clock.ts";
import { errorCode, errorMessage } from "../../../base/errors.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { FileEntry } from "../../../conf/collect/entry.ts";
import type { TailDeps } from "../../inputs/file/context/tail-deps.ts";
import type { CheckpointStore } from "../checkpoints/checkpoint-store.ts";
import { Beginning } from "./beginning.ts";
import { beginningsFile } from "./beginnings-file.ts";

/** How often to check whether the checkpoints have taken over, and to retry a failed write. */
const POLL_MS = 1_000;

export interface BeginningsDeps {
  readonly path: string;
  readonly disk: Disk;
  readonly checkpoints: Pick<CheckpointStore, "wasApplied" | "persisted" | "failure">;
  /** Whether the config has an exactly-once entry with this path. */
  readonly isWanted: (entryPath: string) => boolean;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Persists each new entry's {@link Beginning} across restarts and edits of the entry. It is dropped when the entry is
 * removed, or once durable checkpoints include the entry. A failed write is logged and retried.
 */
export class Beginnings {
  readonly #deps: BeginningsDeps;
  readonly #file: ReturnType<typeof beginningsFile>;
  /** By entry path. */
  readonly #byEntry = new Map<string, Beginning>();
  readonly #closing = new AbortController();
  /** Memory differs from the file. */
  #isChanged = false;
  #hasFailed = false;
  #running: Promise<void> = Promise.resolve();
  #queued: Promise<void> | undefined;
  #isPollScheduled = false;

  private constructor(deps: BeginningsDeps) {
    this.#deps = deps;
    this.#file = beginningsFile(deps.disk, deps.path);
  }

  /** Throws CodedError "EVERSION" for a newer format. An unreadable file is logged and replaced. */
  static async open(deps: BeginningsDeps): Promise<Beginnings> {
    const beginnings = new Beginnings(deps);
    try {
      for (const stored of (await beginnings.#file.read())?.beginnings ?? [])
        beginnings.#byEntry.set(stored.entry, new Beginning(stored));
    } catch (error) {
      if (errorCode(error) === "EVERSION") throw error;
      deps.logger.error(
        { reason: errorMessage(error) },
        "new exactly-once entries begin anew; files that were rotated since their first start are not shipped",
      );
      beginnings.#isChanged = true;
    }
    beginnings.follow();
    return beginnings;
  }

  /** Call this when the config has changed. */
  follow(): void {
    for (const path of this.#byEntry.keys()) if (!this.#deps.isWanted(path)) this.#drop(path);
    void this.#save();
  }

  /** Takes the snapshot if the entry has none. Resolves when it is on disk, or the write has failed. */
  async note(entry: FileEntry, deps: TailDeps, options: Abortable): Promise<void> {
    if (this.#byEntry.has(entry.path)) return;
    const beginning = await Beginning.take(entry, deps, options);
    if (!this.#deps.isWanted(entry.path)) return;
    this.#byEntry.set(entry.path, beginning);
    this.#isChanged = true;
    await this.#save();
  }

  /** Call this after the merge. Returns undefined if the entry is not new. */
  enter(entry: FileEntry, deps: TailDeps): Beginning | undefined {
    if (deps.checkpoints.wasApplied(entry.path)) return undefined;
    const beginning = this.#byEntry.get(entry.path);
    beginning?.enter(entry, deps);
    return beginning;
  }

  /** Call this while the checkpoints are still open. Idempotent. */
  async close(): Promise<void> {
    this.#closing.abort();
    await this.#save();
  }

  #drop(entryPath: string): void {
    if (this.#byEntry.delete(entryPath)) this.#isChanged = true;
  }

  /** One save runs and at most one is queued, so entries that start together share a write. Never rejects. */
  #save(): Promise<void> {
    this.#queued ??= this.#running.then(() => {
      this.#queued = undefined;
      this.#running = this.#dropReplaced().then(() => this.#writeIfChanged());
      return this.#running;
    });
    return this.#queued;
  }

  async #dropReplaced(): Promise<void> {
    const { checkpoints } = this.#deps;
    const applied = [...this.#byEntry.keys()].filter((path) => checkpoints.wasApplied(path));
    if (applied.length === 0) return;
    await checkpoints.persisted();
    if (checkpoints.failure === undefined) for (const path of applied) this.#drop(path);
  }

  async #writeIfChanged(): Promise<void> {
    const { path, logger } = this.#deps;
    if (this.#isChanged) {
      this.#isChanged = false;
      try {
        await this.#write();
        if (this.#hasFailed)
          logger.info({ path }, "the beginnings of exactly-once entries are written again");
        this.#hasFailed = false;
      } catch (error) {
        if (!this.#hasFailed)
          logger.error(
            { path, reason: errorMessage(error) },
            "the beginnings of exactly-once entries cannot be written; a restart may skip rotated files",
          );
        this.#hasFailed = true;
        this.#isChanged = true;
      }
    }
    if (this.#hasFailed || this.#byEntry.size > 0) void this.#schedulePoll();
  }

  async #write(): Promise<void> {
    const { disk, path } = this.#deps;
    const beginnings = [...this.#byEntry.values()].map(({ stored }) => stored);
    // The folder may be missing after a start on a full disk.
    await disk.makeFolder(dirname(path));
    if (beginnings.length > 0) return await this.#file.write({ beginnings });
    await disk.remove(path).catch((error: unknown) => {
      if (errorCode(error) !== "ENOENT") throw error;
    });
    await disk.syncFolder(dirname(path));
  }

  async #schedulePoll(): Promise<void> {
    if (this.#isPollScheduled) return;
    this.#isPollScheduled = true;
    await sleepUnlessAborted(this.#deps.clock, POLL_MS, this.#closing);
    this.#isPollScheduled = false;
    if (!this.#closing.signal.aborted) await this.#save();
  }
}
