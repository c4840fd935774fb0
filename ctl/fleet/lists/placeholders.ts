/**
 * Replaces per-host values such as `hostname` and `ip` with placeholders of equal length, so hosts can share a
 * validation.
 */
import type { StatusAccepts } from "../../../conf/diagnostics/agent-status.ts";

const FILLER = "Q";
/** A single path segment without glob characters. Except for the colon, it's also valid in a topic name. */
const PLAIN_VALUE = /^[A-Za-z0-9][A-Za-z0-9._:-]*$/;
/** A literal, `*suffix` or `**` without the filler. Such a segment can't match the filler where it rejects the real value. */
const NEUTRAL_SEGMENT = new RegExp(`^(?:\\*\\*|\\*?[^*?[\\]{}\\\\${FILLER}]*)$`);

/**
 * Returns the rules with placeholders. The host accepts whatever they accept, and may also accept what they reject.
 * Undefined if its `allow` patterns could distinguish a placeholder from the real value.
 */
export function withPlaceholders(accepts: StatusAccepts): StatusAccepts | undefined {
  const { allow, variables } = accepts;
  if (!allow.every((pattern) => pattern.split("/").every((level) => NEUTRAL_SEGMENT.test(level))))
    return undefined;
  const placeholders = Object.entries(variables).map(([name, value]) => [
    name,
    value !== null && PLAIN_VALUE.test(value) ? value.replace(/[^:]/g, FILLER) : value,
  ]);
  return { ...accepts, variables: Object.fromEntries(placeholders) };
}
