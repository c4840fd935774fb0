/** Chooses which hosts to query about which entries. */

import { isAboutFiles, isSection } from "../../../conf/collect/raw-entry.ts";
import type { PlacedEntry } from "../../../conf/fleet/merge-lists.ts";
import { type AskedEntry, QUESTION_BYTES_MAX, QUESTION_ENTRIES_MAX } from "../../../conf/fleet/query.ts";
import { digestOf } from "../../../conf/fleet/staging.ts";
import type { AffectedHost } from "./effects.ts";

/** Used without `--ask`. */
export const DEFAULT_SAMPLE: Sample = { hostsPerEntry: 3, hostsMax: 100 };

export interface Sample {
  readonly hostsPerEntry: number;
  /** Across all entries. */
  readonly hostsMax: number;
}

/** An entry that is new or changed on some hosts. */
export interface Subject {
  /** Undefined if it's in those hosts' own lists. */
  readonly group: string | undefined;
  readonly entry: AskedEntry;
  /** The number of online hosts on which it's new. */
  hosts: number;
  /** The hosts that are queried about it. */
  readonly asked: string[];
}

export interface Questions {
  readonly subjects: readonly Subject[];
  /** The entries in each host's query, in order. */
  readonly byHost: ReadonlyMap<string, readonly Subject[]>;
}

/** Deterministic. Hosts are ordered by a hash, so that the sample is spread over the fleet. */
export function chooseQuestions(affected: readonly AffectedHost[], sample: Sample): Questions {
  const subjects = new Map<string, Subject>();
  const ofEntry = new Map<PlacedEntry, Subject>();
  const subjectOf = (placed: PlacedEntry): Subject => {
    const entry = askedEntry(placed);
    const name = JSON.stringify([placed.group, entry]);
    const subject = subjects.get(name) ?? { group: placed.group, entry, hosts: 0, asked: [] };
    subjects.set(name, subject);
    ofEntry.set(placed, subject);
    return subject;
  };
  const living = affected.filter(({ status, hasBadKey }) => status !== undefined && !hasBadKey);
  const spread = living
    .map((host) => ({ host, place: digestOf(host.ip) }))
    .sort((a, b) => (a.place < b.place ? -1 : 1));
  const byHost = new Map<string, readonly Subject[]>();
  for (const { host } of spread) {
    const fresh = host.verdict.fresh
      .filter(({ written }) => isAboutFiles(written))
      .map((placed) => ofEntry.get(placed) ?? subjectOf(placed));
    for (const subject of fresh) subject.hosts += 1;
    // An agent that doesn't follow groups doesn't see queries either.
    if (host.status?.groups === undefined || byHost.size >= sample.hostsMax) continue;
    const question = fitting(fresh.filter(({ asked }) => asked.length < sample.hostsPerEntry));
    for (const { asked } of question) asked.push(host.ip);
    if (question.length > 0) byHost.set(host.ip, question);
  }
  return { subjects: [...subjects.values()], byHost };
}

export function questionText(subjects: readonly Subject[]): string {
  return JSON.stringify({ match: subjects.map(({ entry }) => entry) });
}

function askedEntry({ path = "", written }: PlacedEntry): AskedEntry {
  const excluded = isSection(written) ? written.excludePaths : undefined;
  return Array.isArray(excluded) ? { path, excludePaths: excluded.map(String) } : { path };
}

/** The entries that fit into one query. The rest are left for the next host. */
function fitting(subjects: readonly Subject[]): readonly Subject[] {
  let bytes = questionText([]).length;
  return subjects.slice(0, QUESTION_ENTRIES_MAX).filter(({ entry }) => {
    const next = bytes + Buffer.byteLength(JSON.stringify(entry)) + 1;
    if (next <= QUESTION_BYTES_MAX) bytes = next;
    return next <= QUESTION_BYTES_MAX;
  });
}
