// A problem such as an unreadable directory hides files from the searches, whose time goes on for the rest of the entry. So each
// hidden path keeps the time of its last search, across restarts, and the first search that reaches it again starts from there.

import { lstatSync } from "node:fs";
import { basename, dirname } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { errorCode, unlessSystemError } from "../../../../base/errors.ts";
import { statFile } from "../../../../base/fs/file-stats.ts";
import { matchesAny } from "../../../../base/patterns/glob.ts";
import type { FileEntry } from "../../../../conf/collect/entry.ts";
import { type ExcludedPaths, excludedPaths } from "../../../../conf/collect/excluded-paths.ts";
import type { Problem } from "../../../../conf/diagnostics/problems.ts";
import { mayExist, statOf } from "../../../files/stat.ts";
import { stableKeyOf } from "../../../state/checkpoints/checkpoint.ts";
import type { HiddenPath, Selection } from "../../../state/checkpoints/checkpoint-codec.ts";
import { mayShareFiles } from "../../../state/owed-since.ts";
import type { MissedFolder } from "../discovery/new-folders.ts";
import { VOLUME_RETENTION_MS } from "../registry/pruner.ts";
import type { SourceContext, TailDeps } from "../task/context.ts";

/** Programs delete their private scratch directories sooner. */
const SCRATCH_FOLDER_MAX_MS = 60_000;

/** Each edit of an entry's patterns adds one to a path that stays hidden. */
const SELECTIONS_MAX = 100;

const exclusions = new WeakMap<Selection, ExcludedPaths | undefined>();

type ByPath = ReadonlyMap<string, HiddenPath>;

interface ScanFacts {
  /** The problems that may have hidden files from a full scan. */
  readonly problems: readonly Problem[];
  /** The directories that the scan has entered. */
  readonly folders: readonly string[];
  /** When the entry was last searched, in milliseconds since the Unix epoch. */
  readonly searchedAtMs: number;
}

export class HiddenPaths {
  readonly #context: SourceContext;
  /** The paths that are no longer hidden, and wait for a complete search. */
  #revealed: ByPath = new Map();
  /** The last scan has reached a limit, which may hide any path. */
  isAtLimit = false;

  constructor(context: SourceContext) {
    this.#context = context;
  }

  get needsSearch(): boolean {
    return this.#revealed.size > 0;
  }

