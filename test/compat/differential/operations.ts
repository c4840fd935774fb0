import type { Method } from "./methods.ts";

/** `stale` sends the last invalidated token, or one that was never issued. `nobody` sends no token. */
export type Caller = "root" | "alice" | "bob" | "nobody" | "stale";

/**
 * One step of a round. It is plain JSON with only relative revisions, so any subset of a round can be replayed. Values
 * that JSON cannot express are encoded as strings: see {@link resolve}.
 */
export type Operation =
  | { readonly kind: "call"; readonly as: Caller; readonly method: Method; readonly request: object }
  /** `bytes` is invalid protobuf, as latin1. */
  | { readonly kind: "malformed"; readonly as: Caller; readonly method: Method; readonly bytes: string }
  | { readonly kind: "keepAlive"; readonly as: Caller; readonly requests: readonly object[] }
  | { readonly kind: "watch"; readonly as: Caller; readonly request: object }
  /** `nth` indexes the open watches of the caller's stream. If it is out of range, an unknown ID is sent. */
  | { readonly kind: "cancel"; readonly as: Caller; readonly nth: number }
  | { readonly kind: "progress" | "closeStream"; readonly as: Caller }
  | { readonly kind: "disarm" | "restart" | "kill" };

export interface Revisions {
  readonly revision: number;
  /** -1 before the first compaction. */
  readonly compactRevision: number;
}

/**
 * Replaces placeholder strings with values: `b:ab` is bytes (latin1), `x:900` is 900 filler bytes, `i:7` is a bigint,
 * `r:-2` is relative to the current revision, and `c:1` is relative to the compacted revision.
 */
export function resolve(value: unknown, at: Revisions): unknown {
  if (typeof value === "string") return value[1] === ":" ? resolveText(value, at) : value;
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map((one) => resolve(one, at));
  const resolved: Record<string, unknown> = {};
  for (const [name, field] of Object.entries(value)) resolved[name] = resolve(field, at);
  return resolved;
}

function resolveText(text: string, { revision, compactRevision }: Revisions): unknown {
  const rest = text.slice(2);
  switch (text[0]) {
    case "b":
      return Buffer.from(rest, "latin1");
    case "x":
      return Buffer.alloc(Number(rest), "x");
    case "i":
      return BigInt(rest);
    case "r":
      return Math.max(1, revision + Number(rest));
    case "c":
      return Math.max(1, compactRevision + Number(rest));
    default:
      throw new Error(`Cannot resolve "${text}": it begins with none of b, x, i, r and c`);
  }
}
