/** Computes the key changes for a fleet file. Values are compared after parsing, so formatting doesn't matter. */
import { isDeepStrictEqual } from "node:util";
import { coerceEntry } from "../../../conf/collect/coerce-entry.ts";
import { readEntries } from "../../../conf/collect/parse-config.ts";
import { ALL, keyOfSetting, type Setting } from "../../../conf/fleet/keys.ts";
import type { KeyValue } from "../../../store/client/types.ts";
import type { FleetKeys } from "../fleet-keys.ts";
import { diffEntries, type ListDiff } from "../lists/diff-entries.ts";
import { orProblem } from "../lists/entries.ts";
import type { FleetFile } from "./fleet-file.ts";
import { groupsIn, type StoredSettings, validEntriesIn } from "./stored-settings.ts";

export interface Change {
  readonly key: string;
  readonly before: KeyValue | undefined;
  /** Undefined deletes the key. */
  readonly after: string | undefined;
  readonly setting: Setting;
  readonly diff: ListDiff | GroupsDiff;
  /** Why the stored value is invalid. The diff treats it as empty. */
  readonly unreadable: string | undefined;
  /** The change removes something that the file doesn't mention. */
  readonly isPruned: boolean;
}

export interface GroupsDiff {
  readonly groupsBefore: readonly string[];
  readonly groupsAfter: readonly string[];
}

export interface Comparison extends Pick<StoredSettings, "settings"> {
  readonly file: FleetFile;
  readonly fleet: FleetKeys;
  readonly prune: boolean;
}

/** What is in the store but not in the file. */
export interface Unnamed {
  readonly groups: readonly string[];
  /** Hosts that have their own list. */
  readonly hostLists: readonly string[];
}

/** List changes come before membership changes. */
export function changesOf(comparison: Comparison): readonly Change[] {
  return [...listChanges(comparison), ...membershipChanges(comparison)];
}

export function unnamedIn({ file, settings }: Comparison): Unnamed {
  const groups = new Set<string>();
  const hostLists: string[] = [];
  for (const { setting, value } of settings.values()) {
    if (setting.kind === "group list") groups.add(setting.group);
    else if (setting.kind === "host list") {
      if (file.hosts.get(setting.ip)?.collect === undefined) hostLists.push(setting.ip);
    } else {
      const stored = groupsIn(value);
      const named = file.hosts.get(setting.ip)?.groups ?? [];
      for (const name of "value" in stored ? stored.value : []) if (!named.includes(name)) groups.add(name);
    }
  }
  return { groups: [...groups].filter((name) => !file.groups.has(name)), hostLists };
}

function* listChanges(comparison: Comparison): Generator<Change> {
  const { file, settings, prune } = comparison;
  // With YAML aliases, thousands of hosts share the same entry objects.
  const coerced = new Map<unknown, unknown>();
  const coerce = (entry: unknown) => coerced.get(entry) ?? coerced.set(entry, coerceEntry(entry)).get(entry);
  for (const [group, { collect }] of file.groups)
    if (collect) yield* listChange(comparison, { kind: "group list", group }, collect.map(coerce));
  for (const [ip, { collect }] of file.hosts)
    if (collect) yield* listChange(comparison, { kind: "host list", ip }, collect.map(coerce));
  for (const { setting, value } of settings.values()) {
    if (setting.kind === "host groups") continue;
    const named = setting.kind === "group list" ? file.groups.get(setting.group) : file.hosts.get(setting.ip);
    if (named?.collect !== undefined) continue;
    // Keep an invalid stored list: an export names its group but omits the list.
    const isOwned = setting.kind === "group list" && named !== undefined && "value" in validEntriesIn(value);
    if (prune || isOwned) yield* listChange(comparison, setting, undefined);
  }
}

function* listChange(
  { fleet, settings }: Comparison,
  setting: Setting,
  entries: readonly unknown[] | undefined,
): Generator<Change> {
  const key = keyOfSetting(fleet.prefix, setting);
  const stored = settings.get(key);
  const after = entries && JSON.stringify(entries);
  if (after !== undefined && stored !== undefined && Buffer.from(after).equals(stored.value)) return;
  const read = stored && orProblem(() => readEntries(stored.value));
  const before = read !== undefined && "value" in read ? read.value : undefined;
  if (before !== undefined && isDeepStrictEqual(before, entries)) return;
  yield {
    key,
    before: fleet.keys.get(key),
    after,
    setting,
    diff: diffEntries({ before: before ?? [], after: entries ?? [] }),
    unreadable: read !== undefined && "problem" in read ? read.problem : undefined,
    isPruned: entries === undefined,
  };
}

function* membershipChanges({ file, fleet, settings, prune }: Comparison): Generator<Change> {
  const named = groupsByHost(file);
  const stored = [...settings.values()].flatMap(({ setting }) =>
    setting.kind === "host groups" ? setting.ip : [],
  );
  for (const ip of new Set([...named.keys(), ...stored])) {
    const setting = { kind: "host groups", ip } as const;
    const key = keyOfSetting(fleet.prefix, setting);
    const value = settings.get(key)?.value;
    const read = value === undefined ? { value: [] } : groupsIn(value);
    const groupsBefore = "value" in read ? read.value : [];
    const wanted = named.get(ip) ?? new Set();
    const isForeign = (name: string) => !file.groups.has(name) && !wanted.has(name);
    const groupsAfter = inPlaces(groupsBefore, { wanted, stays: (name) => !prune && isForeign(name) });
    if ("value" in read ? isDeepStrictEqual(groupsBefore, groupsAfter) : !prune && !named.has(ip)) continue;
    yield {
      key,
      before: fleet.keys.get(key),
      after: groupsAfter.length === 0 ? undefined : JSON.stringify(groupsAfter),
      setting,
      diff: { groupsBefore, groupsAfter },
      unreadable: "problem" in read ? read.problem : undefined,
      isPruned: prune && groupsBefore.some(isForeign),
    };
  }
}

/** The groups listed under a host come first, then the others in file order. */
function groupsByHost({ groups, hosts }: FleetFile): ReadonlyMap<string, ReadonlySet<string>> {
  const byHost = new Map<string, Set<string>>();
  for (const [ip, host] of hosts)
    if (host.groups) byHost.set(ip, new Set(host.groups.filter((name) => name !== ALL)));
  for (const [name, { members = [] }] of groups)
    for (const ip of members) byHost.set(ip, (byHost.get(ip) ?? new Set<string>()).add(name));
  return byHost;
}

/**
 * Unmanaged groups keep their positions, so two files that each manage some of a host's groups don't fight over the
 * order.
 */
function inPlaces(
  stored: readonly string[],
  { wanted, stays }: { readonly wanted: ReadonlySet<string>; readonly stays: (name: string) => boolean },
): readonly string[] {
  const waiting = [...wanted];
  const placed = stored.flatMap((name) => {
    if (stays(name)) return [name];
    return wanted.has(name) ? waiting.splice(0, 1) : [];
  });
  return [...placed, ...waiting];
}
