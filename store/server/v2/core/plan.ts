// Turns a v2 write and a view of the tree into a v3 transaction. Its comparisons guard only what the plan depends on,
// so writes to different keys don't conflict.
import type { Compare, RequestOp, TxnResponse } from "../../../proto/gen/rpc.ts";
import { type Change, removalChange, writeChange } from "./change.ts";
import type { Write } from "./key-request.ts";
import {
  type Action,
  DEADLINE_MS_MAX,
  type Deadline,
  deadlineKey,
  decodeNode,
  descendantsSpan,
  encodeRecord,
  type NodeRecord,
  nodeKey,
  ORDER_DIGITS,
  REMOVAL_KEY,
  type StoredNode,
  subtreeSpan,
} from "./layout.ts";
import { isAbsent, isStillFile, isStillThere, isUnchanged, isUnwritten, put, remove } from "./operations.ts";
import { V2Error } from "./v2-error.ts";
import { findNode, type View, walk } from "./view.ts";

const PLAIN_DIRECTORY = encodeRecord({ isDirectory: true, value: "" });

export interface Plan<Result> {
  /** The node being written. If a comparison fails, the next read must cover it. */
  readonly path: string;
  readonly compare: readonly Compare[];
  readonly ops: readonly RequestOp[];
  /** Tells watchers why the node was removed. Dropped if the store is over its quota. */
  readonly tombstone?: RequestOp;
  /** Builds the result from a successful transaction. */
  resultOf(response: TxnResponse): Result;
}

interface PlanInput {
  readonly request: Write;
  readonly view: View;
  readonly nowMs: number;
}

/** Throws V2Error. */
export function planWrite(request: Write, view: View, nowMs: number): Plan<Change> {
  const input = { request, view, nowMs };
  if (request.path === "" && request.kind !== "append") {
    if (request.kind === "compareAndDelete") throw new V2Error("NotFile", "", view.revision);
    throw new V2Error("RootReadOnly", "/", view.revision);
  }
  switch (request.kind) {
    case "set":
      return planSet(input);
    case "create":
      return planNew(input, { action: "create", path: request.path });
    case "append":
      return planAppend(input);
    case "update":
    case "compareAndSwap":
      return planUpdate(input, request.kind);
    case "delete":
      return planDelete(input);
    case "compareAndDelete":
      return planRemoval(comparedFile(input), { action: request.kind, atMs: nowMs });
    default:
      return request.kind satisfies never;
  }
}

/** Removes an expired node, or a stale index entry. If two members race, only one removal succeeds. */
export function planExpiry(deadline: Deadline, view: View, nowMs: number): Plan<unknown> {
  const { path, expiresMs } = deadline;
  const node = view.nodes.get(path);
  if (node?.expiresMs === expiresMs) return planRemoval(node, { action: "expire", atMs: nowMs });
  const compare = node === undefined ? [isAbsent({ key: nodeKey(path) })] : isUnchanged(node);
  return { path, compare, ops: [remove({ key: deadlineKey(deadline) })], resultOf: () => undefined };
}

/** A set always creates a new node with a new createdIndex, even when it replaces a file. */
function planSet(input: PlanInput): Plan<Change> {
  const { request, view } = input;
  const { path, isRefresh } = request;
  if (!isRefresh && walk(view, path).missing.length > 0) return planNew(input, { action: "set", path });
  const old = findNode(view, path);
  if (old.isDirectory) throw new V2Error("NotFile", path, view.revision);
  const plan = planPut(input, { action: "set", path, old, record: newRecord(request) });
  return { ...plan, compare: isRefresh ? isUnchanged(old) : [isStillFile(old)] };
}

/** Creates the node and any missing ancestor directories. */
function planNew(
  input: PlanInput,
  { action, path }: { readonly action: Action; readonly path: string },
): Plan<Change> {
  const { deepest, missing } = walk(input.view, path);
  const [first] = missing;
  if (first === undefined) throw new V2Error("KeyExists", path, input.view.revision);
  const plan = planPut(input, { action, path, old: undefined, record: newRecord(input.request) });
  const directories = missing.slice(0, -1).map((step) => put({ key: nodeKey(step), value: PLAIN_DIRECTORY }));
  return {
    ...plan,
    compare: [isAbsent({ key: nodeKey(first) }), ...(deepest === undefined ? [] : [isStillThere(deepest)])],
    ops: [...plan.ops, ...directories],
  };
}

/**
 * Names the key after the revision that was read, plus one. Each POST rewrites the directory's key and compares its mod
 * revision, so names increase in write order and never repeat, even if a consumer deletes each key immediately.
 */
