import { watch } from "node:fs";
import { basename, join } from "node:path";
import { type Clock, untilGridMs } from "../../../../base/async/clock.ts";
import { errorCode, errorMessage } from "../../../../base/errors.ts";
import type { Logger } from "../../../../base/log/logger.ts";
import { statOf } from "../../../files/stat.ts";
import { KERNEL_TICK_MS } from "../../../files/times.ts";
import { keyOf } from "../../../state/checkpoints/checkpoint.ts";
import { FileWatches, type Started } from "./file-watches.ts";
import { CHANGED_NAMES_MAX } from "./scan-schedule.ts";

/** One task watches at most this many directories for new files. New files elsewhere are noticed at the next scan. */
export const WATCHED_FOLDERS_MAX = 64;
/** The limit on watched directories, including the directories of written logs and their copy folders. */
export const ALL_FOLDERS_MAX = 2 * WATCHED_FOLDERS_MAX;

/** The names of a directory without a watch are checked this often. */
const NAMES_CHECK_MS = 100;
/** The check interval if there are at least this many such directories. */
const MANY_BUSY = { folders: 16, checkMs: 250 };
/** A busy directory is watched again after this long, because its writes may have ended. */
const BUSY_MS = 10_000;
/** Directory watches that stand in for file watches report at most this many writes a second, all together. */
export const STAND_IN_WRITES_MAX = 100;

/** A change in a directory. */
export type Hint =
  /** The file with this name was written. */
  | { readonly kind: "content"; readonly path: string }
  /** This name was added or removed. */
  | { readonly kind: "name"; readonly path: string }
  /** Unknown names were added to or removed from this directory. */
  | { readonly kind: "names"; readonly path: string };

/** Receives every hint for its directories, including hints about unrelated files. */
export interface HintTarget {
  /** Returns true if it has asked for a tick, so that `watchAgain` follows at once. */
  hint(hint: Hint): boolean;
  /** Whether it wants hints for all writes in its directories now. By default it does. */
  readonly followsWrites?: boolean;
}

interface Folder {
  readonly targets: Set<HintTarget>;
  watcher?: { close(): void } | undefined;
  /** The kernel's time of the last added or removed name. Undefined: the time is not reliable. */
  changedAtNs?: bigint | undefined;
  /** The identity of the watched directory, and when the watch started in monotonic milliseconds. */
  watched?: { readonly key: string; readonly sinceMs: number };
}

export interface WatcherOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Replaces WATCHED_FILES_MAX in tests. */
  readonly watchedFilesMax?: number;
}

/**
 * Watches directories and files with inotify for all tasks of an agent. Events are only hints: no line depends on them. A watch
 * ends at its first event and `watchAgain` restarts it, so a busy file costs one event per tick, not one per write. The
 * directory's mtime reveals names that were added or removed between two watches. It is polled unless a tick is about to follow.
 * A few names that a scan will cover don't end a watch, so that the scan knows each of them.
 *
 * Node can't watch for new names without also waking for each write. So after a write that no target wants to hear of, a
 * directory is *busy*: its watch is not restarted for a while. A file whose writes must not be missed needs a watch of its own.
 * If none is left, its directory's watch *stands in*: it stays open after a write, unless there are too many.
 */
export class DirectoryWatcher {
  readonly files: FileWatches;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #folders = new Map<string, Folder>();
  readonly #wanted = new Map<HintTarget, readonly string[]>();
  /** Directories whose watch has ended, each with the time from which `watchAgain` restarts it. */
  readonly #endedFolders = new Map<string, number>();
  /** The writes that stand-ins have reported in one second of the monotonic clock. */
  #standIn = { second: 0, writes: 0 };
  #namesSinceTick = 0;
  #isCheckingNames = false;
  #isWarned = false;
  /** All watches share one kernel queue, so one directory's events may have overflowed it for another. */
  #lastEventAtMs = 0;

  readonly #onEvent: (() => void) | undefined;

