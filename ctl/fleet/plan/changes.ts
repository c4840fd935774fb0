/** Which keys does a file change? Values are compared by what they say, not by how they are spelled. */
import { isDeepStrictEqual } from "node:util";
import { readEntries } from "../../../conf/collect/parse-config.ts";
import { ALL, keyOfSetting, type Setting } from "../../../conf/fleet/keys.ts";
import type { KeyValue } from "../../../store/client/types.ts";
import type { FleetKeys } from "../fleet-keys.ts";
import { diffEntries, type ListDiff } from "../lists/diff-entries.ts";
import { entryAsMeant, orProblem } from "../lists/entries.ts";
import type { FleetFile } from "./fleet-file.ts";
import { groupsIn, type StoredSettings, validEntriesIn } from "./stored-settings.ts";

export interface Change {
  readonly key: string;
  readonly before: KeyValue | undefined;
  /** Undefined: the key goes. */
  readonly after: string | undefined;
  readonly setting: Setting;
  readonly diff: ListDiff | GroupsDiff;
  /** Why the stored value cannot be read. The diff takes it for an empty one. */
  readonly unreadable: string | undefined;
  /** It takes something away that the file does not name. */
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

/** What the store has and the file does not name. */
export interface Unnamed {
  readonly groups: readonly string[];
  /** Hosts with a list of their own. */
  readonly hostLists: readonly string[];
}

/** Those of lists first. */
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
  // Aliases give thousands of hosts the same entries.
  const meant = new Map<unknown, unknown>();
  const asMeant = (entry: unknown) => meant.get(entry) ?? meant.set(entry, entryAsMeant(entry)).get(entry);
  for (const [group, { collect }] of file.groups)
    if (collect) yield* listChange(comparison, { kind: "group list", group }, collect.map(asMeant));
  for (const [ip, { collect }] of file.hosts)
    if (collect) yield* listChange(comparison, { kind: "host list", ip }, collect.map(asMeant));
  for (const { setting, value } of settings.values()) {
    if (setting.kind === "host groups") continue;
    const named = setting.kind === "group list" ? file.groups.get(setting.group) : file.hosts.get(setting.ip);
    if (named?.collect !== undefined) continue;
    // An export names a group whose list is not valid, and cannot say the list.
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

/** First those that a host names, then the others in the order of the file. */
function groupsByHost({ groups, hosts }: FleetFile): ReadonlyMap<string, ReadonlySet<string>> {
  const byHost = new Map<string, Set<string>>();
  for (const [ip, host] of hosts)
    if (host.groups) byHost.set(ip, new Set(host.groups.filter((name) => name !== ALL)));
  for (const [name, { members = [] }] of groups)
    for (const ip of members) byHost.set(ip, (byHost.get(ip) ?? new Set<string>()).add(name));
  return byHost;
}

/** The groups of others keep their places. So two files that each own some groups of a host do not undo each other's order. */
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
