import type { AgentStatus } from "../../../conf/diagnostics/agent-status.ts";
import { type Problem, problem } from "../../../conf/diagnostics/problems.ts";
import type { HostLists } from "../../../conf/fleet/host-lists.ts";
import { ALL, groupListKey, groupsFolder, settingOfKey, stagedKey } from "../../../conf/fleet/keys.ts";
import type { Conflict } from "../../../conf/fleet/merge-lists.ts";
import { nearestName } from "../../../conf/schema/suggestions.ts";
import type { FleetKeys } from "../fleet-keys.ts";
import { unfollowedProblem } from "../hosts.ts";

/** Returns a problem if the group has no collect config, either stored or staged. */
export type MissingListCheck = (group: string) => Problem | undefined;

/** The problems with a host's groups. `assigned` comes from {@link assignedLists}. */
export function groupProblems(
  { status, assigned }: { readonly status: AgentStatus | undefined; readonly assigned: HostLists },
  missingList: MissingListCheck,
): Problem[] {
  const named = assigned.groups.filter((group) => group !== ALL);
  const conflicts = (status?.config.conflicts ?? []).map(conflictProblem);
  const problems = [...conflicts, ...named.flatMap((group) => missingList(group) ?? [])];
  // An agent with the flag `groups-not-readable` already reports this.
  if (status === undefined || status.groups !== undefined || status.flags.includes("groups-not-readable"))
    return problems;
  const missed = assigned.lists.some(({ group }) => group === ALL) ? assigned.groups : named;
  return missed.length === 0 ? problems : [unfollowedProblem(status, missed), ...problems];
}

export function conflictProblem({ path, groups: [first, second] }: Conflict): Problem {
  return problem("group-conflict", { path, first, second });
}

/** Caches by group, because thousands of hosts may share a typo and the search for a similar name is slow. */
export function missingListCheck({ prefix, keys }: Omit<FleetKeys, "revision">): MissingListCheck {
  const problems = new Map<string, Problem>();
  let known: readonly string[] | undefined;
  return (group) => {
    const key = groupListKey(prefix, group);
    if (keys.has(key) || keys.has(stagedKey(key))) return undefined;
    known ??= groupsWithLists({ prefix, keys });
    const found =
      problems.get(group) ?? problem("group-without-list", { group, nearest: nearestName(group, known) });
    problems.set(group, found);
    return found;
  };
}

/** `, did you mean web?`, or nothing. */
export function groupHint(group: string, known: readonly string[]): string {
  const nearest = nearestName(group, known);
  return nearest === undefined ? "" : `, did you mean ${nearest}?`;
}

function groupsWithLists({ prefix, keys }: Omit<FleetKeys, "revision">): string[] {
  const folder = groupsFolder(prefix);
  return [...keys.keys()].flatMap((key) => {
    const setting = key.startsWith(folder) ? settingOfKey(prefix, key) : undefined;
    return setting?.kind === "group list" ? setting.group : [];
  });
}