  constructor(options: WatcherOptions, onEvent?: () => void) {
    this.#onEvent = onEvent;
    this.#clock = options.clock;
    this.#logger = options.logger;
    this.files = new FileWatches({
      clock: options.clock,
      filesMax: options.watchedFilesMax,
      watchOnce: (path, ended) =>
        this.#watch(path, () => {
          ended();
          return false;
        }),
    });
  }

  /** Whether no directory's watch has ended, and no watch has had an event for `ms`. */
  isSilentFor(ms: number): boolean {
    return this.#endedFolders.size === 0 && this.#clock.monotonicMs() - this.#lastEventAtMs >= ms;
  }

  /** No event reports that a symlink, a mount or a renamed parent has put another directory at a watched path. */
  areFoldersInPlace(): boolean {
    return this.silentSinceMs([...this.#folders.keys()]) !== undefined;
  }

  /** Sets the directories that `target` gets hints for. Retries those that could not be watched before. */
  watch(target: HintTarget, wanted: readonly string[]): void {
    const before = this.#wanted.get(target) ?? [];
    this.#wanted.set(target, wanted);
    if (before !== wanted) for (const path of before) if (!wanted.includes(path)) this.#leave(target, path);
    for (const path of wanted) {
      const folder = this.#folders.get(path) ?? { targets: new Set() };
      this.#folders.set(path, folder);
      folder.targets.add(target);
      if (folder.watcher === undefined && !this.#endedFolders.has(path)) this.#open(path, folder);
    }
  }

  /** Stops the hints about directories to `target`. */
  forget(target: HintTarget): void {
    this.watch(target, []);
    this.#wanted.delete(target);
  }

  /** Restarts the watches that have ended. Sends a hint if names were added or removed meanwhile. */
  watchAgain(): void {
    const nowMs = this.#clock.monotonicMs();
    this.#namesSinceTick = 0;
    this.files.watchAgain();
    for (const [path, fromMs] of this.#endedFolders) {
      const folder = this.#folders.get(path);
      if (folder !== undefined && nowMs >= fromMs) this.#open(path, folder);
    }
  }

  /**
   * Since when all these directories have been watched without any event, in monotonic milliseconds. Undefined if one is not
   * watched.
   */
  silentSinceMs(paths: readonly string[]): number | undefined {
    let sinceMs: number | undefined;
    for (const path of paths) {
      const { watcher, watched } = this.#folders.get(path) ?? {};
      // A link or a mount may have put another directory at the path.
      const stats = watcher === undefined ? undefined : statOf(path);
      if (stats === undefined || keyOf(stats) !== watched?.key) return undefined;
      sinceMs = Math.max(sinceMs ?? this.#lastEventAtMs, watched.sinceMs);
    }
    return sinceMs;
  }

  #leave(target: HintTarget, path: string): void {
    const folder = this.#folders.get(path);
    if (folder === undefined) return;
    folder.targets.delete(target);
    if (folder.targets.size > 0) return;
    folder.watcher?.close();
    this.#folders.delete(path);
    this.#endedFolders.delete(path);
  }

  #open(path: string, folder: Folder): void {
    this.#endedFolders.delete(path);
    const started = this.#watch(path, (event) => this.#onFolderEvent(path, folder, event));
    if (started === "exhausted") this.files.makeRoom();
    if (typeof started === "string") return;
    folder.watcher = started;
    this.#checkForNewNames(path, folder);
  }

  /** Returns whether the directory's watch stays open. */
  #onFolderEvent(path: string, folder: Folder, event: Hint | undefined): boolean {
    // libuv reports the deletion or move of the directory itself as a change of its own name.
    const mayBeGone = event?.kind === "name" && basename(event.path) === basename(path);
    let isTickDue = event !== undefined && this.#notify(folder, event);
    if (mayBeGone && this.#notify(folder, { kind: "names", path })) isTickDue = true;
    if (event?.kind === "content" && this.#standsIn(path)) return true;
    if (event?.kind === "name" && isTickDue && !mayBeGone && ++this.#namesSinceTick < CHANGED_NAMES_MAX)
      return true;
    folder.watcher = undefined;
    const isBusy = event?.kind === "content" && !isTickDue && !isFollowed(folder);
    this.#endedFolders.set(path, isBusy ? this.#clock.monotonicMs() + BUSY_MS : 0);
    if (!isTickDue && !this.#isCheckingNames) void this.#checkNames();
    return false;
  }

  /** Call this at a write. Returns whether the directory's watch must stay open for files that have none. */
  #standsIn(path: string): boolean {
    if (!this.files.hasWaitingIn(path)) return false;
    const second = Math.floor(this.#clock.monotonicMs() / 1_000);
    if (second !== this.#standIn.second) this.#standIn = { second, writes: 0 };
    this.#standIn.writes += 1;
    return this.#standIn.writes <= STAND_IN_WRITES_MAX;
  }

  /** The watch lasts while `onEvent` returns true. If the watch fails, that is called without an event. */
  #watch(path: string, onEvent: (event?: Hint) => boolean): Started {
    try {
      const watcher = watch(path, { persistent: false });
      const handle = (event?: Hint) => {
        this.#lastEventAtMs = this.#clock.monotonicMs();
        if (!onEvent(event)) watcher.close();
        this.#onEvent?.();
      };
      watcher.on("change", (event, name) =>
        handle({ kind: event === "rename" ? "name" : "content", path: join(path, String(name)) }),
      );
      return watcher.on("error", () => handle());
    } catch (error) {
      if (errorCode(error) === undefined) throw error;
      // The path is missing, access is denied, or no inotify watches are left. Polling finds the changes instead.
      if (!this.#isWarned)
        this.#logger.debug(
          { path, reason: errorMessage(error) },
          "cannot watch path, falling back to polling",
        );
      this.#isWarned = true;
      return errorCode(error) === "ENOSPC" || errorCode(error) === "EMFILE" ? "exhausted" : "failed";
    }
  }

  /** Polls the mtimes of the directories whose watch has ended. */
  async #checkNames(): Promise<void> {
    this.#isCheckingNames = true;
    while (this.#endedFolders.size > 0) {
      const everyMs = this.#endedFolders.size < MANY_BUSY.folders ? NAMES_CHECK_MS : MANY_BUSY.checkMs;
      await this.#clock.sleep(untilGridMs(this.#clock, everyMs));
      for (const [path, fromMs] of this.#endedFolders) {
        const folder = this.#folders.get(path);
        if (folder === undefined) continue;
        const mtimeNs = statOf(path)?.mtimeNs;
        // Any other change is reported by the new watch.
        if (mtimeNs === undefined) this.#notify(folder, { kind: "names", path });
        const isBusyNoMore = fromMs > 0 && isFollowed(folder);
        if (mtimeNs === undefined || mtimeNs !== folder.changedAtNs || isBusyNoMore) this.#open(path, folder);
      }
    }
    this.#isCheckingNames = false;
  }

  #checkForNewNames(path: string, folder: Folder): void {
    const stats = statOf(path);
    // The new watch reports the deletion.
    if (stats === undefined) return;
    const { mtimeNs, mtimeMs } = stats;
    folder.watched = { key: keyOf(stats), sinceMs: this.#clock.monotonicMs() };
    if (mtimeNs !== folder.changedAtNs) this.#notify(folder, { kind: "names", path });
    const isSettled = this.#clock.wallMs() - Number(mtimeMs) >= KERNEL_TICK_MS;
    folder.changedAtNs = isSettled ? mtimeNs : undefined;
  }

  /** Returns whether a tick follows. */
  #notify(folder: Folder, hint: Hint): boolean {
    let isTickDue = false;
    for (const target of folder.targets) if (target.hint(hint)) isTickDue = true;
    return isTickDue;
  }
}

function isFollowed({ targets }: Folder): boolean {
  return targets.values().some((target) => target.followsWrites ?? true);
}
