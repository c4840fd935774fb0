/** Finds the entries that change on each host, and chooses the hosts that estimate them. */
import { getOrCompute, memoize } from "../../../../base/memoize.ts";
import { isAboutFiles } from "../../../../conf/collect/entry.ts";
import { readEntries } from "../../../../conf/collect/parse-config.ts";
import { VOLUME_FEATURE } from "../../../../conf/diagnostics/agent-status.ts";
import { ESTIMATED_ENTRIES_MAX } from "../../../../conf/fleet/estimate-query.ts";
import type { HostLists } from "../../../../conf/fleet/host-lists.ts";
import { mergeLists, type PlacedEntry } from "../../../../conf/fleet/merge-lists.ts";
import { shownVariables } from "../../hosts.ts";
import { orProblem } from "../../lists/entries.ts";
import { isAboutVolumes, type Sample, spreadOut } from "../choose-queries.ts";
import type { AffectedHost } from "../effects.ts";

/** One change of an entry, on all hosts that have it. */
export interface ChangedEntry {
  /** Undefined if the entry is in the hosts' own lists. */
  readonly group: string | undefined;
  readonly path: string;
  /** `move`: only its place in the order changes, which decides who ships a file that several entries match. */
  readonly action: "add" | "change" | "remove" | "move";
  /** False for journal, syslog and pod volume entries. */
  readonly readsHostFiles: boolean;
  readonly hosts: AffectedHost[];
  /** The hosts that are asked to estimate it. */
  readonly asked: string[];
}

export interface EstimateQueries {
  readonly entries: readonly ChangedEntry[];
  /** The changed file entries of each host that is asked. It estimates the first ESTIMATED_ENTRIES_MAX. */
  readonly byHost: ReadonlyMap<AffectedHost, readonly ChangedEntry[]>;
}

/** Deterministic. A host that would reject the change keeps its config, so it is left out. */
export function chooseEstimates(affected: readonly AffectedHost[], sample: Sample): EstimateQueries {
  const entries = new Map<string, ChangedEntry>();
  const read = memoize((value: Uint8Array) => orProblem(() => readEntries(value)));
  const changesOf = (host: AffectedHost) => {
    const merged = ({ lists }: HostLists) => {
      const raw = lists.map(({ group, value }) => {
        const found = read(value);
        return { group, entries: "value" in found ? found.value : [] };
      });
      return mergeLists(raw, shownVariables(host.status)).entries;
    };
    return differences(merged(host.lists.before), merged(host.lists.after)).map(({ name, ...change }) =>
      getOrCompute(entries, name, () => ({ ...change, hosts: [], asked: [] })),
    );
  };
  // Hosts with the same lists and rules share a verdict.
  const byVerdict = new Map<AffectedHost["verdict"], readonly ChangedEntry[]>();
  const byHost = new Map<AffectedHost, readonly ChangedEntry[]>();
  for (const host of spreadOut(
    affected.filter(({ hasBadKey, verdict }) => !hasBadKey && verdict.refusals.length === 0),
  )) {
    const changed = getOrCompute(byVerdict, host.verdict, () => changesOf(host));
    for (const { hosts } of changed) hosts.push(host);
    if (!canEstimate(host) || byHost.size >= sample.hostsMax) continue;
    const ofFiles = changed.filter(({ readsHostFiles }) => readsHostFiles);
    if (ofFiles.every(({ asked }) => asked.length >= sample.hostsPerEntry)) continue;
    ofFiles.sort((a, b) => a.asked.length - b.asked.length);
    for (const { asked } of ofFiles.slice(0, ESTIMATED_ENTRIES_MAX)) asked.push(host.ip);
    byHost.set(host, ofFiles);
  }
  return { entries: [...entries.values()], byHost };
}

/** An agent that doesn't follow groups doesn't see queries either. */
export function canEstimate({ status }: AffectedHost): boolean {
  return status?.groups !== undefined && status.features?.includes(VOLUME_FEATURE) === true;
}

/** `name` is the same on all hosts with the same change. Moves come last. */
function differences(before: readonly PlacedEntry[], after: readonly PlacedEntry[]) {
  const byPath = (entries: readonly PlacedEntry[]) =>
    new Map(entries.map((entry) => [entry.path ?? "", entry]));
  const [old, next] = [byPath(before), byPath(after)];
  const keptBefore = [...old.keys()].filter((path) => next.has(path));
  const keptAfter = [...next.keys()].filter((path) => old.has(path));
  const moved = new Set(keptAfter.filter((path, index) => path !== keptBefore[index]));
  const changes = [...new Map([...old, ...next])].flatMap(([path, { group }]) => {
    const written = [old.get(path)?.written, next.get(path)?.written];
    const [from, to] = written.map((one) => JSON.stringify(one));
    if (from === to && !(moved.has(path) && isAboutFiles(written[0]))) return [];
    const action: ChangedEntry["action"] =
      from === undefined ? "add" : to === undefined ? "remove" : from === to ? "move" : "change";
    const readsHostFiles = written.every(
      (one) => one === undefined || (isAboutFiles(one) && !isAboutVolumes(one)),
    );
    return { name: JSON.stringify([group, from, to]), group, path, action, readsHostFiles };
  });
  return changes.sort((a, b) => Number(a.action === "move") - Number(b.action === "move"));
}
