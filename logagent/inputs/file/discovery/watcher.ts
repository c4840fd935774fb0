import { type FSWatcher, statSync, watch } from "node:fs";
import { dirname, join } from "node:path";
import { type Clock, untilGridMs } from "../../../../base/async/clock.ts";
import { errorMessage, unlessSystemError } from "../../../../base/errors.ts";
import type { Logger } from "../../../../base/log/logger.ts";
import { keyOf } from "../../../state/checkpoints/checkpoint.ts";
import { statOf } from "../fs/stat.ts";
import { KERNEL_TICK_MS } from "../fs/times.ts";

/** One task watches at most this many directories. Changes in the others are noticed one tick later. */
export const WATCHED_FOLDERS_MAX = 64;

/** The names of a busy directory are checked this often. */
const NAMES_CHECK_MS = 100;
/** The same, if there are at least this many busy directories. */
const MANY_BUSY = { folders: 16, checkMs: 250 };
/** A busy directory is watched again after this long, because its writes may have ended. */
const BUSY_MS = 10_000;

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
  hint(hint: Hint): void;
  /** Whether it wants hints for writes in this directory now. By default it does. */
  followsWritesIn?(folder: string): boolean;
}

interface Folder {
  readonly targets: Set<HintTarget>;
  watcher?: FSWatcher | undefined;
  /** The kernel's time of the last added or removed name. Undefined: the time is not reliable. */
  changedAtNs?: bigint | undefined;
  /** The identity of the watched directory, and when the watch started in monotonic milliseconds. */
  watched?: { readonly key: string; readonly sinceMs: number };
}

/**
 * Watches directories with inotify for all tasks of an agent. Events are only hints: no line depends on them. A watch ends at
 * its first event and `watchAgain` restarts it, so a busy file costs one event per tick, not one per write. The directory's
 * mtime reveals names that were added or removed between two watches.
 *
 * Node can't watch for new names without also waking for each write. So if no target wants to hear of writes, a written
 * directory is *busy*: it has no watch, and its mtime is polled. Its silent files get watches of their own.
 */
export class DirectoryWatcher {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #folders = new Map<string, Folder>();
  readonly #wanted = new Map<HintTarget, readonly string[]>();
  /** Directories whose watch has ended with an event. */
  readonly #ended = new Set<string>();
  /** Busy directories, each with the time when it is watched again. */
  readonly #busy = new Map<string, number>();
  readonly #fileWatches = new Map<HintTarget, Map<string, FSWatcher>>();
  #isCheckingBusy = false;
  #isWarned = false;
  /** All watches share one kernel queue, so one directory's events may have overflowed it for another. */
  #lastEventAtMs = 0;

  constructor(options: { readonly clock: Clock; readonly logger: Logger }) {
    this.#clock = options.clock;
    this.#logger = options.logger;
  }

