import { pathOf } from "../../../conf/collect/entry.ts";
import { ALL, groupListKey, groupsFolder, hostKeys, settingOfKey } from "../../../conf/fleet/keys.ts";
import { type ApplyState, applyStateOf } from "../../../ctl/fleet/apply-state.ts";
import type { FleetKeys } from "../../../ctl/fleet/fleet-keys.ts";
import { assignedLists, fleetHost, fleetHosts } from "../../../ctl/fleet/hosts.ts";
import { validEntriesIn } from "../../../ctl/fleet/plan/stored-settings.ts";
import { byName } from "../../../ctl/format/text.ts";
import type { Group, Uptake } from "../../protocol/change.ts";
import { summarizeHosts } from "./target.ts";

const PATHS_MAX = 3;

type ListFacts = Pick<Group, "paths" | "entries" | "problem">;

/** A cache, because the overview is recomputed on every status write. */
const factsByValue = new WeakMap<Uint8Array, ListFacts>();

export interface HostMembership {
  readonly ip: string;
  readonly groups: readonly string[];
  readonly hasOwnList: boolean;
  readonly state: ApplyState;
}

/** The hosts and their groups. Only hosts whose keys changed are recomputed. */
export class MembershipCache {
  readonly #byIp = new Map<string, HostMembership>();

  update(fleet: FleetKeys, changed: ReadonlySet<string> | "all"): readonly HostMembership[] {
    if (changed === "all") this.#byIp.clear();
    for (const ip of changed === "all" ? fleetHosts(fleet).map((host) => host.ip) : changed) {
      const member = membershipOf(ip, fleet);
      const keys = hostKeys(fleet.prefix, ip);
      if (member.state === "away" && !member.hasOwnList && !fleet.keys.has(keys.groups))
        this.#byIp.delete(ip);
      else this.#byIp.set(ip, member);
    }
    return [...this.#byIp.values()];
  }
}

export function membershipOf(ip: string, fleet: FleetKeys): HostMembership {
  const { groups } = assignedLists(fleetHost(fleet, ip), fleet);
  const hasOwnList = fleet.keys.has(hostKeys(fleet.prefix, ip).list);
  return { ip, groups, hasOwnList, state: applyStateOf(ip, fleet) };
}

export function uptakeOf(members: readonly HostMembership[]): Uptake {
  const byState = Map.groupBy(members, ({ state }) => (typeof state === "string" ? state : "refused"));
  const refusing = (byState.get("refused") ?? []).toSorted((a, b) => byName(a.ip, b.ip));
  const named = (same: readonly HostMembership[] = []) => summarizeHosts(same.map(({ ip }) => ip));
  const first = refusing[0]?.state;
  return {
    applied: named(byState.get("applied")),
    waiting: named(byState.get("late")),
    refused: named(refusing),
    away: named(byState.get("away")),
    reason: typeof first === "object" ? first.reason : null,
  };
}

/** Every group that has a list or a host. Groups with an invalid list come first. */
export function groupsOf({ prefix, keys }: FleetKeys, members: readonly HostMembership[]): readonly Group[] {
  const counts = new Map<string, { hosts: number; refusing: number }>();
  const countOf = (name: string) => {
    const count = counts.get(name) ?? { hosts: 0, refusing: 0 };
    counts.set(name, count);
    return count;
  };
  countOf(ALL);
  const folder = groupsFolder(prefix);
  for (const key of keys.keys()) {
    const setting = key.startsWith(folder) ? settingOfKey(prefix, key) : undefined;
    if (setting?.kind === "group list") countOf(setting.group);
  }
  for (const { groups, state } of members) {
    for (const count of groups.map(countOf)) {
      count.hosts += 1;
      if (typeof state === "object") count.refusing += 1;
    }
  }
  return [...counts]
    .map(([name, count]) => ({ name, ...count, ...factsOf(keys.get(groupListKey(prefix, name))?.value) }))
    .sort((a, b) => Number(a.problem === null) - Number(b.problem === null) || byName(a.name, b.name));
}

function factsOf(value: Uint8Array | undefined): ListFacts {
  if (value === undefined) return { paths: [], entries: 0, problem: null };
  const facts = factsByValue.get(value) ?? readFacts(value);
  factsByValue.set(value, facts);
  return facts;
}

function readFacts(value: Uint8Array): ListFacts {
  const read = validEntriesIn(value);
  if ("problem" in read) return { paths: [], entries: 0, problem: read.problem };
  const paths = read.value.slice(0, PATHS_MAX).flatMap((entry) => pathOf(entry) ?? []);
  return { paths, entries: read.value.length, problem: null };
}
