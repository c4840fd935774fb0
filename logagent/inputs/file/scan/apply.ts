// Turns what a scan and its search have found into events.

import { type Abortable, untilAborted } from "../../../../base/async/abort.ts";
import { TimeSlice } from "../../../../base/async/slice.ts";
import { invariant } from "../../../../base/invariant.ts";
import { likelyActivePaths } from "../../../../base/patterns/rotated-names.ts";
import { isInPersistentVolume } from "../../../../conf/collect/pod-volumes.ts";
import type { Problem } from "../../../../conf/diagnostics/problems.ts";
import { isInEmptyContainerFolder } from "../../../files/container-folder.ts";
import type { Digest } from "../../../files/digest.ts";
import { logPathInFolder } from "../../../files/file-folder.ts";
import { hashOf } from "../../../files/hash.ts";
import { statOf } from "../../../files/stat.ts";
import {
  fileKeyOf,
  isArchive,
  KERNEL_TICK_MS,
  keepsMtime,
  msOf,
  type NamedFile,
} from "../../../files/times.ts";
import {
  type Checkpoint,
  identityOf,
  isDone,
  isSelectedArchive,
  isWrittenUnseen,
  NO_BYTES,
} from "../../../state/checkpoints/checkpoint.ts";
import { pastOf } from "../../../state/checkpoints/stream-ids.ts";
import { ROTATE_QUIET_MS, truncate } from "../reader/check-content.ts";
import type { OpenFile } from "../registry/open-file.ts";
import type { Candidate, Findings, ScanResult } from "../rotation/findings.ts";
import type { Origin } from "../rotation/origins.ts";
import { copiedAtMs, streamCopiedAtMs } from "../rotation/quick-search.ts";
import { ageOf, type Place, UNKNOWN_AGE } from "../stream/age.ts";
import { lastAtPathMs, wasAtPath } from "../stream/blind-window.ts";
import { isIdle } from "../stream/idle-rule.ts";
import type { Stream } from "../stream/stream.ts";
import type { SourceContext } from "../task/context.ts";
import { createUnseen } from "../task/new-checkpoints.ts";
import type { Streams } from "../task/streams.ts";
import { addAmbiguous } from "./ambiguous-files.ts";
import type { Step } from "./plan.ts";

/** An entry keeps at most this many checkpoints of shipped and deleted files. The oldest are dropped first. */
export const FINISHED_KEPT_MAX = 1_000;

/** A binary system file has a checkpoint if it was empty at first, or if an agent before 0.6.0 has shipped it. */
export function forgetBinaries(streams: Streams): void {
  const { context } = streams;
  for (const path of context.binaryPaths)
    for (const checkpoint of [...context.deps.checkpoints.ofPath(path)])
      if (context.owns(checkpoint) && !streams.isInFlight(checkpoint))
        streams.dispatch(checkpoint, { kind: "forgotten" });
}

/** Applies the search's verdicts on files without a checkpoint. Each stream among them gets a scan result. */
export function applyCandidates(findings: Findings, streams: Streams): void {
  // First, because a candidate may replace one of these checkpoints.
  for (const [checkpoint, paths] of findings.missed) {
    streams.dispatch(checkpoint, { kind: "streamsMissed", reason: "another file may have been at the path" });
    if (paths.length > 0) addAmbiguous(checkpoint, paths, streams);
  }
  for (const checkpoint of findings.overwrittenArchives)
    streams.dispatch(checkpoint, { kind: "archiveOverwritten" });
  for (const candidate of findings.candidates) {
    const { origin, classification, path, stats } = candidate;
    if (origin.kind === "copy") applyCopy(candidate, origin, findings, streams);
    else if (origin.kind === "duplicate") {
      const match = isArchive(candidate) ? undefined : findings.scanResults.get(fileKeyOf(stats));
      const place = { kind: "copying", path, stats, mayBeOwnLog: origin.mayBeOwnLog === true } as const;
      if (match !== undefined) findings.scanResults.set(match.key, { ...match, place });
    } else if (origin.kind === "unreadable" && origin.mayBeCopy === true) {
      findings.racedPaths.add(candidate.logPath);
      const match = findings.scanResults.get(fileKeyOf(stats));
      if (match !== undefined && match.checkpoint === undefined)
        findings.scanResults.set(match.key, { ...match, place: { kind: "unknown" } });
    } else if (origin.kind !== "changing" && classification?.kind === "rotated")
      applyUnseen(candidate, findings, streams);
  }
  preferOwnCopies(findings, streams);
  reportUnreadable(findings, streams.context);
}

