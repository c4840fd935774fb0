// Follows files from name to name by inotify's events, from when they match an entry until the agent has opened them.
// It is pure: scan/name-evidence.ts compares it with the disk.

import { basename, dirname, join } from "node:path";
import {
  formerPaths,
  isCompressedName,
  isNamedAfter,
  unambiguousActivePaths,
  uncompressedPath,
} from "../../../../base/patterns/rotated-names.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import type { Hint, NameHint } from "./hints.ts";

/** The default length of the kernel's queue. Only scans find the files beyond it. */
export const TRACKED_FILES_MAX = 16_384;
const RENAMED_FOLDERS_MAX = 256;

/** `sed -i` and `perl -i` write a file's next version under such a name. */
const EDITED_COPY = /^(?:sed|XX)[A-Za-z0-9]{6}$/;

/** Such a file is no log, even if a wide glob matches it. Keep the list in docs/reference/losses.md the same. */
const TEMPORARY_NAMES = [
  // Vim and nano. Vim tests a directory with 4913, and adds 123 while the name is taken.
  /^\..*\.sw[a-px]x?$|^(?:4913|5036|5159)$|~$/,
  // Emacs and GNOME's editors.
  /^\.#|^#.*#$|^\.goutputstream-/,
  EDITED_COPY,
  // rsync.
  /^\..+\.[A-Za-z0-9]{6}$/,
  // Atomic writes, locks and sockets.
  /^\.tmp|\.(?:tmp|temp|new|lock|lck|pid|sock|socket)$/,
  // mktemp, Python's tempfile and SQLite.
  /^tmp\.[A-Za-z0-9]{10}$|^tmp[a-z0-9_]{8}$|\.(?:db|sqlite3?)-(?:journal|wal|shm)$/,
];

type Whereabouts =
  /** It is at `path`. */
  | "named"
  /** It was at `path`, and later events may be missing, or it may have been archived and emptied there. */
  | "unsure"
  /** It has left `path` for an unknown place, where a search may find it. */
  | "moved"
  /** It was deleted at `path`, and a search may find its archive. */
  | "archived"
  | "deleted";

export interface TrackedFile {
  /** The matching path at which it was written. */
  logPath: string;
  /** Its last known name. */
  path: string;
  state: Whereabouts;
  /** How it got to `logPath`. `earlier`: before the last scan, so it has a checkpoint unless the entry skips it. */
  arrival: "created" | "renamed" | "earlier";
  /** The path from which it was renamed to a matching one, or empty. */
  readonly renamedFrom: string;
  /** The path that was created just before this file, which may be a hard link to it. */
  possibleTarget?: string | undefined;
  /** A scan has found it in a directory that had no watch yet, so no event may have shown its archive. */
  wasListed?: boolean;
  hasArchive: boolean;
  /** The present path of the archive that was created under its name plus an extension. */
  ownArchive?: string | undefined;
  /** Set if its directory has left the path: when that directory got its watch, in milliseconds since the Unix epoch. */
  folderWatchedAtMs?: number | undefined;
  /** The numbers of its first and last event. */
  readonly firstEvent: number;
  lastEvent: number;
}

interface RenamedFolder {
  readonly from: string;
  readonly to: string;
  readonly event: number;
}

export interface PathRules {
  isLog(path: string): boolean;
  isContainerLog(path: string): boolean;
  /** Whether the path is named after a known log, as `app.0.log` is after `app.log`. Only a search can tell what is there. */
  mayBeRotated(path: string): boolean;
}

export class NameLog {
  /** The number of the last event. */
  events = 0;
  /** The next task of the entry replaces them. */
  rules: PathRules;
  /** No event is older. In milliseconds since the Unix epoch. */
  readonly startedAtMs: number;
  /** By checkpoint: the number of its file's first event. The map is here because the entry's next task inherits this log. */
  readonly firstEvents = new WeakMap<Checkpoint, number>();
  readonly #files = new Set<TrackedFile>();
  readonly #byPath = new Map<string, TrackedFile>();
  /** The files that have an archive, by its path without the extension. */
  readonly #byArchiveSource = new Map<string, TrackedFile>();
  readonly #byOwnArchive = new Map<string, TrackedFile>();
  /** By log path. An item stays while any file of that log is tracked. */
  readonly #newest = new Map<string, TrackedFile>();
  /** By cookie: the renames whose second half has not come. */
  readonly #renames = new Map<number, { readonly from: string; readonly files: readonly TrackedFile[] }>();
  /** By log path: the files that were renamed out of the watched directories. A new rotated name of the log may be their return. */
  readonly #departed = new Map<string, Set<TrackedFile>>();
  /** The last renames of directories, oldest first. */
  readonly #renamedFolders: RenamedFolder[] = [];
  /** The cookie of the last rename of a temporary file. */
  #atomicWrite: number | undefined;
  #lastCreated: string | undefined;
  /** The first half of the last rename. `archiveOf` is the file whose own archive it has moved. */
  #lastMovedFrom:
    | { readonly cookie: number; readonly path: string; readonly archiveOf: TrackedFile | undefined }
    | undefined;
  /** By directory: since when no event is missing, in milliseconds since the Unix epoch. */
  #completeSinceMs = new Map<string, number>();

