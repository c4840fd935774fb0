/** Whether a host has applied its current config. */
import type { AgentStatus } from "../../conf/diagnostics/agent-status.ts";
import type { HostLists } from "../../conf/fleet/host-lists.ts";
import type { FleetKeys } from "./fleet-keys.ts";
import { assignedLists, fleetHost, listsOf, outcomeOf, unfollowedGroups } from "./hosts.ts";

/** "away" is offline, and "late" is online but not applied yet. An object is a refusal. */
export type ApplyState =
  "applied" | "away" | "late" | { readonly reason: string; readonly followsNoGroups?: true };

export function applyStateOf(ip: string, fleet: FleetKeys): ApplyState {
  const host = fleetHost(fleet, ip);
  const { status } = host;
  if (status === undefined) return "away";
  const wanted = listsOf(host, fleet);
  const outcome = outcomeOf(host, wanted);
  if (outcome === "refused") return { reason: status.config.failed?.reason ?? "" };
  if (outcome === "waiting" || (outcome === "none" && !runsNothing(status, wanted))) return "late";
  if (status.groups !== undefined) return "applied";
  const missed = assignedLists(host, fleet).lists.flatMap(({ group }) => group ?? []);
  return missed.length === 0
    ? "applied"
    : { reason: unfollowedGroups(status, missed), followsNoGroups: true };
}

/** A deleted key has no revision that a status could report. */
function runsNothing({ config, totals }: AgentStatus, wanted: HostLists): boolean {
  return config.digest === undefined ? totals.tasks === 0 : config.digest === wanted.digest;
}
