import type { Glob } from "../../../../base/patterns/glob.ts";

/**
 * Indexes values by the folders of their patterns. A lookup returns the candidates for a path, instead of all ten thousand values.
 * The caller must still check whether a pattern matches.
 */
export class PatternIndex<Value> {
  /** By the folder below which a pattern matches, or the path that it names. */
  readonly #byPrefix = new Map<string, Value[]>();
  /** The sorted keys. Undefined: they are not sorted yet. */
  #prefixes: readonly string[] | undefined;

  add(globs: readonly Glob[], value: Value): void {
    for (const prefix of new Set(globs.map(({ literalPrefix }) => literalPrefix))) {
      const values = this.#byPrefix.get(prefix);
      if (values === undefined) this.#byPrefix.set(prefix, [value]);
      else values.push(value);
    }
    this.#prefixes = undefined;
  }

  /** The values of the folders that lead to a path. */
  leadingTo(path: string): ReadonlySet<Value> {
    const found = new Set<Value>();
    for (let end = path.length; end > 0; end = path.lastIndexOf("/", end - 1))
      for (const value of this.#byPrefix.get(path.slice(0, end)) ?? []) found.add(value);
    for (const value of this.#byPrefix.get("/") ?? []) found.add(value);
    return found;
  }

  /** The values whose patterns may overlap with these patterns. */
  besides(globs: readonly Glob[]): ReadonlySet<Value> {
    const found = new Set<Value>();
    for (const { literalPrefix } of globs) {
      for (const value of this.leadingTo(literalPrefix)) found.add(value);
      for (const prefix of this.#below(literalPrefix))
        for (const value of this.#byPrefix.get(prefix) ?? []) found.add(value);
    }
    return found;
  }

  *#below(folder: string): Iterable<string> {
    this.#prefixes ??= [...this.#byPrefix.keys()].sort();
    const prefixes = this.#prefixes;
    const start = folder === "/" ? "/" : `${folder}/`;
    let from = 0;
    for (let to = prefixes.length; from < to; ) {
      const middle = (from + to) >>> 1;
      if ((prefixes[middle] ?? "") < start) from = middle + 1;
      else to = middle;
    }
    for (let at = from; prefixes[at]?.startsWith(start) === true; at += 1) yield prefixes[at] ?? "";
  }
}
