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

/** What operators have set, without the statuses of the agents. */
export interface StoredSettings {
  /** By their plain keys. */
  readonly settings: ReadonlyMap<string, StoredSetting>;
  /** A sentence that says which values these are, while a rollout runs. */
  readonly rolloutNote: string | undefined;
}

/**
 * The values of a rollout count when it has reached all hosts, and not before. From then on they move into the plain keys a few at a
 * time, so the plain keys alone would be a mix of old and new.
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

/** As an agent takes them: each once, and without `all`. */
export function groupsIn(value: Uint8Array) {
  return orProblem(() => [...new Set(parseGroupNames(value))].filter((name) => name !== ALL));
}

/** The entries as they are written, of a list that an agent can use. */
export function validEntriesIn(value: Uint8Array) {
  return orProblem(() => {
    parseCollectConfig(value, { isStored: true });
    return readEntries(value);
  });
}

function noteOf({ id, percent }: Switch): string {
  const taken = percent === 100 ? "its values" : "the values from before it";
  return `rollout ${id} is at ${Number(percent.toPrecision(3))}%, and ${taken} count here: see logctl rollout status`;
}