function applyCopy(
  copy: Candidate,
  { checkpoint, digest, isOriginalGone, mayBeRepeat }: Extract<Origin, { kind: "copy" }>,
  findings: Findings,
  streams: Streams,
): void {
  const { context } = streams;
  const { deps, totals, logger } = context;
  const { path, stats } = copy;
  endEarlierStreams(copy, findings, streams);
  // No tool can see the lines between a copy and the truncation. Usually there are none, so there is no loss record.
  if (checkpoint.truncatedBy !== undefined && checkpoint.writes === "expected") {
    totals.lossesUnknown += 1;
    totals.copyTruncations += 1;
    const fields = { path: checkpoint.path, file: checkpoint.id, copy: path, bytes: digest?.size };
    logger.info(fields, "file was truncated, resuming in its copy");
  }

  const { truncatedBy, seen } = checkpoint;
  const hasAll = (digest?.size ?? seen) >= seen;
  // The gap of a file that is "gone" closes when the file is back, which this one is about to be.
  const isGone = truncatedBy === undefined || truncatedBy === "gone while nobody held it";
  const mayHaveMissed =
    truncatedBy === undefined
      ? mayBeRepeat === true || (isOriginalGone && outlivedCopy(checkpoint, copy, context))
      : hasAll && mayBeOutdated(copy, checkpoint);
  if (mayHaveMissed)
    streams.dispatch(checkpoint, {
      kind: "streamsMissed",
      reason: isGone ? "another file may have been at the path" : truncatedBy,
    });
  const sentTo = streams.sentTo(checkpoint);
  if (isArchive(copy)) {
    logger.info({ path, file: checkpoint.id }, "compressed file is a copy of a known file");
    streams.dispatch(checkpoint, {
      kind: "archiveFound",
      archive: stats,
      end: digest,
      hasFile: !isOriginalGone,
      isNewest: !wasMadeBeforeLastSeen(copy, checkpoint),
      sentTo,
    });
    const stream = streams.of(checkpoint);
    if (stream !== undefined) {
      stream.hasSentPastArchive = (digest?.size ?? 0) < sentTo;
      orderByArchive(stream, copy, streams);
    }
    if (isOriginalGone) addResult(checkpoint, { kind: "compressed", path, stats }, findings);
    return;
  }
  invariant(digest !== undefined, "a plain copy has a digest");
  const resumes = isOriginalGone && digest.size >= sentTo;
  if (isOriginalGone) {
    const file = resumes ? { ...identityOf(stats), mtimeMs: msOf(stats.mtimeNs) } : undefined;
    streams.dispatch(checkpoint, { kind: "copyFound", end: digest, file, atMs: deps.clock.wallMs() });
  }
  if (resumes) findings.scanResults.delete(checkpoint.id);
  addFileResult(copy, resumes ? checkpoint : skipCopy(copy, { checkpoint, digest }, streams), findings);
}

/**
 * logrotate gives an archive the mtime from before the rotation. A stream whose first line came after its rename would otherwise
 * look newer than the archive of the next one.
 */
function orderByArchive(stream: Stream, { stats }: NamedFile, streams: Streams): void {
  const { checkpoint, path } = stream;
  const mtimeMs = msOf(stats.mtimeNs);
  if (checkpoint?.startedAtMs === undefined || checkpoint.startedAtMs <= mtimeMs) return;
  streams.dispatch(checkpoint, { kind: "ordered", startedAtMs: path.startTimeFor(stream, mtimeMs) });
}

/** Ends the streams that a file had before a copy was written over it. */
function endEarlierStreams(copy: NamedFile, findings: Findings, streams: Streams): void {
  for (const earlier of streams.context.deps.registry.checkpointsOf(copy.stats)) {
    if (earlier.isCompressed === true) streams.dispatch(earlier, { kind: "forgotten" });
    else if (isArchive(copy)) continue;
    else {
      const ending = { isComplete: isDone(earlier), mayBeCopied: false, successor: undefined };
      truncate(earlier, { reason: "gone while nobody held it", ...ending }, streams);
    }
    findings.scanResults.delete(earlier.id);
  }
}

