// What else is in a log's directory. A listing costs a stat for each file, so in a watched directory one listing serves for a
// minute, and inotify's events name what has changed since.

import { basename, dirname } from "node:path";
import { unlessSystemError } from "../../../../base/errors.ts";
import { statFile } from "../../../../base/fs/file-stats.ts";
import {
  isCompressedName,
  keysOfLog,
  keysOfRotated,
  uncompressedPath,
} from "../../../../base/patterns/rotated-names.ts";
import { hasChangedSince, SUBFOLDERS_MAX } from "../../../files/directory-cache.ts";
import { fileKeyOf, msOf } from "../../../files/times.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import type { Hint } from "../discovery/hints.ts";
import type { NameLog } from "../discovery/name-log.ts";
import type { Stream } from "../stream/stream.ts";
import type { SourceContext } from "./context.ts";
import type { TaskWatches } from "./watch-list.ts";

/**
 * A directory with more files is left to the search, which yields to the event loop. The limit is lower if each scan would have
 * to index them again.
 */
const FILES_MAX = { watched: 20_000, unwatched: 1_000 } as const;
/** A listing is dropped after this time or this many events, which bounds the memory for deleted names and quiet directories. */
const KEPT = { ms: 60_000, events: 10_000 } as const;

interface Folder {
  /** Whether events have reported each change of its names since `sinceMs`, which is monotonic. */
  readonly isWatched: boolean;
  readonly sinceMs: number;
  events: number;
  /** `unusable`: it has too many files, or a name that can't be read. */
  listing: "none" | "complete" | "unusable";
  /** They have no complete watch, so only their timestamps show a change. A deleted one stays. */
  readonly subfolders: Set<string>;
  /** Those of the listing, of later events, and of the entry's logs that were in it. A deleted name stays. */
  readonly names: NameIndex;
  /** The files that may be suspects. */
  readonly unchecked: Set<string>;
}

/** What the current scan knows. */
export interface Known<Match = unknown> {
  /** By file key. */
  readonly matches: ReadonlyMap<string, Match>;
  /** A search has seen the files that last changed before this time, in milliseconds since the Unix epoch. */
  readonly searchedAtMs: number;
}

interface Task {
  readonly context: SourceContext;
  readonly watches: TaskWatches | undefined;
  readonly names: NameLog;
  openAs(key: string): Stream | undefined;
}

export class Neighbors {
  readonly #task: Task;
  readonly #folders = new Map<string, Folder>();
  readonly #wanted = new Set<string>();
  #watched: ReadonlySet<string> | undefined;

  constructor(task: Task) {
    this.#task = task;
  }

  add(hint: Hint): void {
    if (hint.kind === "overflow") this.#folders.clear();
    if (hint.kind === "names") this.#folders.delete(hint.path);
    if (hint.kind !== "name") return;
    const path = dirname(hint.path);
    const folder = this.#folders.get(path);
    if (folder === undefined) return;
    if (hint.isFolder === true) folder.subfolders.add(hint.path);
    else {
      folder.names.add(hint.path);
      folder.unchecked.add(hint.path);
    }
    if (++folder.events > KEPT.events) this.#folders.delete(path);
  }

  /** Sets the directories whose events are complete. */
  setWatched(folders: ReadonlySet<string> | undefined): void {
    this.#watched = folders;
    this.prune();
  }

