/** Has a host taken what the keys say now? */
import type { AgentStatus } from "../../conf/diagnostics/agent-status.ts";
import type { HostLists } from "../../conf/fleet/host-lists.ts";
import type { FleetKeys } from "./fleet-keys.ts";
import { fleetHost, listsMeantFor, listsOf, outcomeOf, unfollowedGroups } from "./hosts.ts";

/** "late": alive, and without an answer so far. An object is a refusal. */
export type HostStanding =
  | "applied"
  | "away"
  | "late"
  | { readonly reason: string; readonly followsNoGroups?: true };

export function standingOf(ip: string, fleet: FleetKeys): HostStanding {
  const host = fleetHost(fleet, ip);
  const { status } = host;
  if (status === undefined) return "away";
  const wanted = listsOf(host, fleet);
  const outcome = outcomeOf(host, wanted);
  if (outcome === "refused") return { reason: status.config.failed?.reason ?? "" };
  if (outcome === "waiting" || (outcome === "none" && !runsNothing(status, wanted))) return "late";
  if (status.groups !== undefined) return "applied";
  const missed = listsMeantFor(host, fleet).lists.flatMap(({ group }) => group ?? []);
  return missed.length === 0
    ? "applied"
    : { reason: unfollowedGroups(status, missed), followsNoGroups: true };
}

/** A deleted key has no revision left that a status could name. */
function runsNothing({ config, totals }: AgentStatus, wanted: HostLists): boolean {
  return config.digest === undefined ? totals.tasks === 0 : config.digest === wanted.digest;
}