/** The whole copy was already sent from the original. A checkpoint of its own keeps it from being shipped. */
function skipCopy(
  copy: Candidate,
  { checkpoint, digest: { size, tail } }: { readonly checkpoint: Checkpoint; readonly digest: Digest },
  streams: Streams,
): Checkpoint {
  const fingerprint = size < checkpoint.fingerprint.length ? tail : checkpoint.fingerprint;
  const past = pastOf(checkpoint, size);
  const original = { ...past, copyOf: past.formerIds.at(-1)?.id ?? checkpoint.id };
  const content = { fingerprint, seen: size, furthest: { to: size, tail }, ...original };
  const own = createUnseen(copy, content, streams.context);
  streams.dispatch(own, { kind: "skipped", tail });
  return own;
}

/**
 * Whether a log may have had other lines between its copy and the truncation that the agent saw: it was written after the copy was
 * made, or first seen after that. Equal times count only in a blind window.
 */
function mayBeOutdated({ stats }: NamedFile, checkpoint: Checkpoint): boolean {
  const { writtenAtMs = 0, foundAtMs = 0, leftAtMs } = checkpoint;
  const copiedMs = Math.ceil(streamCopiedAtMs(stats, checkpoint));
  if (copiedMs < Math.max(writtenAtMs, foundAtMs - KERNEL_TICK_MS)) return true;
  return copiedMs === writtenAtMs && leftAtMs !== undefined;
}

/** Whether a deleted log was still at its path after the copy was made, so that the copy doesn't show where it ended. */
function outlivedCopy(checkpoint: Checkpoint, copy: NamedFile, { deps }: SourceContext): boolean {
  // A file in the disk buffer was open when it was deleted.
  if (deps.registry.buffer.copies.endOf(checkpoint) > 0) return false;
  const mayHaveGrown = checkpoint.writes === "expected" && !isIdle(checkpoint, deps.clock.wallMs());
  return mayHaveGrown && wasMadeBeforeLastSeen(copy, checkpoint);
}

function wasMadeBeforeLastSeen({ stats }: NamedFile, checkpoint: Checkpoint): boolean {
  // gzip creates its archive first, and sets the log's mtime on it last, so only the ctime shows when it finished.
  const finishedAtMs = keepsMtime(stats) ? msOf(stats.ctimeNs) : copiedAtMs(stats);
  return wasAtPath(checkpoint) && finishedAtMs < lastAtPathMs(checkpoint);
}

/** A rotated file that no poll has seen. */
function applyUnseen(candidate: Candidate, findings: Findings, streams: Streams): void {
  const { context } = streams;
  const { path, stats, origin } = candidate;
  if (origin.kind === "new" && origin.isOverOlder === true) endEarlierStreams(candidate, findings, streams);
  if (!isArchive(candidate)) {
    addFileResult(candidate, undefined, findings);
    return;
  }
  const checkpoint =
    context.deps.registry.checkpointsOf(stats)[0] ??
    createUnseen(candidate, { isCompressed: true, fingerprint: NO_BYTES, seen: 0 }, context);
  if (origin.kind === "new") {
    streams.dispatch(checkpoint, {
      kind: "observed",
      size: origin.head.length,
      fingerprint: hashOf(origin.head),
    });
    if (origin.emptyOrphan !== undefined) {
      // Of an unreadable file, only the last size is known. A shorter archive is a backup, and the rest is lost.
      const { doubted, statSize: size = 0 } = origin.emptyOrphan;
      if (doubted !== undefined) streams.dispatch(checkpoint, { kind: "unreadable", size });
      streams.dispatch(origin.emptyOrphan, { kind: "forgotten" });
      findings.scanResults.delete(origin.emptyOrphan.id);
    }
  }
  addResult(
    checkpoint,
    origin.kind === "new" ? { kind: "compressed", path, stats } : { kind: "unknown" },
    findings,
  );
}

/**
 * A stream continues in the disk buffer if it has no other file, or if that spares decompressing an archive. It also
 * continues in a deleted archive that the task holds open.
 */
