/** The names of a fleet, for who has typed one that is not among them. */
import { isIPv6, SocketAddress } from "node:net";
import { ALL, settingOfKey } from "../../conf/fleet/keys.ts";
import type { FleetKeys } from "./fleet-keys.ts";
import { fleetHosts, listsMeantFor } from "./hosts.ts";

export interface KnownNames {
  readonly hosts: readonly string[];
  /** Those with a list or a member. */
  readonly groups: readonly string[];
}

export function namesOf(fleet: Omit<FleetKeys, "revision">): KnownNames {
  const hosts = fleetHosts(fleet);
  const listed = [...fleet.keys.keys()].flatMap((key) => {
    const setting = settingOfKey(fleet.prefix, key);
    return setting?.kind === "group list" ? setting.group : [];
  });
  const joined = hosts.flatMap((host) => listsMeantFor(host, fleet).groups);
  return { hosts: hosts.map(({ ip }) => ip), groups: [...new Set([...listed, ...joined, ALL])] };
}

/** The end of a sentence about a host that is not there, or nothing. Neighbours differ by a digit, so no near name is offered. */
export function hostHint(ip: string, { hosts, groups }: KnownNames): string {
  if (groups.includes(ip)) return `. ${ip} is a group: logctl agents --group ${ip} lists its hosts`;
  const known = otherSpellings(hosts)(ip);
  return known === undefined ? "" : `, did you mean ${known}?`;
}

/** Finds the host with the same name in another case, or with the same IPv6 address. */
export function otherSpellings(hosts: readonly string[]): (ip: string) => string | undefined {
  const known = new Map(hosts.map((ip) => [plainSpelling(ip), ip]));
  return (ip) => known.get(plainSpelling(ip));
}

function plainSpelling(ip: string): string {
  const address = ip.replace(/^\[(.*)\]$/, "$1").toLowerCase();
  return isIPv6(address) ? new SocketAddress({ address, family: "ipv6" }).address : address;
}
