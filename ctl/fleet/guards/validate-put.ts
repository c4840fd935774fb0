/** Validates the put of one setting against the hosts that it affects. `logctl plan` uses the same validator. */

import { counted } from "../../../base/text/format.ts";
import { messagesOf } from "../../../conf/diagnostics/problems.ts";
import { sourceOf } from "../../../conf/fleet/host-lists.ts";
import { ALL, keyOfSetting, type Setting, switchKey } from "../../../conf/fleet/keys.ts";
import { readSwitch } from "../../../conf/fleet/staging.ts";
import { shownValue } from "../../../conf/schema/field-issues.ts";
import { isOneEditAway } from "../../../conf/schema/suggestions.ts";
import { namedHosts } from "../../format/text.ts";
import { conflictProblem, missingListCheck } from "../agents/group-findings.ts";
import type { KnownKeys } from "../fleet-keys.ts";
import { assignedLists, fleetHost, fleetHosts, unfollowedGroups } from "../hosts.ts";
import { namesOf } from "../known-names.ts";
import { HostValidator, type Verdict } from "../lists/host-validator.ts";

export interface PutValidation {
  /** Messages that name the hosts. */
  readonly refusals: readonly string[];
  readonly warnings: readonly string[];
}

/** Limit per kind. If a path has variables, every host may have a different message. */
const SENTENCES_MAX = 10;

/** `value` must already be valid. `fleet` needs all keys for a group's list, and otherwise those that apply to the host. */
export function validatePut(
  { setting, value }: { readonly setting: Setting; readonly value: Uint8Array },
  fleet: KnownKeys,
): PutValidation {
  const { prefix } = fleet;
  const key = keyOfSetting(prefix, setting);
  const stored = { value, modRevision: Number.MAX_SAFE_INTEGER };
  const changed = { prefix, keys: { get: (one: string) => (one === key ? stored : fleet.keys.get(one)) } };
  const [validator, missingList] = [new HostValidator(), missingListCheck(fleet)];
  const refusals: HostMessage[] = [];
  const warnings: HostMessage[] = [];
  let members = 0;
  for (const host of "ip" in setting ? [fleetHost(fleet, setting.ip)] : fleetHosts(fleet)) {
    const { ip, status } = host;
    const meant = assignedLists(host, changed);
    if (setting.kind === "group list" && !meant.groups.includes(setting.group)) continue;
    members += 1;
    const groups = groupsOfSetting(setting, meant.groups);
    const forHost = (text: string) => ({ ip, text });
    if (setting.kind === "host groups")
      warnings.push(...groups.flatMap((name) => missingList(name)?.message ?? []).map(forHost));
    if (status !== undefined && status.groups === undefined) {
      if (groups.length > 0) warnings.push(forHost(unfollowedGroups(status, groups)));
      continue;
    }
    const verdict = validator.validate(host, { before: assignedLists(host, fleet), after: meant });
    refusals.push(...verdict.refusals.map(forHost));
    warnings.push(...warningsOf(verdict).map(forHost));
  }
  return {
    refusals: sentences(refusals, " would reject it"),
    warnings: [
      ...sentences(warnings, ""),
      ...rolloutWarnings(key, fleet),
      ...(members === 0 ? misspelled(setting, fleet) : []),
    ],
  };
}

interface HostMessage {
  readonly ip: string;
  readonly text: string;
}

function groupsOfSetting(setting: Setting, ofHost: readonly string[]): readonly string[] {
  if (setting.kind === "group list") return [setting.group];
  return setting.kind === "host groups" ? ofHost.filter((name) => name !== ALL) : [];
}

function warningsOf({ oldRefusals, conflicts, noLongerOnce, idleOff }: Verdict): readonly string[] {
  return [
    ...oldRefusals.map(
      (reason) => `still rejected, which blocks every change on agents before 0.5.0: ${reason}`,
    ),
    ...messagesOf(conflicts.map(conflictProblem)),
    ...noLongerOnce.map(
      (path) => `${shownValue(path)} is no longer shipped exactly once, so its lines may be duplicated`,
    ),
    ...idleOff.map(
      (path) =>
        `${shownValue(path)} disables nothing, because none of the host's groups has exactly this path`,
    ),
  ];
}

/** Combines hosts that have the same message. */
function sentences(forHost: readonly HostMessage[], verb: string): string[] {
  const texts = [...Map.groupBy(forHost, ({ text }) => text)];
  const shown = texts
    .slice(0, SENTENCES_MAX)
    .map(([text, same]) => `${namedHosts(same.map(({ ip }) => ip))}${verb}: ${text}`);
  const more = texts.length - shown.length;
  return more > 0 ? [...shown, `and ${counted(more, "more finding")} of this kind`] : shown;
}

/** A list can be created before its members, so warn only if a new group's name is one typo away from an existing one. */
function misspelled(setting: Setting, fleet: KnownKeys): string[] {
  if (setting.kind !== "group list" || fleet.keys.has(keyOfSetting(fleet.prefix, setting))) return [];
  const { group } = setting;
  const meant = namesOf(fleet).groups.find(
    (name) => name !== group && isOneEditAway(name.toLowerCase(), group.toLowerCase()),
  );
  return meant === undefined ? [] : [`no host is in group ${group}, did you mean ${meant}?`];
}

/** Warns that this put would override a rollout: a staged value applies only while the value that it replaces is stored. */
function rolloutWarnings(key: string, { prefix, keys }: KnownKeys): string[] {
  const rollout = readSwitch(keys.get(switchKey(prefix))?.value)?.id;
  const isStaged = sourceOf(key, { snapshot: keys, rollout })?.isStaged === true;
  return isStaged
    ? [`rollout ${rollout} is changing this key; a different value takes effect immediately on all its hosts`]
    : [];
}
