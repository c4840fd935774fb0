import { dirname } from "node:path";
import type { Subtrees } from "./subtrees.ts";

/** Absolute paths. Those in a subtree can be read and replaced without visiting the others. */
export class PathSet {
  readonly #paths: Set<string>;
  /** By directory: the paths one level down that are or were in the set, or lead to such a path. It is built on first use. */
  #children: Map<string, Set<string>> | undefined;

  constructor(paths: Iterable<string> = []) {
    this.#paths = new Set(paths);
  }

  /** A view, which follows `replace`. */
  get all(): ReadonlySet<string> {
    return this.#paths;
  }

  in({ roots }: Subtrees): readonly string[] {
    const reached = new Set(roots);
    for (const path of reached) for (const child of this.#index.get(path) ?? []) reached.add(child);
    return [...reached].filter((path) => this.#paths.has(path));
  }

  /** Adds `found`, and removes the other paths in the subtrees. Returns those. */
  replace(subtrees: Subtrees, found: readonly string[]): readonly string[] {
    const before = this.in(subtrees);
    for (const path of before) this.#paths.delete(path);
    for (const path of found) {
      this.#paths.add(path);
      link(path, this.#index);
    }
    return before.filter((path) => !this.#paths.has(path));
  }

  get #index(): Map<string, Set<string>> {
    if (this.#children === undefined) {
      this.#children = new Map();
      for (const path of this.#paths) link(path, this.#children);
    }
    return this.#children;
  }
}

function link(path: string, children: Map<string, Set<string>>): void {
  const parent = dirname(path);
  if (parent === path) return;
  if (!children.has(parent)) link(parent, children);
  children.getOrInsertComputed(parent, () => new Set()).add(path);
}
