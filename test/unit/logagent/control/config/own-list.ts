import type { readLists } from "../../../../../logagent/control/config/entry-checks.ts";

/** The lists of a host that has only its own. */
export function ownList(value: Uint8Array): Parameters<typeof readLists>[0] {
  return { lists: [{ group: undefined, value }], refusal: undefined };
}
