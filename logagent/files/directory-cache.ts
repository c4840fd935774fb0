import type { Dirent } from "node:fs";
import { dirname, join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { errorCode, unlessSystemError } from "../../base/errors.ts";
import { statFile } from "../../base/fs/file-stats.ts";
import { readFolder } from "../../base/fs/read-folder.ts";
import type { Checkpoint, FileIdentity } from "../state/checkpoints/checkpoint.ts";
import type { MountTable } from "./mounts.ts";
import { statOf } from "./stat.ts";
import { msOf } from "./times.ts";

/** The search for rotated files covers this many direct subdirectories of a log's directory. */
export const SUBFOLDERS_MAX = 100;
/** The cache holds this many directories. The oldest are dropped first. */
const FOLDERS_MAX = 1_000;

/** Names processed between yields to the event loop. */
const NAMES_PER_TURN = 1_000;

/** Bounds memory, because the path of every regular file is kept. */
const NAMES_PER_FOLDER_MAX = 100_000;

/** A directory that changes during the listing is read up to this many times. The last result is used as it is. */
const TRIES_MAX = 3;

interface FoundInode {
  readonly path: string;
  readonly dev: bigint;
  readonly birthtimeNs: bigint;
  /** Hard links and symlinks to it in the same directory. */
  readonly otherPaths?: readonly string[];
}

export interface DirectoryListing {
  /** Regular files, by inode. */
  readonly files: ReadonlyMap<bigint, FoundInode>;
  /** Paths of the subdirectories. */
  readonly folders: readonly string[];
  /** False if the directory or one of its names was unreadable, or there were too many names. `files` may then lack some. */
  readonly isComplete: boolean;
  /** Paths that were listed, but gone by the time of the stat. */
  readonly vanished?: readonly string[];
}

/** The listing of a directory that doesn't exist. */
export const NO_DIRECTORY: DirectoryListing = { files: new Map(), folders: [], isComplete: true };

export interface ListedFile {
  readonly path: string;
  readonly identity: FileIdentity;
}

/** Lists directories. The agent's implementation, DirectoryCache, checks the mount table first. */
export interface Folders {
  list(folder: string): Promise<DirectoryListing>;
}

interface CachedListing {
  /** When a name was last added or removed. */
  readonly mtimeNs: bigint | undefined;
  /** Two listings saw the same mtime, so no change is hidden in the clock tick of the first. */
  readonly isSettled: boolean;
  readonly listing: DirectoryListing;
}

/** Caches directory listings for all tasks of an agent. A directory is read again only when names were added or removed. */
export class DirectoryCache {
  readonly #cache = new Map<string, CachedListing>();
  readonly #shared = new Map<string, Promise<DirectoryListing>>();
  readonly #mounts: MountTable;

  constructor(mounts: MountTable) {
    this.#mounts = mounts;
  }

  /** Whether a directory with this mtime has changed since it was last listed. */
  hasChanged(folder: string, mtimeNs: bigint): boolean {
    return this.#cache.get(folder)?.mtimeNs !== mtimeNs;
  }

  /** The subdirectories that a search covers, as of the last listing. */
  subfoldersOf(folder: string): readonly string[] {
    const all = this.#cache.get(folder)?.listing.folders ?? [];
    return all.slice(0, SUBFOLDERS_MAX).filter((one) => this.#mounts.refusalBehind(one) === undefined);
  }

  /** Drops a listing that has turned out to be stale. */
  forget(folder: string): void {
    this.#cache.delete(folder);
  }

  /** Like `list`, but joins a call that is in progress. Thousands of files of one directory may ask at once. */
  listShared(folder: string): Promise<DirectoryListing> {
    return this.#shared.getOrInsertComputed(folder, () =>
      this.list(folder).finally(() => this.#shared.delete(folder)),
    );
  }

  async list(folder: string): Promise<DirectoryListing> {
    const mayFollow = (path: string) => this.#mounts.refusalBehind(path) === undefined;
    if (!mayFollow(folder)) return { files: new Map(), folders: [], isComplete: false };
    const mtimeNs = unlessSystemError(() => statFile(folder)?.mtimeNs ?? ("missing" as const));
    if (mtimeNs === "missing") {
      this.#cache.delete(folder);
      return NO_DIRECTORY;
    }
    const known = this.#cache.get(folder);
    const isSame = mtimeNs !== undefined && known?.mtimeNs === mtimeNs;
    if (isSame && known.isSettled) return known.listing;
    const mayStat = (path: string) => this.#mounts.refusalAt(path) === undefined;
    const listing = await listInodes(folder, { mayFollow, mayStat });
    this.#cache.delete(folder);
    this.#cache.set(folder, { mtimeNs, isSettled: isSame && listing.isComplete, listing });
    for (const oldest of this.#cache.keys()) {
      if (this.#cache.size <= FOLDERS_MAX) break;
      this.#cache.delete(oldest);
    }
    return listing;
  }
}

export interface ListOptions {
  /** Decides whether to follow a symlink. By default all are followed. */
  readonly mayFollow?: (path: string) => boolean;
  /** Decides whether to stat a file, which can itself be a mount point. By default all are listed. */
  readonly mayStat?: (path: string) => boolean;
  /** Defaults to NAMES_PER_FOLDER_MAX. */
  readonly namesMax?: number;
}

/**
 * Lists a directory's files by inode. A missing directory is empty. The listing is repeated if the directory changes
 * meanwhile, because a concurrent rename can hide a file from it.
 */
export async function listInodes(folder: string, options: ListOptions = {}): Promise<DirectoryListing> {
  for (let tries = 1; ; tries += 1) {
    const { hasChanged, ...listing } = await readOnce(folder, options);
    if (!hasChanged || tries === TRIES_MAX) return listing;
  }
}

/** The directories that a search covers: the log's own, those where its files were found, and its direct subdirectories. */
export function foldersToSearch(
  logFolder: string,
  listing: DirectoryListing,
  checkpoints: readonly Pick<Checkpoint, "path" | "folder">[] = [],
): ReadonlySet<string> {
  return new Set([logFolder, ...checkpoints.flatMap(foldersOf), ...listing.folders.slice(0, SUBFOLDERS_MAX)]);
}

export function toListedFile([ino, { path, dev, birthtimeNs }]: readonly [bigint, FoundInode]): ListedFile {
  return { path, identity: { dev, ino, birthtimeNs } };
}

/** The directories in which the checkpoint's file has been found. */
export function foldersOf({ path, folder }: Pick<Checkpoint, "path" | "folder">): readonly string[] {
  return folder === undefined ? [dirname(path)] : [dirname(path), folder];
}

/** The directory's mtime, which changes when a name is added or removed. Undefined if the stat fails. */
export function folderMtimeNs(folder: string): bigint | undefined {
  return statOf(folder)?.mtimeNs;
}

/** Whether a name was added to or removed from a directory at or after this time. */
export function hasChangedSince(folder: string, sinceMs: number): boolean {
  return msOf(folderMtimeNs(folder) ?? 0n) >= sinceMs;
}

async function readOnce(
  folder: string,
  { mayFollow, mayStat, namesMax = NAMES_PER_FOLDER_MAX }: ListOptions,
): Promise<DirectoryListing & { readonly hasChanged: boolean }> {
  const files = new Map<bigint, FoundInode>();
  const folders: string[] = [];
  const vanished: string[] = [];
  const changedNs = folderMtimeNs(folder);
  const names = await namesIn(folder, namesMax);
  if (names === undefined) return { files, folders, isComplete: false, hasChanged: false };
  let isComplete = names.length <= namesMax;
  for (const [index, entry] of names.slice(0, namesMax).entries()) {
    if (index % NAMES_PER_TURN === NAMES_PER_TURN - 1) await nextTurn();
    const path = join(folder, entry.name);
    if (entry.isSymbolicLink() && mayFollow?.(path) === false) continue;
    // Do not stat a subdirectory: it may be the mount point of a filesystem that hangs.
    if (entry.isDirectory()) {
      folders.push(path);
      continue;
    }
    if (mayStat?.(path) === false) continue;
    try {
      const stats = statFile(path);
      if (stats?.isFile()) files.set(stats.ino, withPath(files.get(stats.ino), path, stats));
      else if (stats?.isDirectory()) folders.push(path);
      else if (stats === undefined && !entry.isSymbolicLink()) vanished.push(path);
    } catch (error) {
      // A symlink loop, or a link into a directory without permission. Continue with the other names.
      if (errorCode(error) === undefined) throw error;
      isComplete = false;
    }
  }
  const hasChanged = vanished.length > 0 || folderMtimeNs(folder) !== changedNs;
  return { files, folders, isComplete, vanished, hasChanged };
}

function withPath(
  known: FoundInode | undefined,
  path: string,
  { dev, birthtimeNs }: Pick<FoundInode, "dev" | "birthtimeNs">,
): FoundInode {
  if (known?.dev !== dev || known.birthtimeNs !== birthtimeNs) return { path, dev, birthtimeNs };
  return { ...known, otherPaths: [...(known.otherPaths ?? []), path] };
}

/** Undefined if the directory is unreadable. */
async function namesIn(folder: string, namesMax: number): Promise<readonly Dirent[] | undefined> {
  const names: Dirent[] = [];
  try {
    for await (const entries of readFolder(folder)) {
      names.push(...entries);
      if (names.length > namesMax) break;
    }
    return names;
  } catch (error) {
    if (errorCode(error) === "ENOENT") return [];
    if (errorCode(error) !== undefined) return undefined;
    throw error;
  }
}
