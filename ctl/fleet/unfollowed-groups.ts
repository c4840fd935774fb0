import type { AgentStatus } from "../../conf/agent-status.ts";
import { type Problem, problem } from "../../conf/problems.ts";

/** Why an agent whose status has no `groups` does not run the lists of these groups. */
export function unfollowedGroups(status: AgentStatus, groups: readonly string[]): string {
  return status.flags.includes("groups-not-readable")
    ? `it does not follow ${groups.length === 1 ? "group" : "groups"} ${groups.join(", ")}: its login may not read groups`
    : unfollowedProblem(status, groups).message;
}

/** The same for an agent that does not have the flag `groups-not-readable`. */
export function unfollowedProblem({ knownFields, version }: AgentStatus, names: readonly string[]): Problem {
  const groups = names.join(", ");
  // The field came with groups.
  return knownFields.includes("off")
    ? problem("groups-key-layout", { groups })
    : problem("groups-unsupported", { groups, version });
}
