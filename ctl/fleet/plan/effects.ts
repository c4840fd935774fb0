/** Computes which hosts the changes affect, and how. */

import type { HostLists, Stored } from "../../../conf/fleet/host-lists.ts";
import { groupListKey, hostKeys } from "../../../conf/fleet/keys.ts";
import { byName } from "../../format/text.ts";
import { type FleetHost, fleetHosts, followsGroups, listsOf } from "../hosts.ts";
import { HostValidator, type Verdict } from "../lists/host-validator.ts";
import type { Change, Comparison } from "./changes.ts";

/** Host identities, each in exactly one list. `away` means offline. */
export interface Reach {
  readonly alive: string[];
  readonly away: string[];
  /** Online, but the agent doesn't follow groups, so the change has no effect there. */
  readonly tooOld: string[];
}

/** A host whose lists would change. */
export interface AffectedHost extends FleetHost {
  readonly lists: Readonly<Record<"before" | "after", HostLists>>;
  readonly verdict: Verdict;
  /** One of the host's keys has an invalid change. */
  readonly hasBadKey: boolean;
  /** `--prune` changes one of the host's keys. */
  readonly isPruned: boolean;
}

export interface Effects {
  /** By changed key. */
  readonly reach: ReadonlyMap<string, Reach>;
  /** Across all changes. */
  readonly total: Reach;
  readonly affected: readonly AffectedHost[];
  /** Hosts that are in the file but have no key in the store. */
  readonly unknown: readonly string[];
  /** Hosts with an invalid status. The change is not checked against their rules. */
  readonly unreadable: readonly FleetHost[];
  /** Hosts that currently have a list, their own or a group's. */
  readonly hostsWithLists: number;
}

export function effectsOf(
  changes: readonly Change[],
  { file, fleet, settings, badKeys }: Comparison & { readonly badKeys: ReadonlySet<string> },
): Effects {
  const { prefix } = fleet;
  const today = { prefix, keys: settings };
  const planned = { prefix, keys: withChanges(settings, changes) };
  const known = fleetHosts(fleet);
  const named = new Set([
    ...file.hosts.keys(),
    ...[...file.groups.values()].flatMap(({ members = [] }) => members),
  ]);
  const unknown = [...named.difference(new Set(known.map(({ ip }) => ip)))].sort(byName);
  const hosts = [...known, ...unknown.map((ip) => ({ ip, status: undefined }))];
  const reach = new Map(changes.map(({ key }) => [key, noReach()]));
  const pruned = new Set(changes.flatMap(({ key, isPruned }) => (isPruned ? key : [])));
  const total = noReach();
  const validator = new HostValidator();
  const affected: AffectedHost[] = [];
  let hostsWithLists = 0;
  for (const host of changes.length === 0 ? [] : hosts.sort((a, b) => byName(a.ip, b.ip))) {
    const [before, after] = [listsOf(host, today), listsOf(host, planned)];
    if (before.lists.length > 0) hostsWithLists += 1;
    const own = hostKeys(prefix, host.ip);
    const isOld = !followsGroups(host);
    const { groups } = isOld ? listsOf({ ip: host.ip, status: undefined }, planned) : after;
    // A deleted list affects the hosts that were running it.
    const left = before.groups
      .map((group) => groupListKey(prefix, group))
      .filter((key) => !planned.keys.has(key));
    const ofGroups = new Set([...groups.map((group) => groupListKey(prefix, group)), ...left]);
    const keys = [own.list, own.groups, ...ofGroups].filter((key) => reach.has(key));
    const state = host.status === undefined ? "away" : "alive";
    for (const key of keys) reach.get(key)?.[isOld && key !== own.list ? "tooOld" : state].push(host.ip);
    if (keys.length > 0) total[isOld && !reach.has(own.list) ? "tooOld" : state].push(host.ip);
    if (before.digest === after.digest) continue;
    affected.push({
      ...host,
      lists: { before, after },
      verdict: validator.validate(host, { before, after }),
      hasBadKey: keys.some((key) => badKeys.has(key)),
      isPruned: keys.some((key) => pruned.has(key)),
    });
  }
  const unreadable = known.filter((host) => host.unreadable !== undefined);
  return { reach, total, affected, unknown, unreadable, hostsWithLists };
}

export function noReach(): Reach {
  return { alive: [], away: [], tooOld: [] };
}

function withChanges(
  settings: ReadonlyMap<string, Stored>,
  changes: readonly Change[],
): ReadonlyMap<string, Stored> {
  const planned = new Map(settings);
  // Equal lists share one buffer, so that each is parsed once.
  const values = new Map<string, Stored>();
  for (const { key, after } of changes) {
    if (after === undefined) planned.delete(key);
    else {
      const stored = values.get(after) ?? { value: Buffer.from(after), modRevision: 0 };
      values.set(after, stored);
      planned.set(key, stored);
    }
  }
  return planned;
}