  constructor(rules: PathRules, nowMs: number) {
    this.rules = rules;
    this.startedAtMs = nowMs;
  }

  /** Oldest first. */
  get files(): ReadonlySet<Readonly<TrackedFile>> {
    return this.#files;
  }

  /** The other directories that files were renamed to. They must stay watched. */
  get folders(): readonly string[] {
    return [...this.#files].flatMap(({ path, logPath }) =>
      path === logPath || dirname(path) === dirname(logPath) ? [] : dirname(path),
    );
  }

  at(path: string): Readonly<TrackedFile> | undefined {
    return this.#byPath.get(path);
  }

  /** The last file that was created at the path, even if it is accounted for. */
  newestOf(logPath: string): Readonly<TrackedFile> | undefined {
    return this.#newest.get(logPath);
  }

  /** Whether the file was renamed from this directory to one that is not watched, and can't have come back. */
  hasLeft(file: TrackedFile, folder: string): boolean {
    return dirname(file.path) === folder && this.#departed.get(file.logPath)?.has(file) === true;
  }

  /** Where else a file may be. The watches below a renamed directory report names under its former path until the next scan. */
  pathsAfterRenames(path: string): readonly string[] {
    // Each directory that had the path may be the one, and follows its own renames.
    let paths: readonly string[] = [];
    for (const { from, to } of this.#renamedFolders) {
      const isBelow = (one: string) => one.startsWith(`${from}/`);
      const before = isBelow(path) && !paths.includes(path) ? [...paths, path] : paths;
      paths = before.map((one) => (isBelow(one) ? to + one.slice(from.length) : one));
    }
    return paths;
  }

  /** Sets the directories whose watches report every change of a name. */
  setCompleteFolders(folders: readonly string[], nowMs: number): void {
    this.#completeSinceMs = new Map(folders.map((one) => [one, this.#completeSinceMs.get(one) ?? nowMs]));
  }

