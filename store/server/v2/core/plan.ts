// From a request and what was read, to a transaction. Its comparisons hold as long as the decision is right. They are no
// stricter than that, so writers of different keys never stand in each other's way.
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
  REMOVAL_KEY,
  type StoredNode,
  subtreeSpan,
} from "./layout.ts";
import { isAbsent, isStillFile, isStillThere, isUnchanged, isUnwritten, put, remove } from "./operations.ts";
import { V2Error } from "./v2-error.ts";
import { findNode, type View, walk } from "./view.ts";

/** The name of an in-order key has so many digits. */
const ORDER_DIGITS = 20;
const PLAIN_DIRECTORY = encodeRecord({ isDirectory: true, value: "" });

export interface Plan<Result> {
  /** The node that is written. The next read must cover it if a comparison fails. */
  readonly path: string;
  readonly compare: readonly Compare[];
  readonly ops: readonly RequestOp[];
  /** It tells watchers why a node is gone. A store that is full refuses it, and takes the rest without it. */
  readonly note?: RequestOp;
  /** For the answer to a transaction whose comparisons held. */
  resultOf(response: TxnResponse): Result;
}

interface Asked {
  readonly request: Write;
  readonly view: View;
  readonly nowMs: number;
}

/** Throws V2Error. */
export function planWrite(request: Write, view: View, nowMs: number): Plan<Change> {
  const asked = { request, view, nowMs };
  if (request.path === "" && request.kind !== "append") {
    if (request.kind === "compareAndDelete") throw new V2Error("NotFile", "", view.revision);
    throw new V2Error("RootReadOnly", "/", view.revision);
  }
  switch (request.kind) {
    case "set":
      return planSet(asked);
    case "create":
      return planNew(asked, { action: "create", path: request.path });
    case "append":
      return planAppend(asked);
    case "update":
    case "compareAndSwap":
      return planUpdate(asked, request.kind);
    case "delete":
      return planDelete(asked);
    case "compareAndDelete":
      return planRemoval(comparedFile(asked), { action: request.kind, atMs: nowMs });
    default:
      return request.kind satisfies never;
  }
}

/** Removes the node whose time has come, or else the entry that is out of date. Of two members that try it, one succeeds. */
export function planExpiry(deadline: Deadline, view: View, nowMs: number): Plan<unknown> {
  const { path, expiresMs } = deadline;
  const node = view.nodes.get(path);
  if (node?.expiresMs === expiresMs) return planRemoval(node, { action: "expire", atMs: nowMs });
  const compare = node === undefined ? [isAbsent({ key: nodeKey(path) })] : isUnchanged(node);
  return { path, compare, ops: [remove({ key: deadlineKey(deadline) })], resultOf: () => undefined };
}

/** A set makes a new node, with a new createdIndex, also where it replaces a file. */
function planSet(asked: Asked): Plan<Change> {
  const { request, view } = asked;
  const { path, isRefresh } = request;
  if (!isRefresh && walk(view, path).missing.length > 0) return planNew(asked, { action: "set", path });
  const old = findNode(view, path);
  if (old.isDirectory) throw new V2Error("NotFile", path, view.revision);
  const plan = planPut(asked, { action: "set", path, old, record: newRecord(request) });
  return { ...plan, compare: isRefresh ? isUnchanged(old) : [isStillFile(old)] };
}

/** Makes the node, and the directories above it that are missing. */
function planNew(
  asked: Asked,
  { action, path }: { readonly action: Action; readonly path: string },
): Plan<Change> {
  const { deepest, missing } = walk(asked.view, path);
  const [first] = missing;
  if (first === undefined) throw new V2Error("KeyExists", path, asked.view.revision);
  const plan = planPut(asked, { action, path, old: undefined, record: newRecord(asked.request) });
  const directories = missing.slice(0, -1).map((step) => put({ key: nodeKey(step), value: PLAIN_DIRECTORY }));
  return {
    ...plan,
    compare: [isAbsent({ key: nodeKey(first) }), ...(deepest === undefined ? [] : [isStillThere(deepest)])],
    ops: [...plan.ops, ...directories],
  };
}

/**
 * The name is the next revision as it was read. Each POST writes its directory's key and needs it unwritten. So names grow in
 * the order of the writes, and none comes twice, even if a consumer deletes each key at once.
 */
