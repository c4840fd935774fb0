/** Chooses which hosts to query about which entries. */

import { isAboutFiles } from "../../../conf/collect/entry.ts";
import type { PlacedEntry } from "../../../conf/fleet/merge-lists.ts";
import { QUERY_BYTES_MAX, QUERY_ENTRIES_MAX, type QueryEntry } from "../../../conf/fleet/query.ts";
import { digestOf } from "../../../conf/fleet/staging.ts";
import { isSection } from "../../../conf/schema/coerce.ts";
import type { AffectedHost } from "./effects.ts";

/** Used without `--ask`. */
export const DEFAULT_SAMPLE: Sample = { hostsPerEntry: 3, hostsMax: 100 };

export interface Sample {
  readonly hostsPerEntry: number;
  /** Across all entries. */
  readonly hostsMax: number;
}

/** An entry that is new or changed on some hosts. */
export interface QueriedEntry {
  /** Undefined if the entry is in the hosts' own lists. */
  readonly group: string | undefined;
  readonly entry: QueryEntry;
  /** The number of online hosts on which the entry is new. */
  hosts: number;
  /** The hosts that are queried about it. */
  readonly asked: string[];
}

export interface Queries {
  readonly entries: readonly QueriedEntry[];
  /** The entries in each host's query, in order. */
  readonly byHost: ReadonlyMap<string, readonly QueriedEntry[]>;
}

/** Deterministic. */
export function chooseQueries(affected: readonly AffectedHost[], sample: Sample): Queries {
  const entries = new Map<string, QueriedEntry>();
  const ofEntry = new Map<PlacedEntry, QueriedEntry>();
  const queriedEntryOf = (placed: PlacedEntry): QueriedEntry => {
    const entry = queryEntry(placed);
    const name = JSON.stringify([placed.group, entry]);
    const queried = entries.get(name) ?? { group: placed.group, entry, hosts: 0, asked: [] };
    entries.set(name, queried);
    ofEntry.set(placed, queried);
    return queried;
  };
  const online = affected.filter(({ status, hasBadKey }) => status !== undefined && !hasBadKey);
  const byHost = new Map<string, readonly QueriedEntry[]>();
  for (const host of spreadOut(online)) {
    const fresh = host.verdict.fresh
      .filter(({ written }) => isAboutFiles(written) && !isAboutVolumes(written))
      .map((placed) => ofEntry.get(placed) ?? queriedEntryOf(placed));
    for (const queried of fresh) queried.hosts += 1;
    // An agent that doesn't follow groups doesn't see queries either.
    if (host.status?.groups === undefined || byHost.size >= sample.hostsMax) continue;
    const query = fitting(fresh.filter(({ asked }) => asked.length < sample.hostsPerEntry));
    for (const { asked } of query) asked.push(host.ip);
    if (query.length > 0) byHost.set(host.ip, query);
  }
  return { entries: [...entries.values()], byHost };
}

/** Orders hosts by a hash, so that the first ones are spread over the fleet. */
export function spreadOut(hosts: readonly AffectedHost[]): readonly AffectedHost[] {
  return hosts
    .map((host) => ({ host, place: digestOf(host.ip) }))
    .sort((a, b) => (a.place < b.place ? -1 : 1))
    .map(({ host }) => host);
}

export function queryText(entries: readonly QueriedEntry[]): string {
  return JSON.stringify({ match: entries.map(({ entry }) => entry) });
}

/** A query searches only the host's own paths. */
export function isAboutVolumes(written: unknown): boolean {
  return isSection(written) && isSection(written.kubernetes) && written.kubernetes.volumes === true;
}

function queryEntry({ path = "", written }: PlacedEntry): QueryEntry {
  const excluded = isSection(written) ? written.excludePaths : undefined;
  return Array.isArray(excluded) ? { path, excludePaths: excluded.map(String) } : { path };
}

/** The entries that fit into one query. The rest are left for the next host. */
function fitting(entries: readonly QueriedEntry[]): readonly QueriedEntry[] {
  let bytes = queryText([]).length;
  return entries.slice(0, QUERY_ENTRIES_MAX).filter(({ entry }) => {
    const next = bytes + Buffer.byteLength(JSON.stringify(entry)) + 1;
    if (next <= QUERY_BYTES_MAX) bytes = next;
    return next <= QUERY_BYTES_MAX;
  });
}
