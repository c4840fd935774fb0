// How the v2 tree lies in v3 keys (docs/operations/v2-api.md). This is data on disk: later versions must read it.
import { Buffer } from "node:buffer";
import type { KeyValue } from "../../../proto/gen/kv.ts";

const PREFIX = "__v2/";
const NODES = `${PREFIX}keys`;
const DEADLINES = `${PREFIX}expiry/`;
const DEADLINE_DIGITS = 15;
/** The last second of the year 9999. Clients can't read a later time. */
export const DEADLINE_MS_MAX = 253_402_300_799_000;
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
  /** Absent for one key. */
  readonly rangeEnd?: Buffer;
}

/** A file or a directory. Path and value have one character for each byte. */
export interface TreeNode {
  readonly path: string;
  readonly isDirectory: boolean;
  readonly value: string;
  readonly createdIndex: number;
  /** That of a directory never changes. */
  readonly modifiedIndex: number;
  /** By the wall clock. */
  readonly expiresMs: number | undefined;
}

/** What the value of a node's key holds. */
export interface NodeRecord {
  readonly isDirectory: boolean;
  readonly value: string;
  /** Absent: the node was made by the revision that wrote this record. */
  readonly createdIndex?: number | undefined;
  readonly expiresMs?: number | undefined;
  /** What watchers are told of the revision that wrote this record. Absent: nothing. */
  readonly event?: { readonly action: Action; readonly atMs: number } | undefined;
}

export interface StoredNode extends TreeNode {
  readonly event: NodeRecord["event"];
  readonly kv: KeyValue;
}

/** One entry of the index by time. Its node may be gone, or may have another deadline by now. */
export interface Deadline {
  readonly path: string;
  readonly expiresMs: number;
}

export const WHOLE_PREFIX: Span = prefixSpan(PREFIX);
/** Each removal writes the record of its node here, with the path as the value, because a deleted key can't say why it is gone. */
export const REMOVAL_KEY: Buffer = bytesOf(`${PREFIX}removed`);
/** The record of a file sorts above this, and that of a directory below. */
export const BELOW_FILES: Buffer = bytesOf("e");

/** The key ends with a slash, so a directory and all below it are one range. */
export function nodeKey(path: string): Buffer {
  return bytesOf(`${NODES}${path}/`);
}

/** The node, and all below it. */
export function subtreeSpan(path: string): Required<Span> {
  return prefixSpan(`${NODES}${path}/`);
}

/** All below the node. */
export function descendantsSpan(path: string): Required<Span> {
  return { ...subtreeSpan(path), key: bytesOf(`${NODES}${path}/\0`) };
}

export function deadlineKey({ path, expiresMs }: Deadline): Buffer {
  return bytesOf(`${DEADLINES}${String(expiresMs).padStart(DEADLINE_DIGITS, "0")}${path}`);
}

/** The entries whose time has come at `nowMs`. */
export function dueSpan(nowMs: number): Span {
  return { key: bytesOf(DEADLINES), rangeEnd: deadlineKey({ path: "", expiresMs: nowMs + 1 }) };
}

/** Undefined for a key that {@link deadlineKey} has not made. */
export function deadlineOf(key: Buffer): Deadline | undefined {
  const text = key.toString("latin1", DEADLINES.length);
  const deadline = { path: text.slice(DEADLINE_DIGITS), expiresMs: Number(text.slice(0, DEADLINE_DIGITS)) };
  return deadline.path.startsWith("/") && deadlineKey(deadline).equals(key) ? deadline : undefined;
}

/** `/a/b` gives `/a` and `/a/b`. The root is not stored, so it is left out. */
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

/** Any v3 client can write here. What is no record counts as a file with these bytes. */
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

/** The node that a record describes when `revision` has written it. */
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

/** `prefix` ends with a slash, and "0" is the byte after that. */
function prefixSpan(prefix: string): Required<Span> {
  return { key: bytesOf(prefix), rangeEnd: bytesOf(`${prefix.slice(0, -1)}0`) };
}

function bytesOf(text: string): Buffer {
  return Buffer.from(text, "latin1");
}