function planAppend(input: PlanInput): Plan<Change> {
  const { request, view } = input;
  const path = `${request.path}/${String(view.revision + 1).padStart(ORDER_DIGITS, "0")}`;
  const plan = planNew(input, { action: "create", path });
  const directory = view.nodes.get(request.path);
  // planNew() creates a missing directory. The root has a key only to order POSTs.
  if (directory === undefined && request.path !== "") return plan;
  const key = nodeKey(request.path);
  const { createdIndex, expiresMs } = directory ?? {};
  return {
    ...plan,
    compare: [...plan.compare, directory === undefined ? isAbsent({ key }) : isUnwritten(directory)],
    ops: [
      ...plan.ops,
      put({ key, value: encodeRecord({ isDirectory: true, value: "", createdIndex, expiresMs }) }),
    ],
  };
}

function planUpdate(input: PlanInput, action: "update" | "compareAndSwap"): Plan<Change> {
  const { request, view } = input;
  const { path, value } = request;
  const old = action === "update" ? findNode(view, path) : comparedFile(input);
  if (old.isDirectory && value !== "") throw new V2Error("NotFile", path, view.revision);
  const record = { isDirectory: old.isDirectory, value, createdIndex: old.createdIndex };
  return { ...planPut(input, { action, path, old, record }), compare: isUnchanged(old) };
}

function planDelete({ request, view, nowMs }: PlanInput): Plan<Change> {
  const { path, isDirectory, isRecursive } = request;
  const node = findNode(view, path);
  const plan = planRemoval(node, { action: "delete", atMs: nowMs });
  if (!node.isDirectory || isRecursive) return plan;
  if (!isDirectory) throw new V2Error("NotFile", path, view.revision);
  if (view.hasChildren) throw new V2Error("NotEmpty", path, view.revision);
  return { ...plan, compare: [...plan.compare, isAbsent(descendantsSpan(path))] };
}

/** One range delete removes a whole subtree. Its descendants' index entries are dropped when they fall due. */
function planRemoval(node: StoredNode, event: NonNullable<NodeRecord["event"]>): Plan<Change> {
  const { path, isDirectory, createdIndex, expiresMs } = node;
  const deadlines = expiresMs === undefined ? [] : [remove({ key: deadlineKey({ path, expiresMs }) })];
  return {
    path,
    compare: isUnchanged(node),
    ops: [remove(subtreeSpan(path)), ...deadlines],
    tombstone: put({
      key: REMOVAL_KEY,
      value: encodeRecord({ isDirectory, value: path, createdIndex, expiresMs, event }),
    }),
    resultOf: ({ header }) => removalChange(node, { ...event, revision: header?.revision ?? 0 }),
  };
}

interface PutSpec {
  readonly action: Action;
  readonly path: string;
  readonly old: StoredNode | undefined;
  readonly record: NodeRecord;
}

/** Writes one node with the request's TTL, and updates the expiry index. */
function planPut({ request, nowMs }: PlanInput, spec: PutSpec): Omit<Plan<Change>, "compare"> {
  const { action, path, old } = spec;
  const { ttlSeconds } = request;
  const expiresMs =
    ttlSeconds === undefined ? undefined : Math.min(nowMs + ttlSeconds * 1_000, DEADLINE_MS_MAX);
  const event = { action, atMs: nowMs };
  const refresh = request.isRefresh && old !== undefined && { value: old.value, event: undefined };
  const record = { ...spec.record, expiresMs, event, ...refresh };
  const ops = [put({ key: nodeKey(path), value: encodeRecord(record), prevKv: old !== undefined })];
  if (expiresMs !== undefined) ops.push(put({ key: deadlineKey({ path, expiresMs }) }));
  if (old?.expiresMs !== undefined && old.expiresMs !== expiresMs)
    ops.push(remove({ key: deadlineKey({ path, expiresMs: old.expiresMs }) }));
  const resultOf = ({ header, responses: [first] }: TxnResponse): Change => {
    // A set may have replaced a newer file than the one we read.
    const replaced = first?.response?.$case === "responsePut" ? first.response.value.prevKv : undefined;
    const previous = replaced === undefined ? old : decodeNode(replaced);
    return writeChange({ ...event, path, record, previous, revision: header?.revision ?? 0 });
  };
  return { path, ops, resultOf };
}

function newRecord({ isDirectory, value }: Write): NodeRecord {
  return { isDirectory, value: isDirectory ? "" : value };
}

/** Returns the request's file if it matches prevValue and prevIndex. */
function comparedFile({ request: { path, prevValue, prevIndex }, view }: PlanInput): StoredNode {
  const node = findNode(view, path);
  if (node.isDirectory) throw new V2Error("NotFile", path, view.revision);
  const differences = [
    ...(prevValue === "" || prevValue === node.value ? [] : [`[${prevValue} != ${node.value}]`]),
    ...(prevIndex === 0n || prevIndex === BigInt(node.modifiedIndex)
      ? []
      : [`[${prevIndex} != ${node.modifiedIndex}]`]),
  ];
  if (differences.length > 0) throw new V2Error("CompareFailed", differences.join(" "), view.revision);
  return node;
}
