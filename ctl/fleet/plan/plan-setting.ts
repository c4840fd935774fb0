/** The plan for one key, of which an editor says everything. It has the rules of {@link makePlan}. */
import { keyOfSetting, type Setting, stagedKey, switchKey } from "../../../conf/fleet/keys.ts";
import type { FleetKeys } from "../fleet-keys.ts";
import { type Change, changesOf } from "./changes.ts";
import { checkChanges, type Findings } from "./check-changes.ts";
import { type Effects, effectsOf } from "./effects.ts";
import type { FleetFile } from "./fleet-file.ts";
import { hostFindings } from "./host-findings.ts";
import { namedWithoutList } from "./make-plan.ts";
import { storedSettings } from "./stored-settings.ts";

export interface SettingWish {
  readonly setting: Setting;
  /** Its entries as they are written, or the names of groups. */
  readonly items: readonly unknown[];
  /** Where a part of the items stands, for a sentence about it. */
  readonly placeOf: (path: readonly PropertyKey[]) => string;
}

export interface CheckedSetting extends Findings {
  /** Undefined: the key says this already. */
  readonly change: Change | undefined;
}

/** What is wrong with the wish by itself. Its cost does not grow with the fleet. */
export function checkSetting(wish: SettingWish, fleet: FleetKeys): CheckedSetting {
  const key = keyOfSetting(fleet.prefix, wish.setting);
  const own = [key, stagedKey(key), switchKey(fleet.prefix)].flatMap((name) => {
    const kv = fleet.keys.get(name);
    return kv === undefined ? [] : [[name, kv] as const];
  });
  const { settings } = storedSettings({ ...fleet, keys: new Map(own) });
  // Among these keys alone, to prune is to take away what the editor does not say.
  const comparison = { file: fileOf(wish), fleet, settings, prune: true };
  const changes = changesOf(comparison);
  // The store may have a list with a mistake. Who opens it is told of that too.
  const written = changes.length > 0 ? changes : changesOf({ ...comparison, settings: new Map() });
  const { refusals, warnings } = checkChanges(written, comparison);
  return { change: changes[0], refusals, warnings };
}

/** What a change that has passed {@link checkSetting} does to the hosts. It looks at each of them. */
export function judgeSetting(wish: SettingWish, change: Change, fleet: FleetKeys): Findings & Effects {
  const comparison = { file: fileOf(wish), fleet, settings: storedSettings(fleet).settings, prune: false };
  const effects = effectsOf([change], { ...comparison, badKeys: new Set() });
  const { refusals, warnings } = hostFindings({ ...effects, unknown: [] });
  const typos = [
    ...effects.unknown.map((ip) => `no agent has been heard of at ${ip}. Look for a typo`),
    ...namedWithoutList(comparison).map((name) => `group ${name} has no list. Look for a typo`),
  ];
  return { ...effects, refusals, warnings: [...typos, ...warnings] };
}

function fileOf({ setting, items, placeOf }: SettingWish): FleetFile {
  const part = setting.kind === "host groups" ? { groups: items.map(String) } : { collect: [...items] };
  return {
    revision: undefined,
    groups: new Map("group" in setting ? [[setting.group, part]] : []),
    hosts: new Map("ip" in setting ? [[setting.ip, part]] : []),
    // The items lie below a section, a name and a field.
    placeOf: (path) => placeOf(path.slice(3)),
  };
}
