// With directory symlinks, a file has several paths, such as `current/log/app.log` and `shared/log/app.log`. The order of the entries
// must hold for the file, or a catch-all entry would ship it without an earlier entry's redaction.

import { basename, dirname, join } from "node:path";
import { getOrCompute } from "../../../../base/memoize.ts";
import { compileGlob, escapeGlob, type Glob, matchesAny } from "../../../../base/patterns/glob.ts";
import { PatternIndex } from "./pattern-index.ts";

/** A deployment may remove a link and create it again. No other entry may take its logs in between. */
const KEEP_MISSING_MS = 10_000;

/** All known paths of one directory. */
export type AliasGroup = readonly string[];

interface Link {
  readonly real: string;
  /** The entries that reach a directory by this path. */
  readonly entries: Set<string>;
}

/** The directories that entries reach through symlinks. It does no I/O. */
export class FolderAliases {
  /** By entry, then by linked path: when the entry last resolved it, on the monotonic clock. */
  readonly #seenAtMs = new Map<string, Map<string, number>>();
  /** By linked path. */
  readonly #links = new Map<string, Link>();
  /** By real path. */
  readonly #linkedPaths = new Map<string, Set<string>>();
  /** The linked paths, by the directories that they may be switched to. Undefined if the links have changed since. */
  #switchable: PatternIndex<{ readonly folder: string; readonly targets: readonly Glob[] }> | undefined;

  /** Sets the real path of each of an entry's directories. Returns each group that gains or loses a path, including that path. */
  set(entry: string, realPaths: ReadonlyMap<string, string>, monotonicMs: number): readonly AliasGroup[] {
    const seenAtMs = getOrCompute(this.#seenAtMs, entry, () => new Map<string, number>());
    const changed: AliasGroup[] = [];
    for (const [folder, real] of realPaths) {
      const before = this.#links.get(folder);
      if (real !== (before?.real ?? folder)) {
        if (before !== undefined) changed.push(this.#unlink(folder, before));
        if (real !== folder)
          changed.push(this.#link(folder, { real, entries: before?.entries ?? new Set() }));
      }
      if (real === folder) continue;
      this.#links.get(folder)?.entries.add(entry);
      seenAtMs.set(folder, monotonicMs);
    }
    for (const [folder, atMs] of seenAtMs)
      if (monotonicMs >= atMs + KEEP_MISSING_MS) changed.push(...this.#leave(entry, folder));
    return changed;
  }

  /** Whether `set` was called for the entry. */
  has(entry: string): boolean {
    return this.#seenAtMs.has(entry);
  }

  retain(isKept: (entry: string) => boolean): void {
    for (const [entry, folders] of this.#seenAtMs) {
      if (isKept(entry)) continue;
      for (const folder of folders.keys()) this.#leave(entry, folder);
      this.#seenAtMs.delete(entry);
    }
  }

  /** The paths of a file in each known alias of its directory, including this path. */
  of(path: string): readonly string[] {
    const folders = this.#links.size === 0 ? [] : this.#groupOf(dirname(path));
    return folders.length < 2 ? [path] : folders.map((folder) => join(folder, basename(path)));
  }

  /** The paths that a file has had or will have while a link points to its directory, as `current` does to each release in turn. */
  throughSwitchedLinks(path: string): readonly string[] {
    if (this.#switchable === undefined) {
      this.#switchable = new PatternIndex();
      for (const [folder, { real }] of this.#links) {
        const targets = otherVersionsOf(real, folder);
        this.#switchable.add(targets, { folder, targets });
      }
    }
    const [real = ""] = this.#groupOf(dirname(path));
    return [...this.#switchable.leadingTo(real)]
      .filter(({ targets }) => matchesAny(targets, real))
      .map(({ folder }) => join(folder, basename(path)));
  }

  #groupOf(folder: string): AliasGroup {
    const real = this.#links.get(folder)?.real ?? folder;
    return [real, ...(this.#linkedPaths.get(real) ?? [])];
  }

  #leave(entry: string, folder: string): readonly AliasGroup[] {
    this.#seenAtMs.get(entry)?.delete(folder);
    const link = this.#links.get(folder);
    link?.entries.delete(entry);
    return link?.entries.size === 0 ? [this.#unlink(folder, link)] : [];
  }

  #link(folder: string, link: Link): AliasGroup {
    this.#links.set(folder, link);
    this.#switchable = undefined;
    getOrCompute(this.#linkedPaths, link.real, () => new Set()).add(folder);
    return this.#groupOf(folder);
  }

  #unlink(folder: string, { real }: Link): AliasGroup {
    const group = this.#groupOf(folder);
    this.#links.delete(folder);
    this.#switchable = undefined;
    const others = this.#linkedPaths.get(real);
    if (others?.delete(folder) === true && others.size === 0) this.#linkedPaths.delete(real);
    return group;
  }
}

/** A name of the target is a version or a date if it has a digit, and the linked path lacks it. */
function otherVersionsOf(real: string, linked: string): readonly Glob[] {
  const kept = new Set(linked.split("/"));
  const names = real
    .split("/")
    .map((name) => (/\d/.test(name) && !kept.has(name) ? "*[0-9]*" : escapeGlob(name)));
  return compileGlob(names.join("/"));
}
