/** Turns the effects on hosts into refusals and warnings. Hosts with the same finding share one message. */

import { counted } from "../../../base/text/format.ts";
import { reservedIdentity } from "../../../conf/fleet/keys.ts";
import { shownValue } from "../../../conf/schema/field-issues.ts";
import { namedHosts } from "../../format/text.ts";
import type { Findings } from "./check-changes.ts";
import type { AffectedHost, Effects } from "./effects.ts";

/** Limit per kind. If a path has variables, every host may have a different message. */
const SENTENCES_MAX = 20;
/** `--prune` may leave this many hosts without entries, or half of the fleet if that is more. */
const PRUNED_HOSTS_FREE = 10;

export function hostFindings({ affected, total, unknown, unreadable, hostsWithLists }: Effects): Findings {
  // An invalid list is reported once, with its line, and not again for each host.
  const validated = affected.filter(({ hasBadKey }) => !hasBadKey);
  const emptied = validated.filter(({ verdict }) => verdict.entriesBefore > 0 && verdict.entriesAfter === 0);
  const wiped = emptied.filter(({ isPruned }) => isPruned);
  const isWipe = wiped.length > Math.max(PRUNED_HOSTS_FREE, hostsWithLists / 2);
  return {
    refusals: [
      ...unknown.flatMap((ip) => reservedIdentity(ip) ?? []),
      ...shared(validated, ({ refusals }) => refusals.map((reason) => `would reject the config: ${reason}`)),
      ...about(isWipe ? wiped.map(({ ip }) => ip) : [], WIPE),
    ],
    warnings: [
      ...about(unknown, "in the file, but unknown to the store. Check for a typo"),
      ...about(
        unreadable.map(({ ip }) => ip),
        `cannot be validated, because the status is invalid (${unreadable[0]?.ip}: ${unreadable[0]?.unreadable})`,
      ),
      ...about(
        total.tooOld,
        "will ignore groups until the agent is upgraded, or has permission to read them",
      ),
      ...about(isWipe ? [] : emptied.map(({ ip }) => ip), "would be left with no entries"),
      ...shared(validated, ({ oldRefusals }) =>
        oldRefusals.map(
          (reason) =>
            `cannot test a rollout, or before 0.5.0 apply any change, until this is fixed: ${reason}`,
        ),
      ),
      ...shared(validated, ({ conflicts }) =>
        conflicts.map(
          ({ path, groups: [first, second] }) =>
            `would have a conflict: groups ${first} and ${second} have different entries for ${shownValue(path)}, and the one in ${first} is used`,
        ),
      ),
      ...shared(validated, ({ noLongerOnce }) =>
        noLongerOnce.map(
          (path) =>
            `would no longer ship ${shownValue(path)} exactly once, so its lines may be duplicated. To prevent that, keep "delivery: exactly-once"`,
        ),
      ),
      ...shared(validated, ({ idleOff }) =>
        idleOff.map(
          (path) =>
            `would disable nothing with ${shownValue(path)}, because none of the host's groups has exactly this path`,
        ),
      ),
    ],
  };
}

const WIPE =
  "would be left with no entries by --prune, and that is most of the fleet. The file may be truncated. " +
  'If this is intended, first empty the collect configs explicitly with "collect: []"';

function about(ips: readonly string[], predicate: string): readonly string[] {
  return ips.length === 0 ? [] : [`${namedHosts(ips)} ${predicate}`];
}

function shared(
  hosts: readonly AffectedHost[],
  predicatesOf: (verdict: AffectedHost["verdict"]) => readonly string[],
): readonly string[] {
  const ips = new Map<string, string[]>();
  for (const [verdict, same] of Map.groupBy(hosts, (host) => host.verdict)) {
    for (const predicate of new Set(predicatesOf(verdict))) {
      const all = ips.get(predicate) ?? [];
      for (const { ip } of same) all.push(ip);
      ips.set(predicate, all);
    }
  }
  const shown = [...ips].slice(0, SENTENCES_MAX).flatMap(([predicate, all]) => about(all, predicate));
  const more = ips.size - shown.length;
  return more > 0 ? [...shown, `and ${counted(more, "more finding")} of this kind`] : shown;
}