function preferOwnCopies(findings: Findings, streams: Streams): void {
  for (const { key, checkpoint, place } of findings.scanResults.values()) {
    if (key !== checkpoint?.id || (place.kind !== "gone" && place.kind !== "compressed")) continue;
    const buffered = streams.context.deps.registry.buffer.copies.copyOf(checkpoint);
    const isWhole = buffered !== undefined && buffered.stats.size >= checkpoint.seen;
    const onlyCopy =
      place.kind === "gone" ? (streams.archives.of(streams.of(checkpoint)) ?? buffered) : undefined;
    const copy = isWhole ? buffered : onlyCopy;
    if (copy !== undefined) addResult(checkpoint, { kind: "compressed", ...copy }, findings);
  }
}

/** A truncated stream that has no copy continues with the end that the agent has in memory. Rejects with the signal's reason. */
export async function applyUnshippedEnds(
  findings: Findings,
  context: SourceContext,
  options: Abortable,
): Promise<void> {
  const { buffer } = context.deps.registry;
  const truncated = [...findings.scanResults.values()].flatMap(({ checkpoint, place, logPath }) => {
    if (place.kind !== "gone" || checkpoint?.truncatedBy === undefined) return [];
    const isSure = !findings.racedPaths.has(logPath) && context.owns(checkpoint);
    return isSure && buffer.maySaveEnd(checkpoint) ? checkpoint : [];
  });
  if (truncated.length > 0) await untilAborted(buffer.saveEnds(truncated), options);
  for (const checkpoint of truncated) {
    const copy = buffer.copies.copyOf(checkpoint);
    if (copy !== undefined) addResult(checkpoint, { kind: "compressed", ...copy }, findings);
  }
}

function reportUnreadable({ candidates, scanResults }: Findings, { problems }: SourceContext): void {
  const unreadable = new Map<string, Problem>();
  const logPaths = new Set<string>();
  for (const { origin, classification, path, logPath } of candidates) {
    if (origin.kind !== "unreadable" || classification?.kind === "other") continue;
    unreadable.set(path, origin.problem);
    logPaths.add(logPath);
  }
  problems.replace("relative ", unreadable);
  // A missing stream may be in the unreadable file.
  for (const result of scanResults.values()) {
    if (result.place.kind === "gone" && logPaths.has(result.logPath))
      scanResults.set(result.key, { ...result, place: { kind: "unknown" } });
  }
}

function addFileResult(
  { path, stats, logPath }: Candidate,
  checkpoint: Checkpoint | undefined,
  { scanResults }: Findings,
): void {
  const key = fileKeyOf(stats);
  const isMatched = scanResults.get(key)?.isMatched === true;
  scanResults.set(key, { key, logPath, checkpoint, place: { kind: "moved", path, stats }, isMatched });
}

/** The result for a stream that has no plain file. */
export function addResult(checkpoint: Checkpoint, place: Place, { scanResults }: Findings): void {
  scanResults.set(checkpoint.id, {
    key: checkpoint.id,
    logPath: checkpoint.path,
    checkpoint,
    place,
    isMatched: false,
  });
}

interface Coverage {
  readonly signal: AbortSignal;
  /** The scan went beyond the glob, so a closed stream without a result no longer exists. */
  readonly hasSearched: boolean;
  /** False if the glob may match more files than the scan has found. */
  readonly isComplete: boolean;
  /** The streams whose paths the scan has covered. By default, all. */
  readonly covered?: readonly Stream[];
}

