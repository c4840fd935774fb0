import type { HostLists } from "../../conf/fleet/host-lists.ts";
import { switchKey } from "../../conf/fleet/keys.ts";
import type { KnownKeys } from "./fleet-keys.ts";
import { assignedLists, type FleetHost, followsGroups, listsOf } from "./hosts.ts";

/** The results of {@link listsOf} and {@link assignedLists} for a host. */
interface ListsOfHost {
  readonly wanted: HostLists;
  readonly assigned: HostLists;
}

/** `hasSettings`: the host has its own list or `groups` key. */
export type ListsCache = (host: FleetHost, hasSettings: boolean) => ListsOfHost;

/**
 * Memoizes hosts' lists for one snapshot of the keys. Outside a rollout, hosts without their own settings differ only
 * by the groups in their agent.yaml, so the lists are computed once per combination of groups.
 */
export function listsCache(fleet: KnownKeys): ListsCache {
  const isInRollout = fleet.keys.has(switchKey(fleet.prefix));
  const byGroups = new Map<string, ListsOfHost>();
  return (host, hasSettings) => {
    if (hasSettings || isInRollout || !followsGroups(host)) return listsOfHost(host, fleet);
    const groups = JSON.stringify(host.status?.groups ?? []);
    const lists = byGroups.get(groups) ?? listsOfHost(host, fleet);
    byGroups.set(groups, lists);
    return lists;
  };
}

function listsOfHost(host: FleetHost, fleet: KnownKeys): ListsOfHost {
  const wanted = listsOf(host, fleet);
  return { wanted, assigned: followsGroups(host) ? wanted : assignedLists(host, fleet) };
}
