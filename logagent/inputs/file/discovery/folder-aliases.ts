// With directory symlinks, a file has several paths, such as `current/log/app.log` and `shared/log/app.log`. The order of the entries
// must hold for the file, or a catch-all entry would ship it without an earlier entry's redaction.

import { basename, dirname, join } from "node:path";
import { getOrCompute } from "../../../../base/memoize.ts";

/** A deployment may remove a link and create it again. No other entry may take its logs in between. */
const KEEP_MISSING_MS = 10_000;

interface Link {
  readonly real: string;
  readonly seenAtMs: number;
}

/** The directories that entries reach through symlinks. It does no I/O. */
export class FolderAliases {
  /** By entry, then by the directory's path in that entry. */
  readonly #ofEntry = new Map<string, ReadonlyMap<string, Link>>();
  #index: Index | undefined;

  /** Sets the real path of each of an entry's directories. Returns all paths of those whose links have changed. */
  set(entry: string, realPaths: ReadonlyMap<string, string>, monotonicMs: number): readonly string[] {
    const before = this.#ofEntry.get(entry) ?? new Map<string, Link>();
    const links = new Map(
      before.entries().filter(([, { seenAtMs }]) => monotonicMs < seenAtMs + KEEP_MISSING_MS),
    );
    for (const [folder, real] of realPaths) {
      if (real === folder) links.delete(folder);
      else links.set(folder, { real, seenAtMs: monotonicMs });
    }
    this.#ofEntry.set(entry, links);
    const isChanged = ([folder]: readonly [string, Link]) =>
      before.get(folder)?.real !== links.get(folder)?.real;
    const changed = [...before, ...links].filter(isChanged);
    if (changed.length > 0) this.#index = undefined;
    return changed.flatMap(([folder, { real }]) => [folder, ...this.#foldersLike(real)]);
  }

  has(entry: string): boolean {
    return this.#ofEntry.has(entry);
  }

  retain(isKept: (entry: string) => boolean): void {
    for (const entry of this.#ofEntry.keys()) if (!isKept(entry)) this.#ofEntry.delete(entry);
    this.#index = undefined;
  }

  /** The known paths of the same name in the same directory, including this one. */
  pathsLike(path: string): readonly string[] {
    const folders = this.#foldersLike(dirname(path));
    return folders.length === 1 ? [path] : folders.map((folder) => join(folder, basename(path)));
  }

  #foldersLike(folder: string): readonly string[] {
    this.#index ??= indexOf(this.#ofEntry.values());
    return this.#index.get(folder) ?? [folder];
  }
}

/** By each path of a linked directory: all its paths. */
type Index = ReadonlyMap<string, readonly string[]>;

function indexOf(entries: IteratorObject<ReadonlyMap<string, Link>>): Index {
  // Two entries may have seen a link before and after its switch.
  const oldestFirst = [...entries.flatMap((links) => links.entries())].sort(
    ([, a], [, b]) => a.seenAtMs - b.seenAtMs,
  );
  const index = new Map<string, string[]>();
  for (const [folder, { real }] of new Map(oldestFirst)) {
    const all = getOrCompute(index, real, () => [real]);
    all.push(folder);
    index.set(folder, all);
  }
  return index;
}