/** Updates the location and order of each stream. Returns the results of the closed streams. */
export async function applyLocations(
  { scanResults }: Findings,
  streams: Streams,
  coverage: Coverage,
): Promise<ReadonlyMap<Stream, ScanResult>> {
  const { deps, timing } = streams.context;
  const slice = new TimeSlice(deps.clock);
  // Known streams come first, so that new ones are placed among current ages.
  for (const stream of coverage.covered ?? [...streams.all]) {
    // Hundreds of deleted files may be open. Only a search, which a new config also starts, can learn more about them.
    if (!coverage.hasSearched && stream.location === "unlinked" && stream.isOpen && !stream.isMatched)
      continue;
    // The stream may have moved to another file, and then has a result under another key.
    const own = scanResults.get(stream.key);
    updateKnown(stream, own && streams.find(own.key, own.checkpoint) === stream ? own : undefined, {
      streams,
      coverage,
    });
    if (slice.isOver) await slice.yieldTurn(coverage);
  }

  const closed = new Map<Stream, ScanResult>();
  const taken = new Set<string>();
  const { startsAtEnd } = streams.context;
  // Archives have no true creation time, so they are placed last.
  const { plain = [], archives = [] } = Object.groupBy(scanResults.values(), ({ place }) =>
    place.kind === "compressed" ? "archives" : "plain",
  );
  for (const result of [...plain, ...archives]) {
    const { key, checkpoint, isMatched } = result;
    const known = streams.find(key, checkpoint);
    // A poll during the scan may have removed the checkpoint.
    if (
      known?.isOpen === true ||
      (checkpoint !== undefined && deps.checkpoints.get(checkpoint.id) !== checkpoint)
    )
      continue;
    const stream =
      known?.key === key && known.logPath === result.logPath ? known : locate(known, result, streams);
    // A log that another entry has followed continues, also in the file that a rotation has put at its path since.
    if (
      startsAtEnd &&
      isMatched &&
      "stats" in result.place &&
      ![...deps.checkpoints.ofPath(result.logPath)].some(wasAtPath)
    )
      stream.skipTo ??= Number(result.place.stats.size);
    closed.set(stream, result);
    if (result.place.kind === "taken") taken.add(result.logPath);
    if (slice.isOver) await slice.yieldTurn(coverage);
  }
  if (coverage.hasSearched) {
    for (const stream of [...streams.all])
      if (!closed.has(stream) && isObsolete(stream, coverage)) streams.remove(stream);
    streams.awaitHandovers(taken, deps.clock.monotonicMs());
  }
  if (taken.size > 0) timing.nextSearchMs = 0;
  return closed;
}

function updateKnown(
  stream: Stream,
  result: ScanResult | undefined,
  { streams, coverage }: { readonly streams: Streams; readonly coverage: Coverage },
): void {
  const file = streams.files.get(stream);
  const isHandedOver = file !== undefined && file.checkpoint.entry !== streams.context.entry.path;
  stream.isLeaving = isHandedOver || streams.context.isForeign(stream.logPath);
  const { state, startsAtEnd, lastClose, isInFlight, checkpoint } = stream;
  const isOwedArchive = checkpoint !== undefined && isSelectedArchive(checkpoint);
  // The stream may have got its place from a scan that a rotation overtook, so it is added again.
  if (
    coverage.hasSearched &&
    state === "pending" &&
    !(startsAtEnd || lastClose || isInFlight || isOwedArchive)
  )
    streams.remove(stream);
  else if (result !== undefined) {
    if (result.logPath === stream.logPath) locate(stream, result, streams);
    if (file !== undefined && "stats" in result.place)
      noteScannedSize(file, Number(result.place.stats.size), streams);
  } else if (file !== undefined) {
    const atPath = coverage.isComplete ? undefined : statOf(stream.logPath);
    if (atPath !== undefined && fileKeyOf(atPath) === stream.key) return;
    if (stream.isActive) streams.dispatch(file.checkpoint, { kind: "located", at: "rotated" });
    stream.isMatched = false;
    const writtenMs = file.isAbandoned ? file.mtimeMs : msOf(file.stamp().mtimeNs);
    if (writtenMs !== stream.age.writtenMs) stream.age = { ...stream.age, writtenMs };
  } else if (coverage.hasSearched) stream.age = UNKNOWN_AGE;
}

/** The file may be truncated before its next poll, so poll it now or remember the size. */
function noteScannedSize(file: OpenFile, size: number, streams: Streams): void {
  if (file.paddedTo !== undefined) return;
  if (file.failedReads > 0) streams.dispatch(file.checkpoint, { kind: "unreadable", size });
  const { pacing, deps } = streams.context;
  const hasNewLines = size > file.size && pacing.readsAtOnce(file, deps.clock.monotonicMs());
  if (file.failedReads > 0 ? size < file.size : hasNewLines) file.pollAt(0);
}

