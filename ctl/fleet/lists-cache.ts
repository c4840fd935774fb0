import type { HostLists } from "../../conf/fleet/host-lists.ts";
import { switchKey } from "../../conf/fleet/keys.ts";
import type { KnownKeys } from "./fleet-keys.ts";
import { type FleetHost, followsGroups, listsMeantFor, listsOf } from "./hosts.ts";

/** What {@link listsOf} and {@link listsMeantFor} say of a host. */
export interface ListsOfHost {
  readonly wanted: HostLists;
  readonly meant: HostLists;
}

/** `hasSettings`: the host has a list or a key `groups` of its own. */
export type SharedLists = (host: FleetHost, hasSettings: boolean) => ListsOfHost;

/**
 * For one look at keys that do not change meanwhile. Outside a rollout, hosts without settings differ only by the groups of their files.
 * So their lists are worked out once for each choice of groups.
 */
export function sharedLists(fleet: KnownKeys): SharedLists {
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
  return { wanted, meant: followsGroups(host) ? wanted : listsMeantFor(host, fleet) };
}
