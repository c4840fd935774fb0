// A problem such as an unreadable directory hides files from the searches, whose time goes on for the rest of the entry. So each
// hidden path keeps the time of its last search, across restarts, and the first search that reaches it again starts from there.

import { lstatSync } from "node:fs";
import { dirname } from "node:path";
import { unlessSystemError } from "../../../../base/errors.ts";
import type { Problem } from "../../../../conf/diagnostics/problems.ts";
import { mayExist, statOf } from "../../../files/stat.ts";
import { stableKeyOf } from "../../../state/checkpoints/checkpoint.ts";
import type { HiddenPath } from "../../../state/checkpoints/checkpoint-codec.ts";
import type { SourceContext } from "../task/context.ts";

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
  #revealed: ReadonlyMap<string, HiddenPath> = new Map();

  constructor(context: SourceContext) {
    this.#context = context;
  }

  get needsSearch(): boolean {
    return this.#revealed.size > 0;
  }

  /** When a path was last searched, if it has been hidden since and can be searched now. */
  searchedAtMs(path: string): number | undefined {
    return earliestSearchMs(path, this.#revealed);
  }

  /** Returns the directories that were deleted or replaced while they were unreadable. Nothing shows whether they had logs. */
  update({ problems, folders, searchedAtMs }: ScanFacts): readonly string[] {
    const stored = new Map(this.#stored);
    const deleted = this.#followFolders(stored, folders);
    const hidden = new Set<string>();
    for (const { path, folderKey } of problems.map(hiddenBy)) {
      hidden.add(path);
      const before = stored.get(path);
      const isStored = before !== undefined && (before.folderKey !== undefined || folderKey === undefined);
      if (isStored) continue;
      stored.set(path, {
        searchedAtMs: earliestSearchMs(path, stored) ?? searchedAtMs,
        ...(folderKey !== undefined && { folderKey }),
      });
    }
    const isHidden = (path: string) => withAncestors(path).some((one) => hidden.has(one));
    this.#revealed = new Map(stored.entries().filter(([path]) => !isHidden(path)));
    this.#store(stored);
    return deleted;
  }

  /** Call this after a complete search. */
  searched(): void {
    if (!this.needsSearch) return;
    this.#store(new Map(this.#stored.entries().filter(([path]) => !this.#revealed.has(path))));
    this.#revealed = new Map();
  }

  /** A directory that was renamed beside its old name keeps its time. Returns those that are gone. */
  #followFolders(stored: Map<string, HiddenPath>, folders: readonly string[]): readonly string[] {
    const { mounts } = this.#context.deps.scans;
    const hasLeft = (path: string, { folderKey }: HiddenPath) =>
      folderKey !== undefined &&
      mounts.refusalBehind(path) === undefined &&
      (!mayExist(path) || (folderKeyAt(path) ?? folderKey) !== folderKey);
    const left = [...stored].filter(([path, hidden]) => hasLeft(path, hidden));
    const parents = new Set(left.map(([path]) => dirname(path)));
    const siblings = left.length === 0 ? [] : folders.filter((folder) => parents.has(dirname(folder)));
    const byKey = new Map(siblings.map((folder) => [folderKeyAt(folder), folder]));
    for (const [path, { searchedAtMs }] of left) stored.set(path, { searchedAtMs });
    const deleted: string[] = [];
    for (const [path, hidden] of left) {
      const newPath = byKey.get(hidden.folderKey);
      if (newPath === undefined) deleted.push(path);
      else stored.set(newPath, hidden);
    }
    return deleted;
  }

  get #stored(): ReadonlyMap<string, HiddenPath> {
    return this.#context.deps.checkpoints.hiddenPathsOf(this.#context.entry.path);
  }

  #store(paths: ReadonlyMap<string, HiddenPath>): void {
    const before = this.#stored;
    if (paths.size !== before.size || paths.entries().some(([path, one]) => before.get(path) !== one))
      this.#context.deps.checkpoints.setHiddenPaths(this.#context.entry.path, paths);
  }
}

/** A limit hides any path. Permission may be denied for a name that doesn't exist, so that leads to the directory which denies it. */
function hiddenBy({ code, params }: Problem): {
  readonly path: string;
  readonly folderKey?: string | undefined;
} {
  if (code !== "folder-permission-denied" && code !== "file-permission-denied")
    return { path: ("path" in params ? params.path : undefined) ?? "/" };
  const isReachable = (path: string) =>
    unlessSystemError(() => lstatSync(path)) !== undefined || !mayExist(path);
  const path = withAncestors(params.path).find(isReachable) ?? "/";
  return { path, folderKey: folderKeyAt(path) };
}

function folderKeyAt(path: string): string | undefined {
  const stats = statOf(path);
  return stats?.isDirectory() === true ? stableKeyOf(stats) : undefined;
}

function earliestSearchMs(path: string, hidden: ReadonlyMap<string, HiddenPath>): number | undefined {
  if (hidden.size === 0) return undefined;
  const times = withAncestors(path).flatMap((one) => hidden.get(one)?.searchedAtMs ?? []);
  return times.length === 0 ? undefined : Math.min(...times);
}

/** The path, and then each directory above it. */
function withAncestors(path: string): readonly string[] {
  const parent = dirname(path);
  return parent === path ? [path] : [path, ...withAncestors(parent)];
}