const LOCATIONS = { live: "active", moved: "rotated", copying: "rotated", compressed: "archived" } as const;

/** Adds the stream of a scan result, or brings it up to date. */
function locate(known: Stream | undefined, result: ScanResult, streams: Streams): Stream {
  const { checkpoint, place, key, logPath } = result;
  // Nearly every result is of an active file that is still open.
  if (place.kind === "live" && known?.isActive === true && known.isOpen) return known;
  const { clock, registry } = streams.context.deps;
  if (known !== undefined && known.key !== key) registry.descriptors.withdraw(known.key);
  // A stream in flight changes its path only after its acknowledgments.
  const isNew = known === undefined || (known.logPath !== logPath && !known.isInFlight);
  if (isNew && known !== undefined) streams.remove(known);
  const stream = isNew ? streams.add({ checkpoint, key, logPath }) : known;
  if (isNew && known !== undefined) stream.lastClose = known.lastClose;
  if (stream.key !== key) Object.assign(stream, { key, lastClose: undefined });

  const wasActive = stream.isActive;
  const wasInOrder = stream.isOpen || stream.hasOrder;
  const at = "stats" in place ? LOCATIONS[place.kind] : undefined;
  if (stream.checkpoint === undefined) stream.moveTo(at ?? "missing", clock.monotonicMs());
  else if (at !== stream.location)
    streams.dispatch(stream.checkpoint, at ? { kind: "located", at } : { kind: "vanished" });
  stream.isMatched = result.isMatched;
  stream.waitsAsCopy = place.kind === "copying" && place.mayBeOwnLog && stream.checkpoint === undefined;
  stream.age = { ...ageOf(result), firstEvent: checkpoint && streams.names.firstEvents.get(checkpoint) };
  const isBack = stream.isActive && !wasActive;
  if (isBack && stream.state === "lingering") stream.become("reading", clock.monotonicMs());
  if (isNew || isBack || (!wasInOrder && stream.hasOrder)) stream.path.insert(stream);
  return stream;
}

/** Call this for a stream without a result. One that was truncated during the scan has none yet. */
function isObsolete(
  { isInFlight, startsAtEnd, checkpoint, location }: Stream,
  { isComplete }: Coverage,
): boolean {
  const awaitsSearch = location === "missing" && checkpoint?.truncatedBy !== undefined;
  return !isInFlight && !awaitsSearch && (isComplete || !startsAtEnd);
}

/** Closes the blind window of each path that the search was sure of. `atMs` is when the scan started. */
export function applySearched({ scanResults, racedPaths }: Findings, atMs: number, streams: Streams): void {
  for (const stream of streams.all) {
    const { key, logPath, checkpoint, isOpen } = stream;
    if (checkpoint === undefined || racedPaths.has(logPath) || !endPendingSearch(stream, streams)) continue;
    const { place, isMatched = false, checkpoint: scanned } = scanResults.get(key) ?? {};
    // The file was truncated during the scan, which opens another blind window.
    if (scanned !== undefined && scanned !== checkpoint) continue;
    if (place?.kind === "moved" && isAtRest(checkpoint, place, atMs))
      streams.dispatch(checkpoint, { kind: "ended" });
    if (!isOpen && !isMatched && (isDone(checkpoint) || place?.kind !== "compressed")) continue;
    const isAtPath = place?.kind === "live" && logPath === checkpoint.path;
    streams.dispatch(checkpoint, {
      kind: "searched",
      isAtPath,
      atMs: isAtPath ? comparedAtMs(checkpoint, place, atMs) : atMs,
    });
  }
}

/** Returns false if this search started too early for the stream, so that another one has to follow. */
function endPendingSearch(stream: Stream, { files, context: { timing } }: Streams): boolean {
  if (stream.pendingSearch === undefined) return true;
  const { fromScan, waitsUntilMs } = stream.pendingSearch;
  const waiting = waitsUntilMs === undefined ? undefined : files.get(stream);
  if (timing.scans < fromScan) {
    if (waiting !== undefined) timing.searchSoon();
    return false;
  }
  stream.pendingSearch = undefined;
  waiting?.pollAt(0);
  return true;
}

