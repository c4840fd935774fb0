/** Reads JSON that an agent's login can write. The limits hold for every field, so a new field needs none of its own. */

import type { z } from "zod";
import { tryParseJson } from "../../base/text/json.ts";
import { fieldName } from "../schema/field-issues.ts";
import { NESTING_MAX, TOO_DEEP } from "../schema/nesting.ts";

export const UNTRUSTED_BYTES_MAX = 64 * 1024;
/** Applies to array items and object fields. */
export const UNTRUSTED_ITEMS_MAX = 1_000;
/** Linux's PATH_MAX. Longer strings are truncated, not rejected, because an agent may legitimately write them. */
export const UNTRUSTED_CHARACTERS_MAX = 4_096;

/** `problem` names the invalid field. Unknown fields count only toward the size limit. */
export function readUntrusted<Value extends object>(
  schema: z.ZodType<Value>,
  bytes: Uint8Array,
): { readonly value: Value } | { readonly problem: string } {
  if (bytes.length > UNTRUSTED_BYTES_MAX)
    return { problem: `it has ${bytes.length} bytes, expected at most ${UNTRUSTED_BYTES_MAX}` };
  const json = tryParseJson(bytes);
  if (json === undefined) return { problem: "it is not JSON" };
  const parsed = schema.safeParse(json);
  const issue = parsed.success ? applyLimits(parsed.data, 1) : parsed.error.issues[0];
  if (parsed.success && issue === undefined) return { value: parsed.data };
  const field = fieldName(issue?.path ?? []).slice(0, 200);
  return { problem: `${field && `${field}: `}${issue?.message}` };
}

/** Like {@link readUntrusted}, for readers that ignore invalid values. */
export function untrustedValue<Value extends object>(
  schema: z.ZodType<Value>,
  bytes: Uint8Array,
): Value | undefined {
  const read = readUntrusted(schema, bytes);
  return "value" in read ? read.value : undefined;
}

interface Issue {
  readonly path: readonly PropertyKey[];
  readonly message: string;
}

/** Truncates strings in place. Returns the first violation of any other limit. */
function applyLimits(container: object, depth: number): Issue | undefined {
  if (depth > NESTING_MAX) return { path: [], message: TOO_DEEP };
  const parts = container as Record<PropertyKey, unknown>;
  const keys = Array.isArray(container) ? [...container.keys()] : Object.keys(container);
  if (keys.length > UNTRUSTED_ITEMS_MAX)
    return { path: [], message: `it has ${keys.length} items, expected at most ${UNTRUSTED_ITEMS_MAX}` };
  for (const key of keys) {
    const part = parts[key];
    if (typeof part === "string" && part.length > UNTRUSTED_CHARACTERS_MAX)
      parts[key] = `${part.slice(0, UNTRUSTED_CHARACTERS_MAX).toWellFormed()}…`;
    // Keeps sums of these numbers finite.
    if (typeof part === "number" && Math.abs(part) > Number.MAX_SAFE_INTEGER)
      return { path: [key], message: "the number is out of range" };
    const issue = typeof part === "object" && part !== null ? applyLimits(part, depth + 1) : undefined;
    if (issue !== undefined) return { ...issue, path: [key, ...issue.path] };
  }
  return undefined;
}