  /** Whether every file that got this path since `sinceMs` is tracked, and will be shipped or reported. */
  accountsForAllAt(path: string, sinceMs: number): boolean {
    // A file with a rotated name may be taken for another log's backup.
    if (!this.rules.isLog(path) || isCompressedName(path) || unambiguousActivePaths(path).length > 0)
      return false;
    return (this.#completeSinceMs.get(dirname(path)) ?? Number.POSITIVE_INFINITY) <= sinceMs;
  }

  add(hint: Hint): void {
    if (hint.kind === "content") return;
    this.events += 1;
    if (hint.kind === "name") {
      this.#change(hint);
      return;
    }
    if (hint.kind === "overflow") {
      this.#completeSinceMs.clear();
      this.#departed.clear();
    } else this.#completeSinceMs.delete(hint.path);
    for (const file of this.#byPath.values()) {
      if (hint.kind === "names" && dirname(file.path) !== hint.path) continue;
      file.state = "unsure";
      if (hint.kind === "names" && this.pathsAfterRenames(file.path).length === 0)
        file.folderWatchedAtMs ??= hint.watchedAtMs;
    }
  }

  /**
   * Tracks files that were created before their directory had a watch. Call this when all events are read, and pass only files
   * without a checkpoint. `whereIs` says whether the file is still there, may have been renamed or archived, or is gone with its directory.
   */
  listed(paths: readonly string[], whereIs: (path: string) => "named" | "moved" | "deleted"): void {
    if (paths.length === 0) return;
    const tracked = new Set(this.#files.values().flatMap(({ path, logPath }) => [path, logPath]));
    for (const path of paths) {
      if (tracked.has(path) || isCompressedName(path)) continue;
      this.events += 1;
      const file = this.#track(path, "created");
      if (file === undefined) continue;
      file.wasListed = true;
      const state = whereIs(path);
      if (state === "moved") this.loseTrack(file);
      if (state === "deleted") this.#delete(path);
    }
  }

  /** The scan saw the file at this path before it read the events, and has now opened it there. So the events are about that file. */
  opened(path: string): void {
    const file = this.#byPath.get(path);
    if (file !== undefined) this.remove(file);
  }

  /** Call this when the file is accounted for. */
  remove(file: TrackedFile): void {
    this.#files.delete(file);
    this.#forgetDeparture(file);
    if (this.#byPath.get(file.path) === file) this.#byPath.delete(file.path);
  }

  /** Call this when the file is not where the events say, or can't be shipped from there. */
  loseTrack(file: TrackedFile): void {
    this.#byPath.delete(file.path);
    file.state = "moved";
  }

  /** Call this when the file is still at its log's path, and only a scan with a search can account for it. */
  leaveToScan(file: TrackedFile): void {
    file.state = "unsure";
  }

  /** Forgets the renames and the archives of removed files, and the renames of directories up to the event `scannedEvents`. */
  prune(scannedEvents: number): void {
    const isNeeded = ({ from, event }: RenamedFolder) =>
      event > scannedEvents || this.#byPath.keys().some((path) => path.startsWith(`${from}/`));
    const firstNeeded = this.#renamedFolders.findIndex(isNeeded);
    this.#renamedFolders.splice(0, firstNeeded < 0 ? this.#renamedFolders.length : firstNeeded);
    for (const index of [this.#byOwnArchive, this.#byArchiveSource])
      for (const [path, file] of index) if (!this.#files.has(file)) index.delete(path);
    const logs = new Set(this.#files.values().map(({ logPath }) => logPath));
    for (const path of this.#newest.keys()) if (!logs.has(path)) this.#newest.delete(path);
    for (const [cookie, { files }] of this.#renames)
      if (!files.some((file) => this.#files.has(file))) this.#renames.delete(cookie);
  }

  #change({ path, change, isFolder = false, cookie = 0 }: NameHint): void {
    const compressed = this.#byOwnArchive.get(path);
    this.#byOwnArchive.delete(path);
    if (compressed !== undefined) compressed.ownArchive = undefined;
    if (change === "moved-from") this.#beginRename(path, { cookie, isFolder }, compressed);
    else if (change === "moved-to") this.#endRename(path, { cookie, isFolder });
    else if (change !== undefined && !isFolder) {
      this.#delete(path);
      if (change === "created") this.#create(path);
      else this.#reclaimArchive(path);
    }
  }

  /** multilog renames `current` to `previous`, links that to its final name, and unlinks it. Any other link looks like a copy. */
  #create(path: string): void {
    const previous = this.#byPath.get(join(dirname(path), "previous"));
    const isFinalName =
      previous?.state === "named" &&
      !isCompressedName(path) &&
      unambiguousActivePaths(path).includes(join(dirname(path), "current"));
    if (isFinalName) {
      this.#byPath.delete(previous.path);
      this.#place(previous, path);
    } else {
      const file = this.#track(path, "created");
      if (file !== undefined) {
        file.possibleTarget = this.#lastCreated;
        this.#newest.set(path, file);
      }
    }
    this.#lastCreated = path;
  }

  #beginRename(
    from: string,
    { cookie, isFolder }: Required<Pick<NameHint, "cookie" | "isFolder">>,
    archiveOf: TrackedFile | undefined,
  ): void {
    const files = isFolder
      ? [...this.#byPath.values().filter(({ path }) => path.startsWith(`${from}/`))]
      : [this.#byPath.get(from) ?? this.#track(from, "earlier") ?? []].flat();
    // Each path to a directory repeats its events, and the file is followed under the first.
    if (this.#renames.has(cookie)) {
      for (const file of files) this.remove(file);
      return;
    }
    const followed = files.filter(({ state }) => state === "named");
    if (followed.length > 0) this.#renames.set(cookie, { from, files: followed });
    for (const file of followed) this.#departed.getOrInsertComputed(file.logPath, () => new Set()).add(file);
    for (const file of files) {
      this.loseTrack(file);
      file.lastEvent = this.events;
    }
    if (isTemporaryName(from)) this.#atomicWrite = cookie;
    this.#lastMovedFrom = { cookie, path: from, archiveOf };
  }

  #endRename(to: string, { cookie, isFolder }: Required<Pick<NameHint, "cookie" | "isFolder">>): void {
    const { from = "", files = [] } = this.#renames.get(cookie) ?? {};
    this.#renames.delete(cookie);
    const replaced = this.#byPath.get(to);
    const { path: source, archiveOf } = this.#lastMovedFrom?.cookie === cookie ? this.#lastMovedFrom : {};
    if (archiveOf !== undefined) this.#setOwnArchive(archiveOf, to);
    if (isFolder && source !== undefined) this.#renamedFolders.push({ from: source, to, event: this.events });
    if (this.#renamedFolders.length > RENAMED_FOLDERS_MAX) this.#renamedFolders.shift();
    // An atomic write replaces a file with its next version. But Podman rotates a log by renaming an empty file onto it.
    const isRotation = source === `${to}.tmp` && this.rules.isContainerLog(to);
    const isVersion = !isRotation && (replaced?.arrival === "renamed" || cookie === this.#atomicWrite);
    if (replaced?.logPath === to && isVersion) this.remove(replaced);
    else this.#delete(to);
    const followed = files.filter((file) => this.#files.has(file));
    if (followed.length === 0 && !isFolder) this.#track(to, "renamed", source);
    for (const file of followed) this.#place(file, to + file.path.slice(from.length));
  }

  #forgetDeparture(file: TrackedFile): void {
    const ofLog = this.#departed.get(file.logPath);
    if (ofLog?.delete(file) === true && ofLog.size === 0) this.#departed.delete(file.logPath);
  }

  #place(file: TrackedFile, path: string): void {
    this.#forgetDeparture(file);
    this.#delete(path);
    Object.assign(file, { path, state: "named", lastEvent: this.events });
    this.#byPath.set(path, file);
    if (!this.rules.isLog(path) || this.#isRotation(file.logPath, path)) return;
    file.logPath = path;
    if (file.arrival === "created") file.arrival = "renamed";
  }

  /** `app.1.log` may be the rotated file of a log `app.0.log`, or both names may be those of a renumbered `app.log`. */
  #isRotation(log: string, to: string): boolean {
    return isNamedAfter(to, { log }) && (formerPaths(to).includes(log) || !this.rules.mayBeRotated(log));
  }

  #track(path: string, arrival: TrackedFile["arrival"], renamedFrom = ""): TrackedFile | undefined {
    // A file that is created beside a departed log's successor may be a copy of that successor. A renumbered file was here before.
    if (this.#departed.size > 0 && arrival !== "earlier")
      for (const log of formerPaths(path))
        if (arrival === "renamed" ? !formerPaths(renamedFrom).includes(log) : !this.#byPath.has(log))
          this.#departed.delete(log);
    if (isCompressedName(path)) {
      this.#noteArchive(path, arrival);
      return undefined;
    }
    if (this.#files.size >= TRACKED_FILES_MAX) {
      this.#completeSinceMs.clear();
      return undefined;
    }
    if (!this.rules.isLog(path)) return undefined;
    const numbers = { firstEvent: this.events, lastEvent: this.events };
    const file: TrackedFile = {
      logPath: path,
      path,
      state: "named",
      arrival,
      renamedFrom,
      hasArchive: false,
      ...numbers,
    };
    this.#files.add(file);
    this.#byPath.set(path, file);
    return file;
  }

  /** Logging libraries compress `app.log` straight into `app.log.1.gz`, whereas gzip keeps the name. */
  #noteArchive(archive: string, arrival: TrackedFile["arrival"]): void {
    const sources = arrival === "created" ? unambiguousActivePaths(archive) : [uncompressedPath(archive)];
    const [original] = sources.flatMap((path) => this.#byPath.get(path) ?? []);
    if (original === undefined) return;
    original.hasArchive = true;
    this.#byArchiveSource.set(uncompressedPath(archive), original);
    if (arrival === "created" && uncompressedPath(archive) === original.path)
      this.#setOwnArchive(original, archive);
  }

  #setOwnArchive(file: TrackedFile, archive: string): void {
    file.ownArchive = archive;
    this.#byOwnArchive.set(archive, file);
  }

  /** If `app.log.1` is deleted after `app.log.1.gz` has appeared, that archive is not of `app.log`. */
  #reclaimArchive(path: string): void {
    const file = this.#byArchiveSource.get(path);
    this.#byArchiveSource.delete(path);
    if (file === undefined || file.path === path) return;
    file.hasArchive = false;
    if (file.state === "archived" && file.path === file.logPath) file.state = "deleted";
  }

  #delete(path: string): void {
    const file = this.#byPath.get(path);
    if (file === undefined) return;
    this.#byPath.delete(path);
    file.lastEvent = this.events;
    // An editor keeps the old version under this name until it has written the new one.
    if (path === `${file.logPath}~`) this.remove(file);
    else if (file.state === "unsure") file.state = "moved";
    // A rotated file may be compressed into a directory that is not watched.
    else file.state = file.hasArchive || path !== file.logPath ? "archived" : "deleted";
  }
}

export function isTemporaryName(path: string): boolean {
  const name = basename(path);
  return TEMPORARY_NAMES.some((pattern) => pattern.test(name));
}

export function isEditedCopyName(path: string): boolean {
  return EDITED_COPY.test(basename(path));
}
