import { statSync } from "node:fs";
import { systemClock as clock, sleepUnlessAborted, untilGridMs } from "../../base/async/clock.ts";
import { CodedError, errorMessage, ignoreDiskFull } from "../../base/errors.ts";
import { type FolderLock, lockFolder } from "../../base/fs/folder-lock.ts";
import { type Condition, problem } from "../../conf/diagnostics/problems.ts";
import { keyOf } from "./checkpoints/checkpoint.ts";

/** How often to check that the path still leads to the locked folder. */
const CHECK_MS = 5_000;
/** A weak lock is retaken after this many checks, in case `flock` has been installed since. */
const WEAK_CHECKS_MAX = 12;

/** Holds the lock on the data folder. Creates the folder later if the disk is full, and again if it is deleted. */
export class DataFolder implements AsyncDisposable {
  readonly #path: string;
  #held: { readonly lock: FolderLock; readonly ino: string | undefined } | undefined;

  private constructor(path: string) {
    this.#path = path;
  }

  /** Throws CodedError "ELOCKED" or "EDATADIR". */
  static async take(path: string, options?: { readonly isStrict: boolean }): Promise<DataFolder> {
    const folder = new DataFolder(path);
    try {
      await folder.#lock(options).catch(ignoreDiskFull);
    } catch (error) {
      if (error instanceof CodedError) throw error;
      const reason = `${errorMessage(error)}. Set dataDir to a directory that this user can write to`;
      throw new CodedError("EDATADIR", `Cannot use data directory ${path}: ${reason}`, { cause: error });
    }
    return folder;
  }

  get warning(): string | undefined {
    const owner = statSync(this.#path, { throwIfNoEntry: false })?.uid;
    return rootInForeignFolder({ user: process.geteuid?.(), owner });
  }

  get conditions(): readonly Condition[] {
    const reason = this.#held === undefined ? "the lock file cannot be created" : this.#held.lock.weakness;
    return reason === undefined ? [] : [problem("folder-lock-weak", { folder: this.#path, reason })];
  }

  /** Runs until the signal is aborted. Rejects with CodedError "ELOCKED" if another agent locks a recreated folder first. */
  async guard(signal: AbortSignal): Promise<void> {
    for (let checks = 1; ; checks += 1) {
      await sleepUnlessAborted(clock, untilGridMs(clock, CHECK_MS), { signal });
      if (signal.aborted) return;
      try {
        const mayImprove = this.#held?.lock.weakness !== undefined && checks % WEAK_CHECKS_MAX === 0;
        if (mayImprove || this.#held === undefined || this.#held.ino !== this.#inode()) await this.#lock();
      } catch (error) {
        // An unwritable folder is reported by the checkpoint store.
        if (error instanceof CodedError) throw error;
      }
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const lock = this.#held?.lock;
    this.#held = undefined;
    await lock?.release();
  }

  async #lock(options?: { readonly isStrict: boolean }): Promise<void> {
    await this[Symbol.asyncDispose]();
    this.#held = { lock: await lockFolder(this.#path, options), ino: this.#inode() };
  }

  #inode(): string | undefined {
    const stats = statSync(this.#path, { bigint: true, throwIfNoEntry: false });
    return stats && keyOf(stats);
  }
}

/** Returns a warning if root runs in another user's folder, where it leaves files that user's agent cannot open. */
export function rootInForeignFolder({
  user,
  owner,
}: Readonly<Record<"user" | "owner", number | undefined>>): string | undefined {
  if (user !== 0 || owner === undefined || owner === 0) return undefined;
  return `The agent is running as root, but its data directory belongs to user ${owner}. An agent that runs as that user cannot open the files that root creates. Run logagent doctor before you start one`;
}
