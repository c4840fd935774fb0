import { parseGoBoolean } from "../../../../conf/schema/go-parse.ts";
import type { Form } from "./form.ts";
import { DEPTH_MAX, ORDER_DIGITS, PATH_BYTES_MAX } from "./layout.ts";
import { V2Error } from "./v2-error.ts";

const UINT64_MAX = 2n ** 64n - 1n;

export type KeyMethod = "HEAD" | "GET" | "PUT" | "POST" | "DELETE";

/** A request to /v2/keys. Paths look like `/a/b`, and the root's is empty. */
export type KeyRequest = Get | Wait | Write;

export interface Get {
  readonly kind: "get";
  readonly path: string;
  readonly isRecursive: boolean;
  readonly needsQuorum: boolean;
}

export interface Wait {
  readonly kind: "wait";
  readonly path: string;
  readonly isRecursive: boolean;
  readonly isStream: boolean;
  /** 0 waits for the next change. */
  readonly waitIndex: number;
}

/** `kind` is the v2 action name, except for "append", which is a POST. */
export interface Write {
  readonly kind: "set" | "create" | "append" | "update" | "compareAndSwap" | "delete" | "compareAndDelete";
  readonly path: string;
  readonly value: string;
  readonly isDirectory: boolean;
  readonly isRecursive: boolean;
  readonly ttlSeconds: number | undefined;
  /** Updates only the TTL, without notifying watchers. */
  readonly isRefresh: boolean;
  /** Not compared if empty. */
  readonly prevValue: string;
  /** Not compared if 0. */
  readonly prevIndex: bigint;
  /** Omits the nodes from the response (`noValueOnSuccess`). */
  readonly isBrief: boolean;
}

/** Validates every field regardless of method, in the same order as etcd 3.4. Throws V2Error. */
export function parseKeyRequest(method: KeyMethod, path: string, form: Form): KeyRequest {
  const prevIndex = unsigned(form, "prevIndex", "BadIndex");
  const waitIndex = Math.min(Number(unsigned(form, "waitIndex", "BadIndex")), Number.MAX_SAFE_INTEGER);
  const isRecursive = flag(form, "recursive");
  // Only validated, because listings are always sorted.
  flag(form, "sorted");
  const isWait = flag(form, "wait");
  const isDirectory = flag(form, "dir");
  const needsQuorum = flag(form, "quorum") && method === "GET";
  const isStream = flag(form, "stream");
  if (isWait && method !== "GET") throw new V2Error("BadField", '"wait" can only be used with GET requests');
  if (form.get("prevValue") === "") throw new V2Error("PrevValueRequired", '"prevValue" cannot be empty');
  const isBrief = flag(form, "noValueOnSuccess");
  const ttlSeconds = form.get("ttl") ? Number(unsigned(form, "ttl", "BadTtl")) : undefined;
  const prevExist = form.has("prevExist") ? flag(form, "prevExist", "") : undefined;
  const isRefresh = flag(form, "refresh", "");
  const value = form.get("value") ?? "";
  if (isRefresh && value !== "") throw new V2Error("RefreshWithValue", "A value was provided on a refresh");
  if (isRefresh && ttlSeconds === undefined) throw new V2Error("RefreshWithoutTtl", "No TTL value set");
  checkSize(method === "POST" ? `${path}/${"0".repeat(ORDER_DIGITS)}` : path);

  if (isWait && !needsQuorum) return { kind: "wait", path, isRecursive, isStream, waitIndex };
  if (method === "GET" || method === "HEAD") return { kind: "get", path, isRecursive, needsQuorum };
  const prevValue = form.get("prevValue") ?? "";
  const kind = writeKind(method, { prevExist, compares: prevIndex > 0n || prevValue !== "" });
  return {
    kind,
    path,
    value,
    isDirectory,
    isRecursive,
    ttlSeconds,
    isRefresh,
    prevValue,
    prevIndex,
    isBrief,
  };
}

function checkSize(path: string): void {
  const depth = path.split("/").length - 1;
  if (depth > DEPTH_MAX)
    throw new V2Error("BadField", `the key has ${depth} levels, the limit is ${DEPTH_MAX}`);
  if (path.length > PATH_BYTES_MAX)
    throw new V2Error("BadField", `the key has ${path.length} bytes, the limit is ${PATH_BYTES_MAX}`);
}

function writeKind(
  method: "PUT" | "POST" | "DELETE",
  { prevExist, compares }: { readonly prevExist: boolean | undefined; readonly compares: boolean },
): Write["kind"] {
  if (method === "POST") return "append";
  if (method === "DELETE") return compares ? "compareAndDelete" : "delete";
  if (prevExist === false) return "create";
  if (compares) return "compareAndSwap";
  return prevExist ? "update" : "set";
}

function flag(form: Form, name: string, quote = '"'): boolean {
  const value = parseGoBoolean(form.get(name) ?? "false");
  if (value === undefined) throw new V2Error("BadField", `invalid value for ${quote}${name}${quote}`);
  return value;
}

function unsigned(form: Form, name: string, code: "BadIndex" | "BadTtl"): bigint {
  const digits = /^0*(\d{1,20})$/.exec(form.get(name) ?? "0")?.[1];
  if (digits === undefined || BigInt(digits) > UINT64_MAX)
    throw new V2Error(code, `invalid value for "${name}"`);
  return BigInt(digits);
}
