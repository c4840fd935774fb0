import type { AgentStatus } from "../../conf/agent-status.ts";
import type { HostLists } from "../../conf/fleet/host-lists.ts";
import { ALL, groupListKey, groupsFolder, settingOfKey, stagedKey } from "../../conf/fleet/keys.ts";
import type { Conflict } from "../../conf/fleet/merge-lists.ts";
import { nearestName } from "../../conf/nearest.ts";
import type { FleetKeys } from "../fleet/fleet-keys.ts";
import { unfollowedGroups } from "../fleet/unfollowed-groups.ts";

/** Says of a group that it has no list, as a sentence. Undefined: it has one, or a rollout brings one. */
export type ListlessGroups = (group: string) => string | undefined;

/** What is the matter with the groups of one host, as sentences. `meant`: what the keys give to it. */
export function groupProblems(
  { status, meant }: { readonly status: AgentStatus | undefined; readonly meant: HostLists },
  listless: ListlessGroups,
): string[] {
  const named = meant.groups.filter((group) => group !== ALL);
  const conflicts = (status?.config.conflicts ?? []).map(conflictText);
  const problems = [...conflicts, ...named.flatMap((group) => listless(group) ?? [])];
  // The flag says the same.
  if (status === undefined || status.groups !== undefined || status.flags.includes("groups-not-readable"))
    return problems;
  const missed = meant.lists.some(({ group }) => group === ALL) ? meant.groups : named;
  return missed.length === 0 ? problems : [unfollowedGroups(status, missed), ...problems];
}

export function conflictText({ path, groups: [first, second] }: Conflict): string {
  return `groups ${first} and ${second} disagree on ${path}: the entry of ${first} counts`;
}

/** Thousands of hosts may have the same typo, so the nearest name is looked for once. */
export function listlessGroups({ prefix, keys }: Omit<FleetKeys, "revision">): ListlessGroups {
  const sentences = new Map<string, string>();
  let known: readonly string[] | undefined;
  return (group) => {
    const key = groupListKey(prefix, group);
    if (keys.has(key) || keys.has(stagedKey(key))) return undefined;
    known ??= groupsWithLists({ prefix, keys });
    const sentence = sentences.get(group) ?? `group ${group} has no list${groupHint(group, known)}`;
    sentences.set(group, sentence);
    return sentence;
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
