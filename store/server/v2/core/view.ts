import { chainOf, type StoredNode } from "./layout.ts";
import { V2Error } from "./v2-error.ts";

/** What was read of the tree for one request: the nodes on the way to its path. */
export interface View {
  readonly revision: number;
  /** By path. */
  readonly nodes: ReadonlyMap<string, StoredNode>;
  /** It is read only for the deletion of a directory that has to be empty. */
  readonly hasChildren: boolean;
}

/** How far a path exists. */
export interface Walk {
  /** The last node that is there. Undefined: only the root is. */
  readonly deepest: StoredNode | undefined;
  /** The paths below that one, from the top. Empty: `deepest` is the node of the path. */
  readonly missing: readonly string[];
}

/** Throws V2Error NotDirectory if the way leads through a file. */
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

/** The node of a path other than the root. Throws V2Error KeyNotFound, which names the first missing step, and NotDirectory. */
export function findNode(view: View, path: string): StoredNode {
  const { deepest, missing } = walk(view, path);
  if (deepest === undefined || missing.length > 0)
    throw new V2Error("KeyNotFound", missing[0] ?? path, view.revision);
  return deepest;
}
