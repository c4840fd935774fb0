import { parseCollectConfig, readEntries } from "../../../conf/collect/parse-config.ts";
import { parseGroupNames } from "../../../conf/fleet/group-names.ts";
import { type Stored, sourceOf } from "../../../conf/fleet/host-lists.ts";
import { ALL, keyOfSetting, type Setting, settingOfKey, switchKey } from "../../../conf/fleet/keys.ts";
import { readSwitch, type Switch } from "../../../conf/fleet/staging.ts";
import type { FleetKeys } from "../fleet-keys.ts";
import { orProblem } from "../lists/entries.ts";

export interface StoredSetting extends Stored {
  readonly setting: Setting;
}

/** The operators' settings, without the agents' statuses. */
export interface StoredSettings {
  /** By plain (not staged) key. */
  readonly settings: ReadonlyMap<string, StoredSetting>;
  /** During a rollout, a message that says whether these are the old or the new values. */
  readonly rolloutNote: string | undefined;
}

/**
 * Uses a rollout's staged values once it's at 100%, and not before. From then on they move into the plain keys in
 * batches, so the plain keys alone would be a mix of old and new.
 */
export function storedSettings({ prefix, keys }: FleetKeys): StoredSettings {
  const running = readSwitch(keys.get(switchKey(prefix))?.value);
  const rollout = running?.percent === 100 ? running.id : undefined;
  const settings = new Map<string, StoredSetting>();
  for (const found of keys.keys()) {
    const staged = settingOfKey(prefix, found);
    if (staged === undefined) continue;
    const { isStaged: _, ...setting } = staged;
    const source = sourceOf(keyOfSetting(prefix, setting), { snapshot: keys, rollout });
    if (source !== undefined)
      settings.set(source.key, { setting, value: source.value, modRevision: source.revision });
  }
  return { settings, rolloutNote: running && noteOf(running) };
}

/** Parses group names as an agent does: deduplicated, and without `all`. */
export function groupsIn(value: Uint8Array) {
  return orProblem(() => [...new Set(parseGroupNames(value))].filter((name) => name !== ALL));
}

/** The raw entries of a list, if it's valid. */
export function validEntriesIn(value: Uint8Array) {
  return orProblem(() => {
    parseCollectConfig(value, { isStored: true });
    return readEntries(value);
  });
}

function noteOf({ id, percent }: Switch): string {
  const taken = percent === 100 ? "its new values" : "the values from before the rollout";
  return `rollout ${id} is at ${Number(percent.toPrecision(3))}%, and this output is based on ${taken}: see logctl rollout status`;
}
