// A problem such as an unreadable directory hides files from the searches, whose time goes on for the rest of the entry. So each
// hidden path keeps the time of its last search, across restarts, and the first search that reaches it again starts from there.

import { lstatSync } from "node:fs";
import { basename, dirname } from "node:path";
import { errorCode, unlessSystemError } from "../../../../base/errors.ts";
import { statFile } from "../../../../base/fs/file-stats.ts";
import { matchesAny } from "../../../../base/patterns/glob.ts";
import { excludedPaths } from "../../../../conf/collect/excluded-paths.ts";
import type { Problem } from "../../../../conf/diagnostics/problems.ts";
import { mayOverlap } from "../../../../conf/fleet/replay.ts";
import { mayExist, statOf } from "../../../files/stat.ts";
import { stableKeyOf } from "../../../state/checkpoints/checkpoint.ts";
import type { HiddenPath } from "../../../state/checkpoints/checkpoint-codec.ts";
import type { MissedFolder } from "../discovery/new-folders.ts";
import type { SourceContext } from "../task/context.ts";

/** Programs delete their private scratch directories sooner. */
const SCRATCH_FOLDER_MAX_MS = 60_000;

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
    return earliestAbove(path, this.#revealed)?.searchedAtMs;
  }

  /** Like `revealedSinceMs`, but only for a log that was selected when it was hidden. */
  owedSinceMs(log: string): number | undefined {
    const hidden = earliestAbove(log, this.#revealed);
    if (hidden === undefined || excludedPaths(hidden.patterns)?.has(log) === true) return undefined;
    const globs = this.#context.deps.owners.globsOf(hidden.patterns.path);
    return matchesAny(globs, log) ? hidden.searchedAtMs : undefined;
  }

  /** Returns the directories that were deleted or replaced while they were unreadable. Nothing shows whether they had logs. */
  update({ problems, folders, searchedAtMs }: ScanFacts): readonly MissedFolder[] {
    const stored = new Map([...this.#inherited(), ...this.#stored]);
    const deleted = this.#followFolders(stored, folders);
    const { path: glob, excludePaths } = this.#context.patterns;
    const own = { searchedAtMs, patterns: { path: glob, ...(excludePaths && { excludePaths }) } };
    const hidden = new Set<string>();
    const isHidden = (path: string) => withAncestors(path).some((one) => hidden.has(one));
    this.isAtLimit = false;
    for (const { code, params } of problems) {
      const named = "path" in params ? params.path : undefined;
      if (named === undefined) this.isAtLimit = true;
      if (named === undefined || isHidden(named)) continue;
      const isDenied = code === "folder-permission-denied" || code === "file-permission-denied";
      // Permission is denied for any name below such a directory, even one that doesn't exist.
      const path = isDenied ? (withAncestors(named).find(isReachable) ?? named) : named;
      hidden.add(path);
      if (stored.get(path)?.folder !== undefined) continue;
      const { searchedAtMs, patterns } = earliestAbove(path, stored) ?? own;
      const folder = isDenied ? this.#folderAt(path) : undefined;
      if (folder !== undefined) stored.set(path, { searchedAtMs, patterns, folder });
      else stored.getOrInsert(path, { searchedAtMs, patterns });
    }
    const isRevealed = ([path, one]: readonly [string, HiddenPath]) =>
      !isHidden(path) && (this.#isOnItsMount(path, one) || mayExist(path));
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

  /** An entry whose `path` was edited continues from the times of the one that it replaces. */
  #inherited(): readonly (readonly [string, HiddenPath])[] {
    const { entry, deps } = this.#context;
    if (entry.from === "end" || deps.checkpoints.wasApplied(entry.path)) return [];
    const isReplaced = (other: string) =>
      deps.owners.known(other) === undefined &&
      (mayOverlap(other, entry.path) || mayOverlap(entry.path, other));
    return [...deps.checkpoints.hiddenPaths].flatMap(([other, paths]) =>
      isReplaced(other) ? [...paths] : [],
    );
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
    for (const [path, { searchedAtMs, patterns }] of left) stored.set(path, { searchedAtMs, patterns });
    const nowMs = this.#context.deps.clock.wallMs();
    const deleted: MissedFolder[] = [];
    for (const [path, hidden] of left) {
      const newPath = byKey.get(hidden.folder?.key);
      if (newPath !== undefined) stored.set(newPath, hidden);
      else deleted.push({ path, wasOverdue: nowMs - hidden.searchedAtMs > SCRATCH_FOLDER_MAX_MS });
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

/** Whether the agent may look the name up in its directory. */
function isReachable(path: string): boolean {
  return unlessSystemError(() => lstatSync(path)) !== undefined || !mayExist(path);
}

/** Of the hidden paths at or above this one, the one that has gone unsearched for longest. */
function earliestAbove(path: string, hidden: ByPath): HiddenPath | undefined {
  if (hidden.size === 0) return undefined;
  return withAncestors(path)
    .flatMap((one) => hidden.get(one) ?? [])
    .sort((a, b) => a.searchedAtMs - b.searchedAtMs)[0];
}

/** The path, and then each directory above it. */
function withAncestors(path: string): readonly string[] {
  const parent = dirname(path);
  return parent === path ? [path] : [path, ...withAncestors(parent)];
}
