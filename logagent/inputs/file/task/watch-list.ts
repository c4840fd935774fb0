import { dirname, join } from "node:path";
import type { Abortable } from "../../../../base/async/abort.ts";
import { errorCode } from "../../../../base/errors.ts";
import { readFolder } from "../../../../base/fs/read-folder.ts";
import { hasChangedSince } from "../../../files/directory-cache.ts";
import { rotatedMatcher } from "../../../files/glob-walk.ts";
import type { MountTable } from "../../../files/mounts.ts";
import { FOLDER_SETTLED_MS, statOf } from "../../../files/stat.ts";
import type { FileWatch, FileWatches } from "../discovery/file-watches.ts";
import type { NameEvents } from "../discovery/hint-relays.ts";
import { SEARCH_MS } from "../discovery/scan-schedule.ts";
import { COPY_FOLDERS_MAX, OWN_FOLDERS_MAX } from "../discovery/watch-limits.ts";
import type { OpenFile } from "../registry/open-file.ts";
import type { SourceContext } from "./context.ts";

/** The priority of the watch of a growing file that may be truncated. That of any other file is its mtime. */
const EAGER_PRIORITY = Number.MAX_SAFE_INTEGER;
/** That of a silent container log, which no job starts over. Its watch only saves polls. */
const CONTAINER_PRIORITY = 0;
/** A directory counts as written for this long after a log in it has grown. */
const WRITTEN_MS = 30_000;

/** A task's view of the {@link Watcher}. */
export interface TaskWatches {
  readonly files: FileWatches;
  /** Those of the entry's previous task. */
  readonly inherited?: NameEvents | undefined;
  /** The watch of a file has ended. */
  onEnd(file: OpenFile, cause: "changed" | "revoked"): void;
  enter(folder: string): void;
  recheck(folder: string): void;
  admits(folders: ReadonlySet<string>): boolean;
  covers(folders: readonly string[]): boolean;
  drain(): void;
}

/** A directory in which a log has recently grown. */
interface WrittenFolder {
  readonly logPath: string;
  writtenAtMs: number;
  /** Where a `copytruncate` with `olddir` would copy its logs: its subdirectories, and where `rotated` has matches. */
  copyFolders: ReadonlySet<string>;
  refreshAtMs: number;
  /** `atWallMs` is in milliseconds since the Unix epoch. */
  listed?: { readonly subfolders: readonly string[]; readonly atWallMs: number };
}

/**
 * What a task watches besides the directories of its glob: files that are not steadily written or may be truncated, and the
 * directories that they may be copied to. Polls keep the list current, so it never walks all files.
 * Times are monotonic milliseconds.
 */
export class WatchList {
  /** Whether the file systems of the task raise an event for each write, as of the last scan. */
  isTrusted = false;
  readonly #context: SourceContext;
  readonly #events: TaskWatches | undefined;
  readonly #files = new Map<OpenFile, FileWatch>();
  /** The watches whose file was unchanged after they had started. */
  readonly #verified = new WeakSet<object>();
  readonly #written = new Map<string, WrittenFolder>();
  /** The last argument of `folders`, and the part of it that gets watches. */
  #pattern: Readonly<Record<"all" | "admitted", ReadonlySet<string>>> | undefined;
  /** The last result of `folders`. */
  #merged: readonly ReadonlySet<string>[] | undefined;

  constructor(context: SourceContext, events?: TaskWatches) {
    this.#context = context;
    this.#events = events;
  }

