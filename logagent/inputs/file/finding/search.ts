import { TimeSlice } from "../../../../base/async/slice.ts";
import { isCompressedName, keysOfLog, parseRotatedName } from "../../../../base/patterns/rotated-names.ts";
import { type Checkpoint, isUnreadCompressed } from "../../../state/checkpoints/checkpoint.ts";
import type { HeldFiles } from "../held/held-files.ts";
import { AlikeNames } from "./alike-names.ts";
import { DatedTargets } from "./dated-targets.ts";
import type { Findings, GapRule, PathFacts } from "./findings.ts";
import { FolderView } from "./folder-view.ts";
import { locateRecords } from "./known-files.ts";
import { findOtherNames } from "./other-names.ts";
import { Relatives } from "./relatives.ts";

export interface SearchOptions {
  readonly signal: AbortSignal;
  readonly gapOf: GapRule;
  /** The time of the last complete search, in milliseconds since the Unix epoch. */
  readonly searchedAtMs: number;
  /** The folders in which the pattern could match further names. */
  readonly patternFolders: Iterable<string>;
}

/**
 * Adds the files that the pattern does not find: moved files, their copies, and unseen generations. It only reads. Rejects with the
 * signal's reason.
 */
export async function search(findings: Findings, held: HeldFiles, options: SearchOptions): Promise<void> {
  const { context } = held;
  const view = new FolderView(context);
  const places = await locateRecords(findings, held, view, options);
  const paths = pathsOf(findings, places.keys());
  const relatives = new Relatives({ findings, view, places, paths, context }, options);
  const newNames = places.size === 0 ? new Set<string>() : logsOfNewFiles(paths);
  const slice = new TimeSlice(context.deps.clock);
  const wanted: { readonly facts: PathFacts; readonly isInGap: ReturnType<GapRule> }[] = [];
  for (const facts of paths.values()) {
    if (slice.isOver) await slice.yieldTurn(options);
    if (context.isForeign(facts.path)) continue;
    const isInGap = options.gapOf(facts);
    const missesFile = facts.records.some(
      (record) => places.get(record)?.kind === "gone" || isUnreadCompressed(record),
    );
    const hasNewRelative =
      facts.records.length > 0 && newNames.size > 0 && keysOfLog(facts.path).some((key) => newNames.has(key));
    if (isInGap !== undefined || missesFile || hasNewRelative) wanted.push({ facts, isInGap });
  }
  // The shorter name has the first pick. `app.0.log` may be a log by itself, but `app.1.log` is rather a generation of `app.log`.
  wanted.sort((a, b) => a.facts.path.length - b.facts.path.length);
  for (const { facts, isInGap = () => false } of wanted) {
    if (slice.isOver) await slice.yieldTurn(options);
    await relatives.findNamedAfter(facts, isInGap);
  }
  const searched = wanted.map(({ facts }) => facts.path);
  await findOtherNames(relatives, searched, options);
  const alikeNames = new AlikeNames(relatives, options.searchedAtMs);
  const datedTargets = new DatedTargets(relatives, options);
  for (const { facts, isInGap } of wanted) {
    if (slice.isOver) await slice.yieldTurn(options);
    if (isInGap === undefined) continue;
    await alikeNames.find(facts, isInGap);
    await datedTargets.find(facts, isInGap);
  }
}

function pathsOf({ scanResults }: Findings, records: Iterable<Checkpoint>): ReadonlyMap<string, PathFacts> {
  const paths = new Map<string, PathFacts>();
  for (const [path, ofPath] of Map.groupBy(records, (record) => record.path))
    paths.set(path, { path, records: ofPath, live: undefined });
  for (const scanResult of scanResults.values()) {
    const { lane: path, place } = scanResult;
    if (place.kind !== "live" || (isCompressedName(path) && !paths.has(path))) continue;
    paths.set(path, { path, records: paths.get(path)?.records ?? [], live: { ...scanResult, place } });
  }
  return paths;
}

/** The names of the logs that a new file of the pattern may be a generation of. */
function logsOfNewFiles(paths: ReadonlyMap<string, PathFacts>): ReadonlySet<string> {
  const news = paths.values().filter(({ live }) => live !== undefined && live.record === undefined);
  return new Set(
    news.flatMap(({ path }) => parseRotatedName(path).flatMap(({ before, gap }) => [before, gap])),
  );
}