/** A scan does not read. If the file was written since its content was compared, it may have had other streams since then. */
function comparedAtMs(checkpoint: Checkpoint, { stats }: NamedFile, scannedAtMs: number): number {
  if (!isWrittenUnseen(checkpoint, msOf(stats.mtimeNs))) return scannedAtMs;
  return Math.max(checkpoint.seenAtMs, Math.min(scannedAtMs, checkpoint.writtenAtMs ?? 0));
}

/** Whether a rotated file is fully shipped, and unchanged since its rename. Deleting it then loses nothing. */
function isAtRest(checkpoint: Checkpoint, { path, stats }: NamedFile, nowMs: number): boolean {
  const isShipped = Number(stats.size) === checkpoint.offset && checkpoint.seen <= checkpoint.offset;
  return path !== checkpoint.path && isShipped && nowMs - msOf(stats.ctimeNs) >= ROTATE_QUIET_MS;
}

/**
 * Removes the checkpoints of streams that are shipped and deleted. One stays while it marks the start of a blind window, or
 * while an archive of it may appear, which would otherwise look like a missed file. The pruner removes those after a day.
 */
export function forgetFinished(findings: Findings, steps: readonly Step[], streams: Streams): void {
  const { owners, registry, checkpoints } = streams.context.deps;
  const finished = steps.flatMap(({ scanResult: { place, checkpoint, logPath } }) => {
    const isDeleted =
      place.kind === "gone" || (place.kind === "compressed" && checkpoint?.isCompressed !== true);
    if (checkpoint === undefined || !isDeleted || !isDone(checkpoint) || findings.racedPaths.has(logPath))
      return [];
    // Only its checkpoint shows that a copy in the disk buffer is shipped.
    if (registry.buffer.copies.endOf(checkpoint) > 0) return [];
    // Another pod may mount the volume again.
    if (checkpoint.presence === "missing" && isInPersistentVolume(logPath)) return [];
    return streams.context.owns(checkpoint) && !streams.isInFlight(checkpoint) ? checkpoint : [];
  });
  finished.sort((a, b) => b.seenAtMs - a.seenAtMs);
  const obsolete = finished.filter((checkpoint, newer) => {
    const { path, truncatedBy, archiveKey, presence, account } = checkpoint;
    const atPath = streams.path(path)?.streams ?? [];
    const marksWindow = atPath.length > 1 && atPath.at(-1)?.isActive !== true;
    // Unless a poll saw the deletion, the file may have been moved far away and may come back. 0.1.0 stored only its loss.
    const wasDeleted = presence === "deleted" && account.lossesUnknown === 0;
    // An `app.log.1` from before its entry has that path, and `app.log.2.gz` isn't named after it.
    const wasRotatedEarlier = () =>
      checkpoint.birthtimeNs !== 0n &&
      Math.floor(msOf(checkpoint.birthtimeNs)) <= (checkpoints.appliedAtMs(checkpoint.entry) ?? 0) &&
      likelyActivePaths(path).some((log) => checkpoints.hasPath(log));
    // A catch-all entry doesn't search for the archives of another entry's log.
    const mayHaveArchive = () =>
      findings.archivedPaths.has(path) ||
      wasRotatedEarlier() ||
      owners.logsBehindCatchAll(path).length > 0 ||
      isInFolderOfOtherEntry(checkpoint, streams.context);
    const isNeeded = truncatedBy === undefined && (!wasDeleted || marksWindow || mayHaveArchive());
    // A standby that has the file open would ship it again without its checkpoint.
    const isOpenElsewhere = checkpoint.mayHaveWriter === true || registry.lateWrites.isWatching(checkpoint);
    return newer >= FINISHED_KEPT_MAX || (!isNeeded && archiveKey === undefined && !isOpenElsewhere);
  });
  for (const checkpoint of obsolete)
    if (!isInEmptyContainerFolder(checkpoint.path)) streams.dispatch(checkpoint, { kind: "forgotten" });
}

/** Once a directory symlink is switched, another entry may match the old target. Only the checkpoint tells it that an archive there is shipped. */
function isInFolderOfOtherEntry(checkpoint: Checkpoint, context: SourceContext): boolean {
  return (
    checkpoint.folder !== undefined &&
    context.deps.owners.entryCount > 1 &&
    context.isForeign(logPathInFolder(checkpoint))
  );
}
