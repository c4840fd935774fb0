/** The host and group names in a fleet, for "did you mean" hints. */
import { isIPv6, SocketAddress } from "node:net";
import { ALL, settingOfKey } from "../../conf/fleet/keys.ts";
import type { FleetKeys } from "./fleet-keys.ts";
import { assignedLists, fleetHosts } from "./hosts.ts";

export interface KnownNames {
  readonly hosts: readonly string[];
  /** Groups that have a list or a member. */
  readonly groups: readonly string[];
}

export function namesOf(fleet: Omit<FleetKeys, "revision">): KnownNames {
  const hosts = fleetHosts(fleet);
  const listed = [...fleet.keys.keys()].flatMap((key) => {
    const setting = settingOfKey(fleet.prefix, key);
    return setting?.kind === "group list" ? setting.group : [];
  });
  const joined = hosts.flatMap((host) => assignedLists(host, fleet).groups);
  return { hosts: hosts.map(({ ip }) => ip), groups: [...new Set([...listed, ...joined, ALL])] };
}

/** A suffix for an "unknown host" message, or "". No fuzzy matching, because neighbouring hosts differ by one digit. */
export function hostHint(ip: string, { hosts, groups }: KnownNames): string {
  if (groups.includes(ip)) return `. ${ip} is a group: logctl agents --group ${ip} lists its hosts`;
  const known = otherSpellings(hosts)(ip);
  return known === undefined ? "" : `, did you mean ${known}?`;
}

/** Finds a host whose name differs only in case or in IPv6 notation. */
export function otherSpellings(hosts: readonly string[]): (ip: string) => string | undefined {
  const known = new Map(hosts.map((ip) => [plainSpelling(ip), ip]));
  return (ip) => known.get(plainSpelling(ip));
}

function plainSpelling(ip: string): string {
  const address = ip.replace(/^\[(.*)\]$/, "$1").toLowerCase();
  return isIPv6(address) ? new SocketAddress({ address, family: "ipv6" }).address : address;
}