  /** Sets the directories that `target` gets hints for. Retries those that could not be watched before. */
  watch(target: HintTarget, folders: readonly string[]): void {
    const wanted = folders.length > WATCHED_FOLDERS_MAX ? folders.slice(0, WATCHED_FOLDERS_MAX) : folders;
    const before = this.#wanted.get(target) ?? [];
    this.#wanted.set(target, wanted);
    for (const path of before) if (!wanted.includes(path)) this.#leave(target, path);
    for (const path of wanted) {
      const folder = this.#folders.get(path) ?? { targets: new Set() };
      this.#folders.set(path, folder);
      folder.targets.add(target);
      if (folder.watcher === undefined && !this.#ended.has(path) && !this.#busy.has(path))
        this.#open(path, folder);
    }
  }

  /** Sets the files whose next write `target` gets a hint for, even if their directories are busy. */
  watchFiles(target: HintTarget, paths: Iterable<string>): void {
    const watches = this.#fileWatches.get(target) ?? new Map<string, FSWatcher>();
    if (this.#busy.size + watches.size === 0) return;
    const wanted = new Set(paths);
    for (const [path, watcher] of watches) if (!wanted.has(path) && watches.delete(path)) watcher.close();
    for (const path of wanted)
      if (!watches.has(path) && this.#busy.has(dirname(path))) this.#watchFile(target, path, watches);
    if (watches.size > 0) this.#fileWatches.set(target, watches);
    else this.#fileWatches.delete(target);
  }

  /** Stops all hints to `target`. */
  forget(target: HintTarget): void {
    this.watchFiles(target, []);
    for (const path of this.#wanted.get(target) ?? []) this.#leave(target, path);
    this.#wanted.delete(target);
  }

  /** Restarts the watches that have ended. Sends a hint if names were added or removed meanwhile. */
  watchAgain(): void {
    for (const path of this.#ended) {
      const folder = this.#folders.get(path);
      if (folder !== undefined) this.#open(path, folder);
    }
    this.#ended.clear();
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
    this.#ended.delete(path);
    this.#busy.delete(path);
  }

  #open(path: string, folder: Folder): void {
    try {
      const watcher = watch(path, { persistent: false });
      watcher.on("change", (event, name) => {
        this.#end(path, folder, watcher);
        const kind = event === "rename" ? "name" : "content";
        this.#notify(folder, { kind, path: join(path, String(name)) });
        if (kind === "content" && !isFollowed(path, folder) && this.#ended.delete(path)) this.#markBusy(path);
      });
      watcher.on("error", () => this.#end(path, folder, watcher));
      folder.watcher = watcher;
      this.#checkForNewNames(path, folder);
    } catch (error) {
      // The directory is missing, access is denied, or no inotify watches are left. Polling finds the changes instead.
      if (this.#isWarned) return;
      this.#isWarned = true;
      this.#logger.debug(
        { folder: path, reason: errorMessage(error) },
        "cannot watch directory, falling back to polling",
      );
    }
  }

  #end(path: string, folder: Folder, watcher: FSWatcher): void {
    watcher.close();
    this.#lastEventAtMs = this.#clock.monotonicMs();
    if (folder.watcher !== watcher) return;
    folder.watcher = undefined;
    this.#ended.add(path);
  }

  #watchFile(target: HintTarget, path: string, watches: Map<string, FSWatcher>): void {
    const watcher = unlessSystemError(() => watch(path, { persistent: false }));
    if (watcher === undefined) return;
    const end = () => {
      watcher.close();
      watches.delete(path);
      target.hint({ kind: "content", path });
    };
    watches.set(path, watcher.on("change", end).on("error", end));
  }

  #markBusy(path: string): void {
    this.#busy.set(path, this.#clock.monotonicMs() + BUSY_MS);
    if (!this.#isCheckingBusy) void this.#checkBusyFolders();
  }

  async #checkBusyFolders(): Promise<void> {
    this.#isCheckingBusy = true;
    while (this.#busy.size > 0) {
      const everyMs = this.#busy.size < MANY_BUSY.folders ? NAMES_CHECK_MS : MANY_BUSY.checkMs;
      await this.#clock.sleep(untilGridMs(this.#clock, everyMs));
      const nowMs = this.#clock.monotonicMs();
      for (const [path, untilMs] of this.#busy) {
        const folder = this.#folders.get(path);
        if (folder === undefined || (nowMs < untilMs && this.#staysBusy(path, folder))) continue;
        this.#busy.delete(path);
        this.#open(path, folder);
      }
    }
    this.#isCheckingBusy = false;
  }

  #staysBusy(path: string, folder: Folder): boolean {
    const mtimeNs = statOf(path)?.mtimeNs;
    // Any other change is reported by the new watch.
    if (mtimeNs === undefined) this.#notify(folder, { kind: "names", path });
    return mtimeNs !== undefined && mtimeNs === folder.changedAtNs && !isFollowed(path, folder);
  }

  #checkForNewNames(path: string, folder: Folder): void {
    const { mtimeNs, mtimeMs, dev, ino } = statSync(path, { bigint: true });
    folder.watched = { key: keyOf({ dev, ino }), sinceMs: this.#clock.monotonicMs() };
    if (mtimeNs !== folder.changedAtNs) this.#notify(folder, { kind: "names", path });
    const isSettled = this.#clock.wallMs() - Number(mtimeMs) >= KERNEL_TICK_MS;
    folder.changedAtNs = isSettled ? mtimeNs : undefined;
  }

  #notify(folder: Folder, hint: Hint): void {
    for (const target of folder.targets) target.hint(hint);
  }
}

function isFollowed(path: string, { targets }: Folder): boolean {
  return targets.values().some((target) => target.followsWritesIn?.(path) ?? true);
}
