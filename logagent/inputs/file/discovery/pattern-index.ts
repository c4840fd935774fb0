import type { Glob } from "../../../../base/patterns/glob.ts";

/**
 * Indexes values by the literal prefixes of their globs, so that a lookup returns a few candidates instead of ten thousand.
 * The caller must still check whether a glob matches.
 */
export class PatternIndex<Value> {
  /** By literal prefix. */
  readonly #byPrefix = new Map<string, Value[]>();
  /** The sorted keys. Undefined: they are not sorted yet. */
  #prefixes: readonly string[] | undefined;

  add(globs: readonly Glob[], value: Value): void {
    for (const prefix of new Set(globs.map(({ literalPrefix }) => literalPrefix)))
      this.#byPrefix.getOrInsertComputed(prefix, () => []).push(value);
    this.#prefixes = undefined;
  }

  /** The values whose prefix is the path or one of its ancestors. */
  leadingTo(path: string): ReadonlySet<Value> {
    const found = new Set<Value>();
    for (let end = path.length; end > 0; end = path.lastIndexOf("/", end - 1))
      for (const value of this.#byPrefix.get(path.slice(0, end)) ?? []) found.add(value);
    for (const value of this.#byPrefix.get("/") ?? []) found.add(value);
    return found;
  }

  /** The values whose patterns may overlap with these patterns. */
  besides(globs: readonly Pick<Glob, "literalPrefix">[]): ReadonlySet<Value> {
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
    for (let to = prefixes.length; from < to;) {
      const middle = (from + to) >>> 1;
      if ((prefixes[middle] ?? "") < start) from = middle + 1;
      else to = middle;
    }
    for (let at = from; prefixes[at]?.startsWith(start) === true; at += 1) yield prefixes[at] ?? "";
  }
}
