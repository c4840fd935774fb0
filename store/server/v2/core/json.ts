// v2 response bodies, with fields in etcd's order.
import { Buffer } from "node:buffer";
import type { Change } from "./change.ts";
import { parentOf, type TreeNode } from "./layout.ts";
import { V2_ERRORS, type V2Error } from "./v2-error.ts";

/** A node and the descendants to include in the response. */
export interface Listing {
  readonly node: TreeNode;
  readonly below: readonly TreeNode[];
}

export const ROOT_NODE: TreeNode = {
  path: "",
  isDirectory: true,
  value: "",
  createdIndex: 0,
  modifiedIndex: 0,
  expiresMs: undefined,
};

export function listingJson({ node, below }: Listing, nowMs: number): string {
  const sorted = below.toSorted((one, other) => (one.path < other.path ? -1 : 1));
  const children = Map.groupBy(sorted, ({ path }) => parentOf(path));
  const nested = (each: TreeNode): object => nodeFields(each, nowMs, children.get(each.path)?.map(nested));
  return lineOf({ action: "get", node: nested(node) });
}

export function changeJson(
  { action, atMs, node, isRemoval, previous }: Change,
  { isBrief = false } = {},
): string {
  if (isBrief && !isRemoval) return lineOf({ action });
  return lineOf({
    action,
    node: { ...nodeFields(node, atMs), ...(isRemoval && { value: undefined }) },
    prevNode: previous && nodeFields(previous, atMs),
  });
}

export function errorJson({ code, message, detail, index }: V2Error): string {
  return lineOf({ errorCode: V2_ERRORS[code][0], message, cause: detail || undefined, index });
}

/** Zero values are omitted as in Go, except for a file's value. */
function nodeFields(node: TreeNode, nowMs: number, nodes?: readonly object[]): object {
  const { path, isDirectory, value, expiresMs, modifiedIndex, createdIndex } = node;
  return {
    key: path || undefined,
    ...(isDirectory ? { dir: true } : { value }),
    ...(expiresMs !== undefined && {
      expiration: new Date(expiresMs).toISOString(),
      ttl: Math.ceil((expiresMs - nowMs) / 1_000) || undefined,
    }),
    nodes,
    modifiedIndex: modifiedIndex || undefined,
    createdIndex: createdIndex || undefined,
  };
}

/** Decodes the Latin-1 byte strings as UTF-8, and escapes the five extra characters that Go's encoder does. */
function lineOf(fields: object): string {
  const text = Buffer.from(JSON.stringify(fields), "latin1").toString();
  const escapeOf = (character: string) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return `${text.replace(/[<>&\u2028\u2029]/g, escapeOf)}\n`;
}
