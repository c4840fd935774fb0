/** Finds the entries that change on each host, and chooses the hosts that estimate them. */
import { memoize } from "../../../../base/memoize.ts";
import { isAboutFiles } from "../../../../conf/collect/entry.ts";
import { readEntries } from "../../../../conf/collect/parse-config.ts";
import { VOLUME_FEATURE } from "../../../../conf/diagnostics/agent-status.ts";
import { ESTIMATED_ENTRIES_MAX } from "../../../../conf/fleet/estimate-query.ts";
import type { HostLists } from "../../../../conf/fleet/host-lists.ts";
import { mergeLists, type PlacedEntry } from "../../../../conf/fleet/merge-lists.ts";
import { BACKLOG_SECONDS } from "../../../../conf/fleet/top-query.ts";
import { shownVariables } from "../../hosts.ts";
import { orProblem } from "../../lists/entries.ts";
import { isAboutVolumes, type Sample, spreadOut } from "../choose-queries.ts";
import type { AffectedHost } from "../effects.ts";

/** Per entry. Besides the busiest host, only those with this multiple of the median load count. */
const BUSIEST = { hostsMax: 3, medianFactor: 2 } as const;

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
  /** The hosts that are asked because of their load. Each stands only for itself. */
  readonly busiest: string[];
  /** The hosts that are asked as a sample of the others. */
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
      entries.getOrInsertComputed(name, () => ({ ...change, hosts: [], busiest: [], asked: [] })),
    );
  };
  // Hosts with the same lists and rules share a verdict.
  const byVerdict = new Map<AffectedHost["verdict"], readonly ChangedEntry[]>();
  const accepting = spreadOut(
    affected.filter(({ hasBadKey, verdict }) => !hasBadKey && verdict.refusals.length === 0),
  );
  const changedOn = (host: AffectedHost) =>
    byVerdict.getOrInsertComputed(host.verdict, () => changesOf(host));
  for (const host of accepting) for (const { hosts } of changedOn(host)) hosts.push(host);
  const busiest = new Set([...new Set(entries.values().flatMap(busiestHosts))].slice(0, sample.hostsMax / 2));
  const byHost = new Map<AffectedHost, readonly ChangedEntry[]>();
  for (const host of new Set([...busiest, ...accepting])) {
    if (!canEstimate(host) || byHost.size >= sample.hostsMax) continue;
    const ofFiles = changedOn(host).filter(({ readsHostFiles }) => readsHostFiles);
    if (ofFiles.every(({ asked }) => asked.length >= sample.hostsPerEntry)) continue;
    ofFiles.sort((a, b) => a.asked.length - b.asked.length);
    if (busiest.has(host)) for (const entry of ofFiles) entry.busiest.push(host.ip);
    else for (const { asked } of ofFiles.slice(0, ESTIMATED_ENTRIES_MAX)) asked.push(host.ip);
    byHost.set(host, ofFiles);
  }
  return { entries: [...entries.values()], byHost };
}

/** An agent that doesn't follow groups doesn't see queries either. */
export function canEstimate({ status }: AffectedHost): boolean {
  return status?.groups !== undefined && status.features?.includes(VOLUME_FEATURE) === true;
}

/** A small sample would miss a flooding host, or count it many times. A status has the load of all entries together. */
function busiestHosts({ hosts, readsHostFiles }: ChangedEntry): readonly AffectedHost[] {
  const loadOf = (host: AffectedHost | undefined) =>
    Math.max(
      host?.status?.bytesReadPerSecond ?? 0,
      (host?.status?.totals.bytesBehind ?? 0) / BACKLOG_SECONDS,
    );
  const sorted = readsHostFiles ? hosts.filter(canEstimate).sort((a, b) => loadOf(b) - loadOf(a)) : [];
  const usualMax = BUSIEST.medianFactor * loadOf(sorted[sorted.length >> 1]);
  return sorted.slice(0, BUSIEST.hostsMax).filter((host, rank) => loadOf(host) > (rank === 0 ? 0 : usualMax));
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
