import type { Method } from "./methods.ts";

/** `stale` has the last token that ended, or one that never was. `nobody` has none. */
export type Caller = "root" | "alice" | "bob" | "nobody" | "stale";

/**
 * One step of a round. It is plain JSON and names no absolute revision, so any part of a round can be played by itself.
 * Texts in a request stand for what JSON does not have: see {@link resolve}.
 */
export type Operation =
  | { readonly kind: "call"; readonly as: Caller; readonly method: Method; readonly request: object }
  /** The bytes are latin1, and no message. */
  | { readonly kind: "malformed"; readonly as: Caller; readonly method: Method; readonly bytes: string }
  | { readonly kind: "keepAlive"; readonly as: Caller; readonly requests: readonly object[] }
  | { readonly kind: "watch"; readonly as: Caller; readonly request: object }
  /** `nth` counts the open watches of the caller's stream. Beyond them it is an id that the stream does not have. */
  | { readonly kind: "cancel"; readonly as: Caller; readonly nth: number }
  | { readonly kind: "progress" | "closeStream"; readonly as: Caller }
  | { readonly kind: "disarm" | "restart" | "kill" };

export interface Revisions {
  readonly revision: number;
  /** -1: there was no compaction. */
  readonly compactRevision: number;
}

/**
 * Puts values in the place of these texts:
 * `b:ab` bytes (latin1), `x:900` so many bytes, `i:7` a bigint, `r:-2` from the newest revision, `c:1` from the compacted one.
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
