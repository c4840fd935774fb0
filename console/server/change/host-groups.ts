import { hostKeys } from "../../../conf/fleet/keys.ts";
import { type HostStanding, standingOf } from "../../../ctl/fleet/apply-state.ts";
import type { FleetKeys } from "../../../ctl/fleet/fleet-keys.ts";
import { fleetHost, fleetHosts, listsMeantFor } from "../../../ctl/fleet/hosts.ts";
import { byName } from "../../../ctl/format/text.ts";
import type { Uptake } from "../../protocol/change.ts";
import { someHosts } from "./target.ts";

export interface Member {
  readonly ip: string;
  readonly groups: readonly string[];
  readonly hasOwnList: boolean;
  readonly standing: HostStanding;
}

/** The hosts and their groups. Only hosts whose keys changed are recomputed. */
export class Members {
  readonly #byIp = new Map<string, Member>();

  update(fleet: FleetKeys, changed: ReadonlySet<string> | "all"): readonly Member[] {
    if (changed === "all") this.#byIp.clear();
    for (const ip of changed === "all" ? fleetHosts(fleet).map((host) => host.ip) : changed) {
      const member = memberOf(ip, fleet);
      const keys = hostKeys(fleet.prefix, ip);
      if (member.standing === "away" && !member.hasOwnList && !fleet.keys.has(keys.groups))
        this.#byIp.delete(ip);
      else this.#byIp.set(ip, member);
    }
    return [...this.#byIp.values()];
  }
}

export function memberOf(ip: string, fleet: FleetKeys): Member {
  const { groups } = listsMeantFor(fleetHost(fleet, ip), fleet);
  const hasOwnList = fleet.keys.has(hostKeys(fleet.prefix, ip).list);
  return { ip, groups, hasOwnList, standing: standingOf(ip, fleet) };
}

export function uptakeOf(members: readonly Member[]): Uptake {
  const byStanding = Map.groupBy(members, ({ standing }) =>
    typeof standing === "string" ? standing : "refused",
  );
  const refusing = (byStanding.get("refused") ?? []).toSorted((a, b) => byName(a.ip, b.ip));
  const named = (same: readonly Member[] = []) => someHosts(same.map(({ ip }) => ip));
  const first = refusing[0]?.standing;
  return {
    applied: named(byStanding.get("applied")),
    waiting: named(byStanding.get("late")),
    refused: named(refusing),
    away: named(byStanding.get("away")),
    reason: typeof first === "object" ? first.reason : null,
  };
}
