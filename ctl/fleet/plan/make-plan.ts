import { counted, someOf } from "../../../base/text/format.ts";
import { ALL, groupListKey } from "../../../conf/fleet/keys.ts";
import type { FleetKeys } from "../fleet-keys.ts";
import { namesOf, otherSpellings } from "../known-names.ts";
import { type Change, type Comparison, changesOf, type Unnamed, unnamedIn } from "./changes.ts";
import { checkChanges } from "./check-changes.ts";
import { type AffectedHost, effectsOf, noReach, type Reach } from "./effects.ts";
import type { FleetFile } from "./fleet-file.ts";
import { hostFindings } from "./host-findings.ts";
import { storedSettings } from "./stored-settings.ts";

export interface PlannedChange extends Change {
  readonly reach: Reach;
}

/** What a file would do to a fleet. */
export interface Plan {
  /** The snapshot that the file was compared with. */
  readonly fleet: FleetKeys;
  readonly changes: readonly PlannedChange[];
  /** The file's `revision:`, which export writes. */
  readonly seenRevision: number | undefined;
  /** Any refusal blocks the apply. */
  readonly refusals: readonly string[];
  readonly warnings: readonly string[];
  /** Across all changes. */
  readonly reach: Reach;
  /** The hosts whose lists would change. */
  readonly affected: readonly AffectedHost[];
  /** Hosts that are in the file but have no key in the store. */
  readonly unknownHosts: readonly string[];
  /** What is kept although the file doesn't mention it. */
  readonly unnamed: Unnamed;
}

export function makePlan(file: FleetFile, fleet: FleetKeys, { prune }: { readonly prune: boolean }): Plan {
  const { settings, rolloutNote } = storedSettings(fleet);
  const comparison = { file, fleet, settings, prune };
  const changes = changesOf(comparison);
  const { badKeys, ...ofChanges } = checkChanges(changes, comparison);
  const effects = effectsOf(changes, { ...comparison, badKeys });
  const ofHosts = hostFindings(effects);
  const isAhead = (file.revision ?? 0) > fleet.revision;
  const ahead = `"revision: ${file.revision}" in the file is ignored, because the store is only at revision ${fleet.revision}. Was the file exported from another store?`;
  const isEmpty = file.groups.size + file.hosts.size === 0;
  return {
    fleet,
    changes: changes.map((change) => ({ ...change, reach: effects.reach.get(change.key) ?? noReach() })),
    seenRevision: file.revision,
    refusals: [...(isEmpty && changes.length > 0 ? [EMPTY] : []), ...ofChanges.refusals, ...ofHosts.refusals],
    warnings: [
      rolloutNote ?? [],
      isAhead ? ahead : [],
      ofChanges.warnings,
      groupsOfNoList(comparison),
      misspelled(effects.unknown, fleet),
      ofHosts.warnings,
    ].flat(),
    reach: effects.total,
    affected: effects.affected,
    unknownHosts: effects.unknown,
    unnamed: prune ? { groups: [], hostLists: [] } : unnamedIn(comparison),
  };
}

const EMPTY =
  "the file has no groups and no hosts, so --prune would delete everything. Was the file exported from another store?";

/** Identities are compared as strings, so another spelling of the same address is another host. */
function misspelled(unknown: readonly string[], fleet: FleetKeys): readonly string[] {
  if (unknown.length === 0) return [];
  const spelled = otherSpellings(namesOf(fleet).hosts);
  const pairs = unknown.flatMap((ip) => {
    const known = spelled(ip);
    return known === undefined ? [] : `${known} for ${ip}`;
  });
  return pairs.length === 0
    ? []
    : [`a host must be spelled exactly like its agent ID: write ${someOf(pairs)}`];
}

function groupsOfNoList(comparison: Comparison): readonly string[] {
  const unknown = namedWithoutList(comparison);
  if (unknown.length === 0) return [];
  return [
    `hosts in the file belong to ${counted(unknown.length, "group")} without a collect config: ${someOf(unknown)}`,
  ];
}

/** Groups that hosts name but that have no list, which suggests a typo. */
export function namedWithoutList({ file, fleet, settings, prune }: Comparison): readonly string[] {
  const named = new Set([...file.hosts.values()].flatMap(({ groups = [] }) => groups));
  const stays = (name: string) => !prune && settings.has(groupListKey(fleet.prefix, name));
  return [...named].filter((name) => name !== ALL && !file.groups.has(name) && !stays(name));
}
