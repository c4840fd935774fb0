/** Which hosts are asked about which entries? */

import { isAboutFiles, isSection } from "../../../conf/collect/raw-entry.ts";
import type { PlacedEntry } from "../../../conf/fleet/merge-lists.ts";
import { type AskedEntry, QUESTION_BYTES_MAX, QUESTION_ENTRIES_MAX } from "../../../conf/fleet/query.ts";
import { digestOf } from "../../../conf/fleet/staging.ts";
import type { AffectedHost } from "./effects.ts";

/** Without `--ask`. */
export const DEFAULT_SAMPLE: Sample = { hostsPerEntry: 3, hostsMax: 100 };

export interface Sample {
  readonly hostsPerEntry: number;
  /** For all entries together. */
  readonly hostsMax: number;
}

/** An entry that is new to some hosts. */
export interface Subject {
  /** Undefined: it is in the own lists of those hosts. */
  readonly group: string | undefined;
  readonly entry: AskedEntry;
  /** The living hosts that it is new to. */
  hosts: number;
  /** Those among them that get the question. */
  readonly asked: string[];
}

export interface Questions {
  readonly subjects: readonly Subject[];
  /** By identity, in the order of the question. */
  readonly byHost: ReadonlyMap<string, readonly Subject[]>;
}

/** The same plan asks the same hosts. They are spread over the fleet, and not the first ones by name. */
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
    // An agent that follows no groups does not see questions either.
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

/** The others are left to the next host. */
function fitting(subjects: readonly Subject[]): readonly Subject[] {
  let bytes = questionText([]).length;
  return subjects.slice(0, QUESTION_ENTRIES_MAX).filter(({ entry }) => {
    const next = bytes + Buffer.byteLength(JSON.stringify(entry)) + 1;
    if (next <= QUESTION_BYTES_MAX) bytes = next;
    return next <= QUESTION_BYTES_MAX;
  });
}
