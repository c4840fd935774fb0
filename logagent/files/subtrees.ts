/** Some paths, and everything below them. */
export class Subtrees {
  readonly #roots: readonly string[];

  constructor(roots: Iterable<string>) {
    this.#roots = [...roots];
  }

  has(path: string): boolean {
    return this.#roots.some((root) => isAtOrBelow(path, root));
  }

  /** Whether the path is in a subtree, or on the way to one. */
  overlaps(path: string): boolean {
    return this.#roots.some((root) => isAtOrBelow(path, root) || isAtOrBelow(root, path));
  }
}

function isAtOrBelow(path: string, root: string): boolean {
  return (path.length === root.length || path[root.length] === "/" || root === "/") && path.startsWith(root);
}