  /** When a file or directory was last searched, if it has been hidden since and can be searched now. */
  revealedSinceMs(path: string): number | undefined {
    const hidden = earliestAbove(path, this.#revealed);
    return hidden && searchedAtMsOf(hidden);
  }

  /** Like `revealedSinceMs`, but no earlier than since when the log has been selected without a break. */
  owedSinceMs(log: string): number | undefined {
    const { selections = [] } = earliestAbove(log, this.#revealed) ?? {};
    const leavesOut = (one: Selection) =>
      !matchesAny(this.#context.deps.owners.globsOf(one.path), log) ||
      exclusions.getOrInsertComputed(one, excludedPaths)?.has(log) === true;
    return selections[selections.findLastIndex(leavesOut) + 1]?.sinceMs;
  }

  /**
   * Stores what a full scan has found hidden, and notes what no longer is. Returns the directories that were deleted or replaced
   * while they were unreadable. Nothing shows whether they had logs.
   */
  update({ problems, folders, searchedAtMs }: ScanFacts): readonly MissedFolder[] {
    this.isAtLimit = problems.some(({ code }) => code === "too-many-files" || code === "too-many-folders");
    const stored = new Map(this.#stored);
    const deleted = this.#followFolders(stored, folders);
    const hidden = this.#addHidden(stored, problems, searchedAtMs);
    const expiredMs = this.#context.deps.clock.wallMs() - VOLUME_RETENTION_MS;
    const isRevealed = ([path, one]: readonly [string, HiddenPath]) => {
      if (isAtOrBelowAny(path, hidden)) return false;
      const awaitsMount = !this.#isOnItsMount(path, one) && !mayExist(path);
      return !awaitsMount || searchedAtMsOf(one) < expiredMs;
    };
    this.#revealed = new Map(stored.entries().filter(isRevealed));
    this.#store(stored);
    return deleted;
  }

  /** Call this after a complete search. */
  forgetRevealed(): void {
    if (!this.needsSearch) return;
    this.#store(new Map(this.#stored.entries().filter(([path]) => !this.#revealed.has(path))));
    this.#revealed = new Map();
  }

  /** Adds the paths that these problems hide, and returns them. A new one keeps the time of a directory above it. */
  #addHidden(
    stored: Map<string, HiddenPath>,
    problems: readonly Problem[],
    searchedAtMs: number,
  ): ReadonlySet<string> {
    const { patterns, deps } = this.#context;
    const current = { sinceMs: searchedAtMs, path: patterns.path, excludePaths: patterns.excludePaths ?? [] };
    const hidden = new Set<string>();
    let hasFreshMounts = false;
    for (const { code, params } of problems) {
      const named = "path" in params ? params.path : undefined;
      if (named === undefined || isAtOrBelowAny(named, hidden)) continue;
      const isDenied = code === "folder-permission-denied" || code === "file-permission-denied";
      // Permission is denied for any name below such a directory, even one that doesn't exist.
      const path = isDenied ? (withAncestors(named).find(isReachable) ?? named) : named;
      hidden.add(path);
      const before = stored.get(path);
      if (before === undefined && !hasFreshMounts) deps.scans.mounts.expire();
      hasFreshMounts ||= before === undefined;
      const selections = withSelection((before ?? earliestAbove(path, stored))?.selections ?? [], current);
      const folder = before?.folder ?? (isDenied ? this.#folderAt(path) : undefined);
      if (selections !== before?.selections || folder !== before.folder)
        stored.set(path, { selections, ...(folder && { folder }) });
    }
    return hidden;
  }

  /** Moves the time of a directory that was renamed, alone or with its parent. Returns the directories that are gone. */
  #followFolders(stored: Map<string, HiddenPath>, folders: readonly string[]): readonly MissedFolder[] {
    const hasLeft = ([path, hidden]: readonly [string, HiddenPath]) => this.#hasLeft(path, hidden);
    if (!stored.entries().some(hasLeft)) return [];
    // The cause may be a mount that is newer than the cached table.
    this.#context.deps.scans.mounts.expire();
    const left = [...stored].filter(hasLeft);
    const near = new Set(left.flatMap(([path]) => [dirname(path), basename(path)]));
    const mayBeRenamed = (folder: string) => near.has(dirname(folder)) || near.has(basename(folder));
    const byKey = new Map(folders.filter(mayBeRenamed).map((one) => [this.#folderAt(one)?.key, one]));
    // Whatever has the path now was not searched either.
    for (const [path, { selections }] of left) stored.set(path, { selections });
    const nowMs = this.#context.deps.clock.wallMs();
    const deleted: MissedFolder[] = [];
    for (const [path, hidden] of left) {
      const newPath = byKey.get(hidden.folder?.key);
      if (newPath !== undefined) stored.set(newPath, hidden);
      else deleted.push({ path, wasOverdue: nowMs - searchedAtMsOf(hidden) > SCRATCH_FOLDER_MAX_MS });
    }
    return deleted;
  }

  /** A volume that is mounted over the directory, or not mounted yet, doesn't count. */
  #hasLeft(path: string, hidden: HiddenPath): boolean {
    const { mounts } = this.#context.deps.scans;
    if (hidden.folder === undefined || !this.#isOnItsMount(path, hidden)) return false;
    if (mounts.refusalBehind(path) !== undefined) return false;
    try {
      const stats = statFile(path);
      return stats === undefined || stableKeyOf(stats) !== hidden.folder.key;
    } catch (error) {
      if (errorCode(error) === undefined) throw error;
      return errorCode(error) === "ENOTDIR";
    }
  }

  #isOnItsMount(path: string, { folder }: HiddenPath): boolean {
    return folder === undefined || folder.mount === this.#mountPointOf(path);
  }

  #folderAt(path: string): HiddenPath["folder"] {
    const stats = statOf(path);
    return stats?.isDirectory() ? { key: stableKeyOf(stats), mount: this.#mountPointOf(path) } : undefined;
  }

  #mountPointOf(path: string): string {
    return this.#context.deps.scans.mounts.mountOf(path)?.at ?? "/";
  }

  get #stored(): ByPath {
    return this.#context.deps.checkpoints.hiddenPaths.get(this.#context.entry.path) ?? new Map();
  }

  #store(paths: ByPath): void {
    const before = this.#stored;
    if (paths.size !== before.size || paths.entries().some(([path, one]) => before.get(path) !== one))
      this.#context.deps.checkpoints.setHiddenPaths(this.#context.entry.path, paths);
  }
}

/** Gives the hidden paths of the entries that have left the config to those that may match the same logs, as after an edit of `path`. */
export function passOnHiddenPaths(
  entries: readonly (Pick<FileEntry, "path"> & Partial<FileEntry>)[],
  { checkpoints, owners }: Pick<TailDeps, "checkpoints" | "owners">,
): void {
  for (const [former, paths] of [...checkpoints.hiddenPaths]) {
    if (owners.known(former) !== undefined) continue;
    checkpoints.setHiddenPaths(former, new Map());
    for (const { path, from } of entries) {
      const startsAtEnd = from === "end" && !checkpoints.wasApplied(path);
      if (mayShareFiles(former, path) && !startsAtEnd && owners.known(path) !== undefined)
        checkpoints.setHiddenPaths(path, new Map([...paths, ...(checkpoints.hiddenPaths.get(path) ?? [])]));
    }
  }
}

function searchedAtMsOf({ selections }: HiddenPath): number {
  return selections[0]?.sinceMs ?? Number.POSITIVE_INFINITY;
}

/** Returns the same list if its last patterns are the current ones. */
function withSelection(selections: readonly Selection[], current: Selection): readonly Selection[] {
  const last = selections.at(-1);
  const isSame = last?.path === current.path && isDeepStrictEqual(last.excludePaths, current.excludePaths);
  return isSame ? selections : [...selections, current].slice(-SELECTIONS_MAX);
}

function isAtOrBelowAny(path: string, roots: ReadonlySet<string>): boolean {
  return withAncestors(path).some((one) => roots.has(one));
}

/** Whether the agent may look the name up in its directory. */
function isReachable(path: string): boolean {
  return unlessSystemError(() => lstatSync(path)) !== undefined || !mayExist(path);
}

/** Of the hidden paths at or above this one, the one that has gone unsearched for longest. */
function earliestAbove(path: string, hidden: ByPath): HiddenPath | undefined {
  if (hidden.size === 0) return undefined;
  return withAncestors(path)
    .flatMap((one) => hidden.get(one) ?? [])
    .sort((a, b) => searchedAtMsOf(a) - searchedAtMsOf(b))[0];
}

/** The path, and then each directory above it. */
function withAncestors(path: string): readonly string[] {
  const parent = dirname(path);
  return parent === path ? [path] : [path, ...withAncestors(parent)];
}
