/** Some paths, and everything below them. */
export class Subtrees {
  readonly roots: readonly string[];

  constructor(roots: Iterable<string>) {
    this.roots = [...roots];
  }

  has(path: string): boolean {
    return this.roots.some((root) => isAtOrBelow(path, root));
  }

  /** The names in a directory that lead to a subtree. Undefined if the whole directory is in one. */
  namesIn(folder: string): ReadonlySet<string> | undefined {
    if (this.has(folder)) return undefined;
    const start = folder === "/" ? 1 : folder.length + 1;
    const below = this.roots.filter((root) => isAtOrBelow(root, folder));
    return new Set(below.flatMap((root) => root.slice(start).split("/", 1)));
  }

  /** Whether the path is in a subtree, or on the way to one. */
  overlaps(path: string): boolean {
    return this.roots.some((root) => isAtOrBelow(path, root) || isAtOrBelow(root, path));
  }
}

export function isAtOrBelow(path: string, root: string): boolean {
  return (path.length === root.length || path[root.length] === "/" || root === "/") && path.startsWith(root);
}
