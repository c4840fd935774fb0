/** Decides what a repair sends. */
import { counted } from "../../../base/text/format.ts";
import { type FileRanges, REPLAY_FILES_MAX } from "../../../conf/fleet/replay.ts";
import type { Target } from "../queries/targets.ts";
import { type AbsentRange, type FileReport, type HostReport, kindOf, recordsIn } from "./report.ts";

/** Per host, so that the request fits into a key. */
const RANGES_MAX = 10_000;

export interface RepairPlan {
  /** By agent ID. */
  readonly files: ReadonlyMap<string, readonly FileRanges[]>;
  /** The missing and rejected records that the repair sends. */
  readonly records: number;
  /** The records that Kafka already has, and gets again. */
  readonly duplicates: number;
  /** A message for each part of a file that is sent only with `--allow-duplicates`. */
  readonly withheld: readonly string[];
}

export interface RepairRules {
  readonly targets: readonly Pick<Target, "agent" | "knowsTopics">[];
  readonly allowsDuplicates: boolean;
  /** A later round sends no inexact range, which an earlier round may have sent without filling it. */
  readonly isFirstRound: boolean;
}

/** What doesn't fit into a host's request is left for the next round. */
export function planRepair(hosts: readonly HostReport[], rules: RepairRules): RepairPlan {
  const { targets, allowsDuplicates, isFirstRound } = rules;
  const current = new Set(targets.flatMap(({ agent, knowsTopics }) => (knowsTopics ? agent : [])));
  const plan = {
    files: new Map<string, FileRanges[]>(),
    records: 0,
    duplicates: 0,
    withheld: [] as string[],
  };
  for (const { agent, files } of hosts) {
    const requests: FileRanges[] = [];
    let room = RANGES_MAX;
    for (const part of files.flatMap(partsOf)) {
      const { file, all } = part;
      const risk = allowsDuplicates ? undefined : riskOf(part);
      if (risk !== undefined) plan.withheld.push(`${agent}: ${file.path}: ${risk}`);
      if (risk !== undefined || (!isFirstRound && duplicatesOf(all) > 0)) continue;
      const some = all.slice(0, room);
      const ranges = some.map(({ from, to }): [number, number] => [from, to]);
      const topics = destinationsOf(some, { knowsTopics: current.has(agent), allowsDuplicates });
      if (topics.length === 0 || requests.length + topics.length > REPLAY_FILES_MAX) continue;
      requests.push(...topics.map((topic) => ({ id: file.id, path: file.path, topic, ranges })));
      room = Math.max(0, room - ranges.length * topics.length);
      plan.records += recordsIn(some);
      plan.duplicates += duplicatesOf(some);
    }
    if (requests.length > 0) plan.files.set(agent, requests);
  }
  return plan;
}

/** A file's ranges of one kind. */
interface Part {
  readonly file: FileReport;
  readonly all: readonly AbsentRange[];
  readonly isRejected: boolean;
}

function partsOf(file: FileReport): Part[] {
  const byKind = (ranges: readonly AbsentRange[]) => [...Map.groupBy(ranges, kindOf).values()];
  return [
    ...byKind(file.missing).map((all) => ({ file, all, isRejected: false })),
    ...byKind(file.rejectedRanges).map((all) => ({ file, all, isRejected: true })),
  ];
}

function duplicatesOf(ranges: readonly AbsentRange[]): number {
  return ranges.reduce((sum, { present }) => sum + present, 0);
}

/** Why a part needs `--allow-duplicates`. */
function riskOf({ file: { isExactlyOnce }, all: ranges, isRejected }: Part): string | undefined {
  const [topics = [], duplicates] = [ranges[0]?.topics, duplicatesOf(ranges)];
  if (duplicates === 0) return undefined;
  const cost = `sending ${counted(recordsIn(ranges), "record")} to ${topics.join(" or ")} causes ${counted(duplicates, "duplicate")}`;
  // Kafka may reject them again, and then every repair would add the same duplicates.
  if (isRejected)
    return `${cost}, because the agent cannot find the rejected records: the file may be gone, or its rules may have changed`;
  if (topics.length > 1) return `${cost}, and some of these topics may be intact`;
  if (isExactlyOnce === null) return `${cost}, and the agent is too old to say if delivery is exactly-once`;
  return isExactlyOnce ? `${cost}, and delivery is exactly-once` : undefined;
}

/** Records go to the topic that they went to before, even if the entry has another one by now. */
function destinationsOf(
  ranges: readonly AbsentRange[],
  { knowsTopics, allowsDuplicates }: Readonly<Record<"knowsTopics" | "allowsDuplicates", boolean>>,
): readonly FileRanges["topic"][] {
  if (ranges[0] === undefined) return [];
  const { topics, routes, isExact } = ranges[0];
  if (routes === undefined) return topics;
  // 0.3.0 has no counts by topic, so these are all of the entry's topics.
  if (!knowsTopics && topics.length > 1) return [undefined];
  const records = isExact && topics.length === 1 && !allowsDuplicates ? recordsIn(ranges) : undefined;
  return topics.map((name, at) => ({ name, index: routes[at]!, records }));
}
