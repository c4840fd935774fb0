import type { Abortable } from "../../../../base/async/abort.ts";
import { TimeSlice } from "../../../../base/async/slice.ts";
import {
  isCompressedName,
  isNamedAfter,
  keysOfLog,
  keysOfRotated,
} from "../../../../base/patterns/rotated-names.ts";
import { parseStableKey } from "../../../files/locate.ts";
import { fileKeyOf } from "../../../files/times.ts";
import {
  type Checkpoint,
  type FileIdentity,
  isDetached,
  isDone,
  isSelectedArchive,
  isUnreadCompressed,
  stableKeyOf,
} from "../../../state/checkpoints/checkpoint.ts";
import type { OpenFile } from "../registry/open-file.ts";
import type { Place } from "../stream/age.ts";
import type { Stream } from "../stream/stream.ts";
import type { SourceContext } from "../task/context.ts";
import type { Streams } from "../task/streams.ts";
import { CandidateSearch } from "./candidates.ts";
import { DirectoryView } from "./directory-view.ts";
import {
  type Findings,
  type IsInWindow,
  type MatchedFile,
  mayReuseInode,
  type PathFacts,
  type ScanResult,
  type SearchOptions,
} from "./findings.ts";
import { isDeletedLog, needsArchive, type PlaceOrFd } from "./match-copy.ts";
import { MissedFiles } from "./missed-files.ts";
import { findMovedJobs } from "./moved-jobs.ts";
import { DatedTargets, findOtherArchives, LearnedNames } from "./other-names.ts";
import { findOverwrittenArchives } from "./overwritten-archives.ts";
import { findVacantPaths } from "./vacant-paths.ts";

/**
 * Adds to the findings what the glob does not match: renamed files, copies, and rotated files that the agent never saw. It
 * changes no state. Rejects with the signal's reason.
 */
export async function search(findings: Findings, streams: Streams, options: SearchOptions): Promise<void> {
  const { context } = streams;
  const view = new DirectoryView(context, options);
  const places = await locateCheckpoints(findings, streams, view, options);
  const paths = pathsOf(
    findings,
    places.keys().filter((one) => !isSelectedArchive(one)),
  );
  // Events show that a file has left these paths, even if its times don't.
  const left = [...streams.names.files].filter(({ state }) => state === "moved" || state === "archived");
  // An ignored file may have been written before it left.
  const ignored = streams.all.filter(({ ignoredAs }) => ignoredAs !== undefined);
  const postponedPaths = new Set([
    ...options.postponedPaths,
    ...[...left, ...ignored].map(({ logPath }) => logPath),
  ]);
  for (const path of await findVacantPaths(
    { view, context, known: paths, matched: findings.scanResults },
    { ...options, postponedPaths },
  ))
    paths.set(path, { path, checkpoints: [], active: undefined });
  const names = () => {
    streams.watches?.drain();
    return streams.names;
  };
  const candidates = new CandidateSearch({ findings, view, places, paths, context, names }, options);
  await findOverwrittenArchives(candidates);
  const outdatedPaths = new Set(findings.overwrittenArchives.values().map(({ path }) => path));
  const newNames = places.size === 0 ? new Set<string>() : logsOfNewFiles(paths);
  const slice = new TimeSlice(context.deps.clock);
  const wanted: {
    readonly facts: PathFacts;
    readonly isInWindow: IsInWindow | undefined;
    readonly rank: number;
  }[] = [];
  for (const facts of paths.values()) {
    if (slice.isOver) await slice.yieldTurn(options);
    if (context.isForeign(facts.path) || (facts.active === undefined && (await view.hasNoFolder(facts))))
      continue;
    if (outdatedPaths.has(facts.path)) continue;
    const isInWindow = options.blindWindowOf(facts);
    const missesFile = facts.checkpoints.some(
      (checkpoint) =>
        places.get(checkpoint)?.kind === "gone" ||
        needsArchive(places.get(checkpoint)) ||
        isDeletedLog(checkpoint, places.get(checkpoint)) ||
        isUnreadCompressed(checkpoint),
    );
    const hasNewCandidate =
      facts.checkpoints.length > 0 &&
      newNames.size > 0 &&
      keysOfLog(facts.path).some((key) => newNames.has(key));
    if (isInWindow === undefined && !missesFile && !hasNewCandidate) continue;
    // Renamed logs choose first. Otherwise the search of the new path ships the copy again, as an unseen file.
    // Then come shorter paths. `app.0.log` may be a log of its own, but `app.1.log` is more likely a rotated `app.log`.
    wanted.push({
      facts,
      isInWindow,
      rank: candidates.renamedFiles(facts).length > 0 ? 0 : facts.path.length,
    });
  }
  wanted.sort((a, b) => a.rank - b.rank);
  for (const { facts, isInWindow = () => false } of wanted) {
    if (slice.isOver) await slice.yieldTurn(options);
    await candidates.findNamedAfter(facts, isInWindow);
  }
  const searched = wanted.map(({ facts }) => facts.path);
  await findOtherArchives(candidates, searched);
  const learnedNames = new LearnedNames(candidates);
  const datedTargets = new DatedTargets(candidates);
  for (const { facts, isInWindow } of wanted) {
    if (slice.isOver) await slice.yieldTurn(options);
    if (isInWindow === undefined) continue;
    await learnedNames.find(facts, isInWindow);
    await datedTargets.find(facts, isInWindow);
  }
  await findMovedJobs(candidates);
  candidates.findForeignCopies();
  const missedFiles = new MissedFiles(candidates);
  for (const { facts, isInWindow } of wanted) {
    if (slice.isOver) await slice.yieldTurn(options);
    if (isInWindow !== undefined) await missedFiles.find(facts, isInWindow);
  }
  postponeExplained(findings, streams);
}

