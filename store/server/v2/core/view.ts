import { chainOf, type StoredNode } from "./layout.ts";
import { V2Error } from "./v2-error.ts";

/** A snapshot of the nodes along one request's path. */
export interface View {
  readonly revision: number;
  /** By path. */
  readonly nodes: ReadonlyMap<string, StoredNode>;
  /** Read only when deleting a directory that must be empty. */
  readonly hasChildren: boolean;
}

/** How much of a path exists. */
export interface Walk {
  /** The deepest existing node. Undefined if only the root exists. */
  readonly deepest: StoredNode | undefined;
  /** The missing paths, from the top down. Empty if the whole path exists. */
  readonly missing: readonly string[];
}

/** Throws V2Error NotDirectory if an ancestor is a file. */
export function walk({ nodes, revision }: View, path: string): Walk {
  const chain = chainOf(path);
  let deepest: StoredNode | undefined;
  for (const [depth, step] of chain.entries()) {
    if (deepest?.isDirectory === false) throw new V2Error("NotDirectory", deepest.path, revision);
    const node = nodes.get(step);
    if (node === undefined) return { deepest, missing: chain.slice(depth) };
    deepest = node;
  }
  return { deepest, missing: [] };
}

/** Looks up a non-root path. Throws V2Error KeyNotFound with the first missing component, or NotDirectory. */
export function findNode(view: View, path: string): StoredNode {
  const { deepest, missing } = walk(view, path);
  if (deepest === undefined || missing.length > 0)
    throw new V2Error("KeyNotFound", missing[0] ?? path, view.revision);
  return deepest;
}
