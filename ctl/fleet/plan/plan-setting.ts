/** Plans the replacement of one key, for the console's editor. Uses the same rules as {@link makePlan}. */
import { keyOfSetting, type Setting, stagedKey, switchKey } from "../../../conf/fleet/keys.ts";
import type { FleetKeys } from "../fleet-keys.ts";
import { type Change, changesOf } from "./changes.ts";
import { checkChanges, type Findings } from "./check-changes.ts";
import { type Effects, effectsOf } from "./effects.ts";
import type { FleetFile } from "./fleet-file.ts";
import { hostFindings } from "./host-findings.ts";
import { namedWithoutList } from "./make-plan.ts";
import { storedSettings } from "./stored-settings.ts";

export interface SettingRequest {
  readonly setting: Setting;
  /** Raw entries, or group names. */
  readonly items: readonly unknown[];
  /** Describes the location of a path within `items`, for messages. */
  readonly placeOf: (path: readonly PropertyKey[]) => string;
}

export interface CheckedSetting extends Findings {
  /** Undefined if the key already has this value. */
  readonly change: Change | undefined;
}

/** Runs the checks that don't depend on any host. Its cost doesn't grow with the fleet. */
export function checkSetting(request: SettingRequest, fleet: FleetKeys): CheckedSetting {
  const key = keyOfSetting(fleet.prefix, request.setting);
  const own = [key, stagedKey(key), switchKey(fleet.prefix)].flatMap((name) => {
    const kv = fleet.keys.get(name);
    return kv === undefined ? [] : [[name, kv] as const];
  });
  const { settings } = storedSettings({ ...fleet, keys: new Map(own) });
  // Only this key is in `settings`, so pruning removes just what the editor omits.
  const comparison = { file: fileOf(request), fleet, settings, prune: true };
  const changes = changesOf(comparison);
  // Validate an unchanged value too, because the stored list may be invalid.
  const written = changes.length > 0 ? changes : changesOf({ ...comparison, settings: new Map() });
  const { refusals, warnings } = checkChanges(written, comparison);
  return { change: changes[0], refusals, warnings };
}

/** Evaluates a change that passed {@link checkSetting} against every host. */
export function evaluateSetting(
  request: SettingRequest,
  change: Change,
  fleet: FleetKeys,
): Findings & Effects {
  const comparison = { file: fileOf(request), fleet, settings: storedSettings(fleet).settings, prune: false };
  const effects = effectsOf([change], { ...comparison, badKeys: new Set() });
  const { refusals, warnings } = hostFindings({ ...effects, unknown: [] });
  const typos = [
    ...effects.unknown.map((ip) => `host ${ip} is unknown to the store. Check for a typo`),
    ...namedWithoutList(comparison).map((name) => `group ${name} has no collect config. Check for a typo`),
  ];
  return { ...effects, refusals, warnings: [...typos, ...warnings] };
}

function fileOf({ setting, items, placeOf }: SettingRequest): FleetFile {
  const part = setting.kind === "host groups" ? { groups: items.map(String) } : { collect: [...items] };
  return {
    revision: undefined,
    groups: new Map("group" in setting ? [[setting.group, part]] : []),
    hosts: new Map("ip" in setting ? [[setting.ip, part]] : []),
    // Strip the section, the name and the field.
    placeOf: (path) => placeOf(path.slice(3)),
  };
}
