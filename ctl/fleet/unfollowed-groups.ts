import type { AgentStatus } from "../../conf/agent-status.ts";

/** Why an agent whose status has no `groups` does not run the lists of these groups, as a sentence. */
export function unfollowedGroups(status: AgentStatus, groups: readonly string[]): string {
  return `it does not follow ${groups.length === 1 ? "group" : "groups"} ${groups.join(", ")}: ${reasonOf(status)}`;
}

function reasonOf({ flags, knownFields, version }: AgentStatus): string {
  if (flags.includes("groups-not-readable")) return "its login may not read groups";
  // The field came with groups.
  return knownFields.includes("off")
    ? "its store.key has no place for groups"
    : `version ${version} is too old for groups`;
}