function planAppend(asked: Asked): Plan<Change> {
  const { request, view } = asked;
  const path = `${request.path}/${String(view.revision + 1).padStart(ORDER_DIGITS, "0")}`;
  const plan = planNew(asked, { action: "create", path });
  const directory = view.nodes.get(request.path);
  // The plan makes a missing directory. The root has a key only for the sake of POST.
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

function planUpdate(asked: Asked, action: "update" | "compareAndSwap"): Plan<Change> {
  const { request, view } = asked;
  const { path, value } = request;
  const old = action === "update" ? findNode(view, path) : comparedFile(asked);
  if (old.isDirectory && value !== "") throw new V2Error("NotFile", path, view.revision);
  const record = { isDirectory: old.isDirectory, value, createdIndex: old.createdIndex };
  return { ...planPut(asked, { action, path, old, record }), compare: isUnchanged(old) };
}

function planDelete({ request, view, nowMs }: Asked): Plan<Change> {
  const { path, isDirectory, isRecursive } = request;
  const node = findNode(view, path);
  const plan = planRemoval(node, { action: "delete", atMs: nowMs });
  if (!node.isDirectory || isRecursive) return plan;
  if (!isDirectory) throw new V2Error("NotFile", path, view.revision);
  if (view.hasChildren) throw new V2Error("NotEmpty", path, view.revision);
  return { ...plan, compare: [...plan.compare, isAbsent(descendantsSpan(path))] };
}

/** One operation removes a directory of any size. The deadlines below it are dropped when their time comes. */
function planRemoval(node: StoredNode, event: NonNullable<NodeRecord["event"]>): Plan<Change> {
  const { path, isDirectory, createdIndex, expiresMs } = node;
  const deadlines = expiresMs === undefined ? [] : [remove({ key: deadlineKey({ path, expiresMs }) })];
  return {
    path,
    compare: isUnchanged(node),
    ops: [remove(subtreeSpan(path)), ...deadlines],
    note: put({
      key: REMOVAL_KEY,
      value: encodeRecord({ isDirectory, value: path, createdIndex, expiresMs, event }),
    }),
    resultOf: ({ header }) => removalChange(node, { ...event, revision: header?.revision ?? 0 }),
  };
}

interface Putting {
  readonly action: Action;
  readonly path: string;
  readonly old: StoredNode | undefined;
  readonly record: NodeRecord;
}

/** Writes one node with the request's TTL, and keeps the index of deadlines in step. */
function planPut({ request, nowMs }: Asked, putting: Putting): Omit<Plan<Change>, "compare"> {
  const { action, path, old } = putting;
  const { ttlSeconds } = request;
  const expiresMs =
    ttlSeconds === undefined ? undefined : Math.min(nowMs + ttlSeconds * 1_000, DEADLINE_MS_MAX);
  const event = { action, atMs: nowMs };
  const refresh = request.isRefresh && old !== undefined && { value: old.value, event: undefined };
  const record = { ...putting.record, expiresMs, event, ...refresh };
  const ops = [put({ key: nodeKey(path), value: encodeRecord(record), prevKv: old !== undefined })];
  if (expiresMs !== undefined) ops.push(put({ key: deadlineKey({ path, expiresMs }) }));
  if (old?.expiresMs !== undefined && old.expiresMs !== expiresMs)
    ops.push(remove({ key: deadlineKey({ path, expiresMs: old.expiresMs }) }));
  const resultOf = ({ header, responses: [first] }: TxnResponse): Change => {
    // A set may have replaced a later file than the one that was read.
    const replaced = first?.response?.$case === "responsePut" ? first.response.value.prevKv : undefined;
    const previous = replaced === undefined ? old : decodeNode(replaced);
    return writeChange({ ...event, path, record, previous, revision: header?.revision ?? 0 });
  };
  return { path, ops, resultOf };
}

function newRecord({ isDirectory, value }: Write): NodeRecord {
  return { isDirectory, value: isDirectory ? "" : value };
}

/** The file of the request, if it has the value and the index that the request expects. */
function comparedFile({ request: { path, prevValue, prevIndex }, view }: Asked): StoredNode {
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
