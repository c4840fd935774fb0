/** What would the put of one setting do to the hosts that it concerns? `logctl plan` asks the same judge. */

import { counted } from "../../../base/text/format.ts";
import { messagesOf } from "../../../conf/diagnostics/problems.ts";
import { sourceOf } from "../../../conf/fleet/host-lists.ts";
import { ALL, keyOfSetting, type Setting, switchKey } from "../../../conf/fleet/keys.ts";
import { readSwitch } from "../../../conf/fleet/staging.ts";
import { shownValue } from "../../../conf/schema/field-issues.ts";
import { isOneSlipAway } from "../../../conf/schema/suggestions.ts";
import { namedHosts } from "../../format/text.ts";
import { conflictProblem, listlessGroups } from "../agents/group-findings.ts";
import type { KnownKeys } from "../fleet-keys.ts";
import { fleetHost, fleetHosts, listsMeantFor, unfollowedGroups } from "../hosts.ts";
import { namesOf } from "../known-names.ts";
import { HostJudge, type Verdict } from "../lists/host-validator.ts";

export interface PutJudgement {
  /** Sentences that name the hosts. */
  readonly refusals: readonly string[];
  readonly warnings: readonly string[];
}

/** Of each kind. With variables in a path, each host may have a reason of its own. */
const SENTENCES_MAX = 10;

/** `fleet`: all keys for a group's list; else those that count for the host. The value is valid by itself. */
export function judgePut(
  { setting, value }: { readonly setting: Setting; readonly value: Uint8Array },
  fleet: KnownKeys,
): PutJudgement {
  const { prefix } = fleet;
  const key = keyOfSetting(prefix, setting);
  const stored = { value, modRevision: Number.MAX_SAFE_INTEGER };
  const changed = { prefix, keys: { get: (one: string) => (one === key ? stored : fleet.keys.get(one)) } };
  const [judge, listless] = [new HostJudge(), listlessGroups(fleet)];
  const refusals: Said[] = [];
  const warnings: Said[] = [];
  let members = 0;
  for (const host of "ip" in setting ? [fleetHost(fleet, setting.ip)] : fleetHosts(fleet)) {
    const { ip, status } = host;
    const meant = listsMeantFor(host, changed);
    if (setting.kind === "group list" && !meant.groups.includes(setting.group)) continue;
    members += 1;
    const groups = groupsOfSetting(setting, meant.groups);
    const said = (text: string) => ({ ip, text });
    if (setting.kind === "host groups")
      warnings.push(...groups.flatMap((name) => listless(name)?.message ?? []).map(said));
    if (status !== undefined && status.groups === undefined) {
      if (groups.length > 0) warnings.push(said(unfollowedGroups(status, groups)));
      continue;
    }
    const verdict = judge.verdictOf(host, { before: listsMeantFor(host, fleet), after: meant });
    refusals.push(...verdict.refusals.map(said));
    warnings.push(...warningsOf(verdict).map(said));
  }
  return {
    refusals: sentences(refusals, " would refuse it"),
    warnings: [
      ...sentences(warnings, ""),
      ...overtaken(key, fleet),
      ...(members === 0 ? misspelled(setting, fleet) : []),
    ],
  };
}

/** What is true of one host. */
interface Said {
  readonly ip: string;
  readonly text: string;
}

function groupsOfSetting(setting: Setting, ofHost: readonly string[]): readonly string[] {
  if (setting.kind === "group list") return [setting.group];
  return setting.kind === "host groups" ? ofHost.filter((name) => name !== ALL) : [];
}

function warningsOf({ oldRefusals, conflicts, noLongerOnce, idleOff }: Verdict): readonly string[] {
  return [
    ...oldRefusals.map((reason) => `no change applies until this is mended: ${reason}`),
    ...messagesOf(conflicts.map(conflictProblem)),
    ...noLongerOnce.map(
      (path) => `${shownValue(path)} is no longer shipped exactly once, so its lines may come twice`,
    ),
    ...idleOff.map(
      (path) => `${shownValue(path)} turns nothing off, because no group there has just this path`,
    ),
  ];
}

/** Hosts of which the same is true share one. */
function sentences(said: readonly Said[], verb: string): string[] {
  const texts = [...Map.groupBy(said, ({ text }) => text)];
  const shown = texts
    .slice(0, SENTENCES_MAX)
    .map(([text, same]) => `${namedHosts(same.map(({ ip }) => ip))}${verb}: ${text}`);
  const more = texts.length - shown.length;
  return more > 0 ? [...shown, `and ${counted(more, "more finding")} of this kind`] : shown;
}

/** A list may come before its members. A new one beside a name that is nearly the same is most likely meant for that. */
function misspelled(setting: Setting, fleet: KnownKeys): string[] {
  if (setting.kind !== "group list" || fleet.keys.has(keyOfSetting(fleet.prefix, setting))) return [];
  const { group } = setting;
  const meant = namesOf(fleet).groups.find(
    (name) => name !== group && isOneSlipAway(name.toLowerCase(), group.toLowerCase()),
  );
  return meant === undefined ? [] : [`no host is in group ${group}, did you mean ${meant}?`];
}

/** A staged value counts only as long as the value that it replaces is there. */
function overtaken(key: string, { prefix, keys }: KnownKeys): string[] {
  const rollout = readSwitch(keys.get(switchKey(prefix))?.value)?.id;
  const isStaged = sourceOf(key, { snapshot: keys, rollout })?.isStaged === true;
  return isStaged
    ? [`rollout ${rollout} is changing this key; another value counts at once, on all its hosts`]
    : [];
}