/** A suspect may have been renamed during this search. The next one ships it, so it is no possible loss. */
function postponeExplained({ missed, racedPaths }: Findings, { names, watches }: Streams): void {
  if (missed.size > 0) watches?.drain();
  for (const [checkpoint, paths] of missed) {
    if (!paths.some((path) => names.at(path)?.state === "named")) continue;
    missed.delete(checkpoint);
    racedPaths.add(checkpoint.path);
  }
}

/** The scan result of a file that the glob matches. Its log path comes from its history, not from the name that matched. */
export function scanResultOf(key: string, { paths, stats }: MatchedFile, streams: Streams): ScanResult {
  const { context } = streams;
  const [first = ""] = paths;
  const open = streams.openAs(key);
  const checkpoint = open?.checkpoint ?? checkpointOfFile(stats, context);
  const stream = open ?? streams.find(key, checkpoint);
  const logPath = open?.logPath ?? logPathOfClosed({ paths, checkpoint, stream }, context);
  const place: Place = paths.includes(logPath)
    ? { kind: "live", path: logPath, stats }
    : { kind: "moved", path: first, stats };
  return { key, logPath, checkpoint, place, isMatched: true, formerHead: stream?.pendingSearch?.formerHead };
}

function pathsOf({ scanResults }: Findings, checkpoints: Iterable<Checkpoint>): Map<string, PathFacts> {
  const paths = new Map<string, PathFacts>();
  for (const [path, ofPath] of Map.groupBy(checkpoints, (checkpoint) => checkpoint.path))
    paths.set(path, { path, checkpoints: ofPath, active: undefined });
  for (const scanResult of scanResults.values()) {
    const { logPath: path, place } = scanResult;
    if (place.kind !== "live" || (isCompressedName(path) && !paths.has(path))) continue;
    paths.set(path, {
      path,
      checkpoints: paths.get(path)?.checkpoints ?? [],
      active: { ...scanResult, place },
    });
  }
  return paths;
}

/** The lookup keys of the logs that a newly matched file may be a rotated file of. */
function logsOfNewFiles(paths: ReadonlyMap<string, PathFacts>): ReadonlySet<string> {
  const newFiles = paths
    .values()
    .filter(({ active }) => active !== undefined && active.checkpoint === undefined);
  return new Set(newFiles.flatMap(({ path }) => keysOfRotated(path)));
}

