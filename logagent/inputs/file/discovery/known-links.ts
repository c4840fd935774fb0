/** A program may remove a link and create it again. No other entry may take its logs in between. */
const KEEP_MISSING_MS = 10_000;

/** All known paths of one directory or file. The first is the real one. */
export type AliasGroup = readonly string[];

interface Link {
  readonly real: string;
  /** The entries that use this path. */
  readonly entries: Set<string>;
}

/** The paths of entries that lead through symlinks, and where they really are. It does no I/O. */
export class KnownLinks {
  /** By entry, then by linked path: when the entry last resolved it, on the monotonic clock. */
  readonly #seenAtMs = new Map<string, Map<string, number>>();
  /** By linked path. */
  readonly #links = new Map<string, Link>();
  /** By real path. */
  readonly #linkedPaths = new Map<string, Set<string>>();
  #version = 0;

  /** By linked path. */
  get all(): ReadonlyMap<string, Pick<Link, "real">> {
    return this.#links;
  }

  /** Increases at each change of `all`. */
  get version(): number {
    return this.#version;
  }

  /** Sets the real path of each of an entry's paths. Returns each group that gains or loses a path, including that path. */
  set(entry: string, realPaths: ReadonlyMap<string, string>, monotonicMs: number): readonly AliasGroup[] {
    const seenAtMs = this.#seenAtMs.getOrInsertComputed(entry, () => new Map<string, number>());
    const changed: AliasGroup[] = [];
    for (const [path, real] of realPaths) {
      const before = this.#links.get(path);
      if (real !== (before?.real ?? path)) {
        if (before !== undefined) changed.push(this.#unlink(path, before));
        if (real !== path) changed.push(this.#link(path, { real, entries: before?.entries ?? new Set() }));
      }
      if (real === path) continue;
      this.#links.get(path)?.entries.add(entry);
      seenAtMs.set(path, monotonicMs);
    }
    for (const [path, atMs] of seenAtMs)
      if (monotonicMs >= atMs + KEEP_MISSING_MS) changed.push(...this.#leave(entry, path));
    return changed;
  }

  /** Whether `set` was called for the entry. */
  has(entry: string): boolean {
    return this.#seenAtMs.has(entry);
  }

  retain(isKept: (entry: string) => boolean): void {
    for (const [entry, paths] of this.#seenAtMs) {
      if (isKept(entry)) continue;
      for (const path of paths.keys()) this.#leave(entry, path);
      this.#seenAtMs.delete(entry);
    }
  }

  groupOf(path: string): AliasGroup {
    const real = this.#links.get(path)?.real ?? path;
    return [real, ...(this.#linkedPaths.get(real) ?? [])];
  }

  #leave(entry: string, path: string): readonly AliasGroup[] {
    this.#seenAtMs.get(entry)?.delete(path);
    const link = this.#links.get(path);
    link?.entries.delete(entry);
    return link?.entries.size === 0 ? [this.#unlink(path, link)] : [];
  }

  #link(path: string, link: Link): AliasGroup {
    this.#links.set(path, link);
    this.#version += 1;
    this.#linkedPaths.getOrInsertComputed(link.real, () => new Set()).add(path);
    return this.groupOf(path);
  }

  #unlink(path: string, { real }: Link): AliasGroup {
    const group = this.groupOf(path);
    this.#links.delete(path);
    this.#version += 1;
    const others = this.#linkedPaths.get(real);
    if (others?.delete(path) === true && others.size === 0) this.#linkedPaths.delete(real);
    return group;
  }
}