  /** The directories to watch, given those that would show a new file. */
  folders(all: ReadonlySet<string>): readonly ReadonlySet<string>[] {
    if (this.#pattern?.all !== all) {
      const fits = this.#events?.admits(all) !== false;
      this.#pattern = { all, admitted: fits ? all : new Set(all.values().take(OWN_FOLDERS_MAX)) };
      this.#merged = undefined;
    }
    if (this.#merged !== undefined) return this.#merged;
    const { admitted } = this.#pattern;
    const copyFolders = this.#written.values().flatMap((written) => written.copyFolders);
    const others = new Set([...this.#written.keys(), ...copyFolders]).difference(admitted);
    this.#merged = [admitted, new Set(others.values().take(COPY_FOLDERS_MAX))];
    return this.#merged;
  }

  /** The other directories whose logs may be copied to this one. */
  logFoldersOf(folder: string): readonly string[] {
    return [...this.#written.keys().filter((one) => this.#written.get(one)?.copyFolders.has(folder))];
  }

  /** Whether a directory is on the list for the sake of written logs. It may be one of the pattern's too. */
  warnsOfCopies(folder: string): boolean {
    return this.#written.has(folder) || this.logFoldersOf(folder).length > 0;
  }

  /** Call this after each poll. */
  polled(file: OpenFile, poll: { readonly atMs: number; readonly isWide: boolean }): void {
    if (this.#events === undefined) return;
    const { files, onEnd } = this.#events;
    const priority = this.#priorityOf(file, poll);
    const known = this.#files.get(file);
    if (priority === undefined) this.unwatch(file);
    else if (known !== undefined) files.setPriority(known, priority);
    else
      this.#files.set(
        file,
        files.add(file.fd, priority, (cause) => onEnd(file, cause)),
      );
  }

  /** Whether an event will report any write since the file's last poll. */
  verify(file: OpenFile): boolean {
    const watcher = this.#files.get(file)?.watcher;
    if (!this.isTrusted || watcher === undefined || file.hasChanged()) return false;
    this.#verified.add(watcher);
    return true;
  }

  /** Lets {@link rulesOutWrite} tell a `touch` from a write, also in a silent file that stays polled. */
  verifyOnce(file: OpenFile): void {
    const watcher = this.#files.get(file)?.watcher;
    if (watcher !== undefined && !this.#verified.has(watcher) && !file.hasChanged())
      this.#verified.add(watcher);
  }

  /** Whether the file was verified, and no `write` or truncation has followed. A write through `mmap` raises no event. */
  rulesOutWrite(file: OpenFile): boolean {
    this.#events?.drain();
    const watcher = this.#files.get(file)?.watcher;
    if (watcher === undefined || !this.#verified.has(watcher)) return false;
    // A symlink hides changes of names, but no write from the file's own watch.
    return this.isTrusted || this.#context.deps.scans.mounts.showsChangesIn(file.path ?? "");
  }

  /** Whether the file needs a watch of its own, and none is left. */
  lacksWatch(file: OpenFile): boolean {
    const known = this.#files.get(file);
    return (
      known !== undefined &&
      known.priority !== CONTAINER_PRIORITY &&
      this.#events?.files.isGranted(known) === false
    );
  }

  /** When the file must be polled to get its watch, if it does not grow until then. */
  watchDueMs(file: OpenFile, nowMs: number): number {
    const { pacing } = this.#context;
    const willNeedWatch =
      this.#events !== undefined && !this.#files.has(file) && !pacing.isSilent(file, nowMs);
    return willNeedWatch ? pacing.silentAtMs(file) : Number.POSITIVE_INFINITY;
  }

  /** Call this when a poll finds that a file has grown. */
  grown(file: OpenFile, nowMs: number): void {
    const { pacing, entry } = this.#context;
    if (pacing.everyMs === undefined || (entry.rotated === undefined && !pacing.isPlainLog(file))) return;
    const { logPath } = file.stream;
    const folder = dirname(logPath);
    const known = this.#written.get(folder);
    if (known !== undefined) known.writtenAtMs = nowMs;
    else if (this.#written.size < COPY_FOLDERS_MAX) {
      this.#written.set(folder, { logPath, writtenAtMs: nowMs, copyFolders: new Set(), refreshAtMs: nowMs });
      this.#merged = undefined;
    }
  }

  unwatch(file: OpenFile): void {
    const known = this.#files.get(file);
    if (known === undefined) return;
    this.#files.delete(file);
    this.#events?.files.delete(known);
  }

  isRefreshDue(nowMs: number): boolean {
    return this.#written.values().some(({ refreshAtMs }) => nowMs >= refreshAtMs);
  }

  /** Finds the copy folders of written directories, and drops those that fell silent. Rejects with the signal's reason. */
  async refresh({ signal }: Abortable): Promise<void> {
    const { entry, deps } = this.#context;
    const { mounts } = deps.scans;
    const declared = rotatedMatcher({ signal, mounts });
    const nowMs = deps.clock.monotonicMs();
    for (const [folder, written] of this.#written) {
      if (nowMs < written.refreshAtMs) continue;
      written.refreshAtMs = nowMs + SEARCH_MS;
      if (nowMs - written.writtenAtMs >= WRITTEN_MS) this.#written.delete(folder);
      else {
        const atWallMs = deps.clock.wallMs();
        if (
          written.listed === undefined ||
          hasChangedSince(folder, written.listed.atWallMs - FOLDER_SETTLED_MS)
        )
          written.listed = { subfolders: await listSubfolders(folder, { signal, mounts }), atWallMs };
        const rotated = await declared(entry.rotated, written.logPath);
        const found = [...rotated.folders, ...written.listed.subfolders].slice(0, COPY_FOLDERS_MAX);
        written.copyFolders = new Set(
          found.filter((one) => one !== folder && mounts.refusalBehind(one) === undefined),
        );
      }
      this.#merged = undefined;
    }
  }

  /** Undefined if the file needs no watch. Without an interval, a wide task would restart too many watches of growing files. */
  #priorityOf(file: OpenFile, poll: { readonly atMs: number; readonly isWide: boolean }): number | undefined {
    const { pacing } = this.#context;
    const isSilent = pacing.isSilent(file, poll.atMs);
    if (pacing.mayBeTruncated(file, poll.atMs)) return isSilent ? file.mtimeMs : EAGER_PRIORITY;
    if (isSilent) return pacing.isPlainLog(file) ? file.mtimeMs : CONTAINER_PRIORITY;
    // A file that grows between any two polls needs no event.
    const isAwaited = pacing.everyMs === undefined || file.grownAtMs < poll.atMs;
    return isAwaited && !poll.isWide && file.stream.isActive ? file.mtimeMs : undefined;
  }
}

/** Stats only symlinks. An unreadable directory has no subdirectories. */
async function listSubfolders(
  folder: string,
  { signal, mounts }: Abortable & { readonly mounts: MountTable },
): Promise<readonly string[]> {
  const leadsToFolder = (link: string) =>
    mounts.refusalBehind(link) === undefined && statOf(link)?.isDirectory();
  const found: string[] = [];
  try {
    for await (const entries of readFolder(folder)) {
      signal.throwIfAborted();
      for (const entry of entries)
        if (entry.isDirectory() || (entry.isSymbolicLink() && leadsToFolder(join(folder, entry.name))))
          found.push(join(folder, entry.name));
      if (found.length >= COPY_FOLDERS_MAX) break;
    }
  } catch (error) {
    if (signal.aborted || errorCode(error) === undefined) throw error;
  }
  return found.slice(0, COPY_FOLDERS_MAX);
}