  /** Call this after a scan's last question. */
  prune(): void {
    const nowMs = this.#task.context.deps.clock.monotonicMs();
    for (const [path, { isWatched, sinceMs }] of this.#folders)
      if (!isWatched || this.#watched?.has(path) !== true || nowMs - sinceMs > KEPT.ms)
        this.#folders.delete(path);
  }

  /**
   * Whether the directory has nothing that a search might take for a rotated file or the original of the log with these names. That
   * means no related name, and only active logs, the scan's matches and old files. False if in doubt.
   */
  async isIsolatedIn(path: string, names: ReadonlySet<string>, known: Known): Promise<boolean> {
    await this.#list(path, known.matches);
    const folder = this.#listed(path);
    if (folder === undefined || folder.subfolders.size > 0) return false;
    for (const file of folder.unchecked) {
      if (this.#isSuspect(file, folder, known)) return false;
      folder.unchecked.delete(file);
    }
    return !folder.names.hasRelativeOf(names);
  }

  /** Whether one of the names looks like a rotated name of a log of this directory, or the other way round. It lists no directory. */
  hasRelatedLog(path: string, names: ReadonlySet<string>): boolean {
    return this.#folderAt(path)?.names.hasRelativeOf(names) ?? true;
  }

  /**
   * For a log whose directory is too large to be read at once: false if no file there is named after it, and no subdirectory has
   * changed since its creation. It reads the queued events. Without a listing it is true, and the next full scan makes one.
   */
  mayHaveCopyOf({ path, folder: movedTo, birthtimeNs }: Checkpoint): boolean {
    const { entry, deps } = this.#task.context;
    const folder = dirname(path);
    const hasOtherFolders = movedTo !== undefined || entry.rotated !== undefined;
    if (hasOtherFolders || this.#watched?.has(folder) !== true) return true;
    const listed = this.#listed(folder);
    if (listed === undefined) this.#wanted.add(folder);
    if (listed === undefined || listed.subfolders.size > SUBFOLDERS_MAX) return true;
    const hasChanged = (subfolder: string) =>
      deps.scans.mounts.refusalBehind(subfolder) === undefined &&
      hasChangedSince(subfolder, msOf(birthtimeNs));
    return listed.names.hasRelativeOf(new Set([path])) || listed.subfolders.values().some(hasChanged);
  }

  /** Call this in each full scan. */
  async listWanted(matches: Known["matches"]): Promise<void> {
    for (const folder of this.#wanted) {
      this.#wanted.delete(folder);
      await this.#list(folder, matches);
    }
  }

  /** Undefined unless all its names are known as of now. */
  #listed(path: string): Folder | undefined {
    if (this.#folders.get(path)?.isWatched === true) this.#task.watches?.drain();
    const folder = this.#folders.get(path);
    return folder?.listing === "complete" ? folder : undefined;
  }

  #folderAt(path: string): Folder | undefined {
    const known = this.#folders.get(path);
    if (known !== undefined) return known;
    const { entry, deps } = this.#task.context;
    const isWatched = this.#watched?.has(path) === true;
    const logs = [...deps.checkpoints.ofFolder(path)].filter((one) => one.entry === entry.path);
    if (logs.length > filesMax({ isWatched })) return undefined;
    const folder: Folder = {
      isWatched,
      sinceMs: deps.clock.monotonicMs(),
      events: 0,
      listing: "none",
      subfolders: new Set(),
      names: new NameIndex(),
      unchecked: new Set(),
    };
    for (const log of logs) folder.names.add(log.path);
    this.#folders.set(path, folder);
    return folder;
  }

  async #list(path: string, matches: Known["matches"]): Promise<void> {
    const folder = this.#folderAt(path);
    if (folder?.listing !== "none") return;
    const {
      files,
      folders,
      isComplete,
      vanished = [],
    } = await this.#task.context.deps.scans.folders.list(path);
    // An event follows for each name that has vanished from a watched directory.
    const isTooUnsure = files.size > filesMax(folder) || (!folder.isWatched && vanished.length > 0);
    for (const subfolder of folders) folder.subfolders.add(subfolder);
    folder.listing = isComplete && !isTooUnsure ? "complete" : "unusable";
    if (folder.listing === "unusable") return;
    for (const [ino, file] of files) {
      for (const name of [file.path, ...(file.otherPaths ?? [])]) folder.names.add(name);
      if (!this.#isLog(file.path, fileKeyOf({ ...file, ino }), matches)) folder.unchecked.add(file.path);
    }
  }

  #isSuspect(path: string, { isWatched }: Folder, { matches, searchedAtMs }: Known): boolean {
    if (this.#task.context.deps.scans.mounts.refusalBehind(path) !== undefined) return true;
    const stats = unlessSystemError(() => statFile(path) ?? ("gone" as const));
    if (stats === undefined) return true;
    if (stats === "gone") return !isWatched;
    if (isWatched && msOf(stats.ctimeNs) < searchedAtMs) return false;
    return !this.#isLog(path, fileKeyOf(stats), matches);
  }

  #isLog(path: string, key: string, matches: Known["matches"]): boolean {
    const open = this.#task.openAs(key);
    if (matches.has(key) || (open?.isActive === true && open.logPath === path)) return true;
    // The next scan decides about a log that was created during this one.
    const tracked = this.#task.names.at(path);
    return tracked?.state === "named" && tracked.arrival === "created" && tracked.logPath === path;
  }
}

function filesMax({ isWatched }: Pick<Folder, "isWatched">): number {
  return isWatched ? FILES_MAX.watched : FILES_MAX.unwatched;
}

const SEVERAL = Symbol("several paths");

/** Answers `isNamedAfter` for many paths at once. */
class NameIndex {
  readonly #byLogKey = new Map<string, string | typeof SEVERAL>();
  readonly #byRotatedKey = new Map<string, string | typeof SEVERAL>();
  /** The keys are computed at the next question, which most directories never get. */
  readonly #unindexed = new Set<string>();

  add(path: string): void {
    this.#unindexed.add(path);
  }

  hasRelativeOf(names: ReadonlySet<string>): boolean {
    for (const path of this.#unindexed) {
      const ofArchive = isCompressedName(path) ? [basename(uncompressedPath(path))] : [];
      index(this.#byLogKey, keysOfLog(path), path);
      index(this.#byRotatedKey, [...ofArchive, ...keysOfRotated(path)], path);
    }
    this.#unindexed.clear();
    const found = [...names].flatMap((name) => [
      ...keysOfRotated(name).flatMap((key) => this.#byLogKey.get(key) ?? []),
      ...keysOfLog(name).flatMap((key) => this.#byRotatedKey.get(key) ?? []),
    ]);
    return found.some((path) => path === SEVERAL || !names.has(path));
  }
}

function index(byKey: Map<string, string | typeof SEVERAL>, keys: readonly string[], path: string): void {
  for (const key of keys) byKey.set(key, (byKey.get(key) ?? path) === path ? path : SEVERAL);
}
