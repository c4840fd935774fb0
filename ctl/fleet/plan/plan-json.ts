import type { Reach } from "./effects.ts";
import type { Plan, PlannedChange } from "./make-plan.ts";
import { actionOf } from "./plan-text.ts";
import type { QueryResults } from "./query-hosts.ts";

/** The plan for `-w json`. docs/reference/keys.md lists the fields. */
export function planJson(plan: Plan, results?: QueryResults): object {
  const { fleet, changes, reach, unnamed, warnings, refusals } = plan;
  return {
    revision: fleet.revision,
    changes: changes.map(changeJson),
    hosts: reach,
    refusing: plan.affected.flatMap(({ ip, verdict, hasBadKey }) =>
      hasBadKey || verdict.refusals.length === 0 ? [] : { ip, reasons: verdict.refusals },
    ),
    unknownHosts: plan.unknownHosts,
    unnamed,
    warnings,
    refusals,
    matches: results && {
      entries: results.entries.map(({ group, entry, hosts, responses }) => ({
        group,
        ...entry,
        hosts,
        answers: responses,
      })),
      silent: results.silent,
      failure: results.failure,
    },
  };
}

function changeJson(change: PlannedChange): object {
  const { key, setting, diff, unreadable, reach } = change;
  return { key, action: actionOf(change), ...setting, ...diff, unreadable, hosts: counts(reach) };
}

/** Counts only: listing the names for each key would take O(hosts × groups) space. */
function counts({ alive, away, tooOld }: Reach): Record<keyof Reach, number> {
  return { alive: alive.length, away: away.length, tooOld: tooOld.length };
}