/** Locates the stream of each checkpoint, and adds a scan result for those that are neither open nor matched. */
async function locateCheckpoints(
  findings: Findings,
  streams: Streams,
  view: DirectoryView,
  options: Abortable,
): Promise<ReadonlyMap<Checkpoint, PlaceOrFd>> {
  const { context } = streams;
  const { checkpoints, registry, clock } = context.deps;
  const slice = new TimeSlice(clock);
  const places = new Map<Checkpoint, PlaceOrFd>();
  const found = findings.scanResults.values().flatMap(({ place }) => ("stats" in place ? [place] : []));
  const matched = Map.groupBy(found, ({ stats }) => stableKeyOf(stats));
  for (const file of streams.files.values()) {
    const place = findings.scanResults.get(file.key)?.place;
    places.set(file.checkpoint, place?.kind === "live" ? place : placeOfOpen(file, context));
  }
  for (const checkpoint of [...checkpoints.ofEntry(context.entry.path)]) {
    if (slice.isOver) await slice.yieldTurn(options);
    if (places.has(checkpoint)) continue;
    const isTaken = registry.isBusyElsewhere(checkpoint, context);
    const hasPlainFile = !isTaken && checkpoint.isCompressed !== true && !isDetached(checkpoint);
    const match = (hasPlainFile ? matched.get(stableKeyOf(checkpoint)) : undefined)?.find(
      ({ stats }) => stats.dev === checkpoint.dev || registry.checkpointsOf(stats).includes(checkpoint),
    );
    const place = match ?? (isTaken ? { kind: "taken" } : await placeOf(checkpoint, view, findings));
    places.set(checkpoint, place);
    if (match !== undefined) continue;
    const key = place.kind === "moved" ? fileKeyOf(place.stats) : checkpoint.id;
    // After a crash a file may have several checkpoints. Only opening it tells which one continues.
    findings.scanResults.set(key, {
      key,
      logPath: checkpoint.path,
      checkpoint: findings.scanResults.has(key) ? undefined : checkpoint,
      place,
      isMatched: false,
    });
  }
  return places;
}

function placeOfOpen(file: OpenFile, { deps }: SourceContext): PlaceOrFd {
  if (file.isDecompressed) return { kind: "decompressed" };
  const isAtRisk =
    file.checkpoint.archiveKey === undefined && deps.registry.buffer.riskOf(file) !== undefined;
  return {
    kind: "open",
    fd: file.fd,
    isDeleted: file.path === undefined,
    isAtRisk,
    isSkipped: file.usage === "overwritten",
  };
}

async function placeOf(
  checkpoint: Checkpoint,
  view: DirectoryView,
  { racedPaths }: Findings,
): Promise<Place> {
  const there = isDetached(checkpoint) ? "gone" : await view.locate(checkpoint);
  const isReused =
    typeof there !== "string" && checkpoint.isCompressed !== true && mayReuseInode(there.path, checkpoint);
  const own = isReused ? "gone" : there;
  const archive = own === "gone" ? checkpoint.archiveKey : undefined;
  const isArchived = archive !== undefined;
  const found = isArchived ? await view.locate(checkpoint, parseStableKey(archive)) : own;
  if (found === "moving") racedPaths.add(checkpoint.path);
  if (typeof found === "string") return { kind: found === "gone" ? "gone" : "unknown" };
  return { kind: isArchived || checkpoint.isCompressed === true ? "compressed" : "moved", ...found };
}

/** A file may have held several streams. Only the last can still be in it. */
function checkpointOfFile(file: FileIdentity, { deps }: SourceContext): Checkpoint | undefined {
  const checkpoints = deps.registry.checkpointsOf(file).filter(({ isCompressed }) => isCompressed !== true);
  return checkpoints.findLast(({ dev }) => dev === file.dev) ?? checkpoints.at(-1);
}

function logPathOfClosed(
  file: {
    readonly paths: readonly string[];
    readonly checkpoint: Checkpoint | undefined;
    readonly stream: Stream | undefined;
  },
  { entry, deps }: SourceContext,
): string {
  const { paths, checkpoint, stream } = file;
  const [first = ""] = paths;
  if (checkpoint === undefined) return first;
  const known = stream?.logPath ?? checkpoint.path;
  if (deps.owners.ownerSeenBy(entry.path, known) !== entry.path) return first;
  // A fully shipped file that was renamed to another log's path becomes that log's active file.
  return isDone(checkpoint) && !paths.includes(known) && !isNamedAfter(first, { log: known }) ? first : known;
}
