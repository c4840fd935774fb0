// The mapping of the v2 tree to v3 keys (../README.md). This format is persisted and must stay readable.
import { Buffer } from "node:buffer";
import type { KeyValue } from "../../../proto/gen/kv.ts";

const PREFIX = "__v2/";
const NODES = `${PREFIX}keys`;
const DEADLINES = `${PREFIX}expiry/`;
const DEADLINE_DIGITS = 15;
/** The last second of the year 9999. Clients can't parse later times. */
export const DEADLINE_MS_MAX = 253_402_300_799_000;
/** Maximum path depth. Each ancestor's key holds its full path, so the cost is depth times path length. */
export const DEPTH_MAX = 500;
export const PATH_BYTES_MAX = 16 * 1024;
/** Digits in the name of an in-order key. */
export const ORDER_DIGITS = 20;
const NODE_PATH = new RegExp(`^(?:/[^/]+){1,${DEPTH_MAX}}$`);
const RECORD = /^(file|dir) (\{.*\})\n/;
const ACTIONS = [
  "set",
  "create",
  "update",
  "compareAndSwap",
  "delete",
  "compareAndDelete",
  "expire",
] as const;

export type Action = (typeof ACTIONS)[number];

export interface Span {
  readonly key: Buffer;
  /** Absent for a single key. */
  readonly rangeEnd?: Buffer;
}

/** A file or directory. Path and value are Latin-1 byte strings. */
export interface TreeNode {
  readonly path: string;
  readonly isDirectory: boolean;
  readonly value: string;
  readonly createdIndex: number;
  /** Never changes for a directory. */
  readonly modifiedIndex: number;
  /** Wall-clock time. */
  readonly expiresMs: number | undefined;
}

/** The decoded value of a node's key. */
export interface NodeRecord {
  readonly isDirectory: boolean;
  readonly value: string;
  /** Absent if the revision that wrote this record created the node. */
  readonly createdIndex?: number | undefined;
  readonly expiresMs?: number | undefined;
  /** The watch event for the revision that wrote this record. Absent if watchers aren't notified. */
  readonly event?: { readonly action: Action; readonly atMs: number } | undefined;
}

export interface StoredNode extends TreeNode {
  readonly event: NodeRecord["event"];
  readonly kv: KeyValue;
}

/** An entry in the expiry index. It may be stale: the node may be gone, or have a new deadline. */
export interface Deadline {
  readonly path: string;
  readonly expiresMs: number;
}

export const WHOLE_PREFIX: Span = prefixSpan(PREFIX);
/** The tombstone. Each removal writes the node's record here, with the path as value, so watchers can tell the action. */
export const REMOVAL_KEY: Buffer = bytesOf(`${PREFIX}removed`);
/** File records sort above this value, and directory records below it. */
export const BELOW_FILES: Buffer = bytesOf("e");

/** Keys end with a slash, so a directory and its descendants form one range. */
export function nodeKey(path: string): Buffer {
  return bytesOf(`${NODES}${path}/`);
}

/** The node and its descendants. */
export function subtreeSpan(path: string): Required<Span> {
  return prefixSpan(`${NODES}${path}/`);
}

/** The descendants, without the node itself. */
export function descendantsSpan(path: string): Required<Span> {
  return { ...subtreeSpan(path), key: bytesOf(`${NODES}${path}/\0`) };
}

export function deadlineKey({ path, expiresMs }: Deadline): Buffer {
  return bytesOf(`${DEADLINES}${String(expiresMs).padStart(DEADLINE_DIGITS, "0")}${path}`);
}

/** The expiry index entries that are due at `nowMs`. */
export function dueSpan(nowMs: number): Span {
  return { key: bytesOf(DEADLINES), rangeEnd: deadlineKey({ path: "", expiresMs: nowMs + 1 }) };
}

/** Undefined for a malformed key, which any v3 client could write. */
export function deadlineOf(key: Buffer): Deadline | undefined {
  const text = key.toString("latin1", DEADLINES.length);
  const deadline = { path: text.slice(DEADLINE_DIGITS), expiresMs: Number(text.slice(0, DEADLINE_DIGITS)) };
  const isOfNode = deadline.path.length <= PATH_BYTES_MAX && NODE_PATH.test(deadline.path);
  return isOfNode && deadlineKey(deadline).equals(key) ? deadline : undefined;
}

/** Returns `/a` and `/a/b` for `/a/b`. The root isn't stored, so it is omitted. */
export function chainOf(path: string): readonly string[] {
  return [...path.matchAll(/\/[^/]+/g)].map((match) => path.slice(0, match.index + match[0].length));
}

export function parentOf(path: string): string {
  return path.slice(0, path.lastIndexOf("/"));
}

export function encodeRecord({ isDirectory, value, createdIndex, expiresMs, event }: NodeRecord): Buffer {
  const head = JSON.stringify({ createdIndex, expiresMs, ...event });
  return bytesOf(`${isDirectory ? "dir" : "file"} ${head}\n${value}`);
}

/** Any v3 client can write here, so a malformed record is treated as a file with those bytes. */
export function decodeRecord(bytes: Buffer): NodeRecord {
  const text = bytes.toString("latin1");
  const match = RECORD.exec(text);
  const head = parseHead(match?.[2] ?? "");
  if (match === null || head === undefined) return { isDirectory: false, value: text };
  const action = ACTIONS.find((known) => known === head.action);
  return {
    isDirectory: match[1] === "dir",
    value: text.slice(match[0].length),
    createdIndex: wholeNumber(head.createdIndex, Number.MAX_SAFE_INTEGER),
    expiresMs: wholeNumber(head.expiresMs, DEADLINE_MS_MAX),
    event: action && { action, atMs: wholeNumber(head.atMs, DEADLINE_MS_MAX) ?? 0 },
  };
}

/** The node for a record written at `revision`. */
export function nodeOf(path: string, record: NodeRecord, revision: number): TreeNode {
  const { isDirectory, value, expiresMs, createdIndex = revision } = record;
  return {
    path,
    isDirectory,
    value,
    expiresMs,
    createdIndex,
    modifiedIndex: isDirectory ? createdIndex : revision,
  };
}

export function decodeNode(kv: KeyValue): StoredNode {
  const record = decodeRecord(kv.value);
  const path = kv.key.toString("latin1", NODES.length, kv.key.length - 1);
  return { ...nodeOf(path, record, kv.modRevision), event: record.event, kv };
}

function parseHead(json: string): Readonly<Record<string, unknown>> | undefined {
  try {
    return JSON.parse(json);
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}

function wholeNumber(value: unknown, max: number): number | undefined {
  return typeof value === "number" && Number.isInteger(value) && value >= 0 && value <= max
    ? value
    : undefined;
}

/** `prefix` ends with "/", and "0" is the next byte value. */
function prefixSpan(prefix: string): Required<Span> {
  return { key: bytesOf(prefix), rangeEnd: bytesOf(`${prefix.slice(0, -1)}0`) };
}

function bytesOf(text: string): Buffer {
  return Buffer.from(text, "latin1");
}
