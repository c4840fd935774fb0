import type { readLists } from "../../../../../logagent/control/config/entry-checks.ts";

/** Of a host that has this list and no other. */
export function ownList(value: Uint8Array): Parameters<typeof readLists>[0] {
  return { lists: [{ group: undefined, value }], refusal: undefined };
}
