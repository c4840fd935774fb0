import { type BigIntStats, closeSync, fstatSync } from "node:fs";
import type { Abortable } from "../../../../base/async/abort.ts";
import { errorCode, errorMessage, unlessSystemError } from "../../../../base/errors.ts";
import { statOpenFile } from "../../../../base/fs/file-stats.ts";
import {
  isCompressedName,
  likelyActivePaths,
  unambiguousActivePaths,
  withLowerCounters,
} from "../../../../base/patterns/rotated-names.ts";
import { type Problem, problem } from "../../../../conf/diagnostics/problems.ts";
import { decompress, isCompressed, whyUnreadable } from "../../../files/decompress.ts";
import { digestOfFile } from "../../../files/digest.ts";
import { isText } from "../../../files/formats.ts";
import { contentOf, FINGERPRINT_BYTES } from "../../../files/hash.ts";
import { hasUnstableInodes } from "../../../files/mounts.ts";
import { type OpenedFile, openAgain } from "../../../files/open.ts";
import { bytesAt, type FileBytes, isNoise, lastLineStart, Probe } from "../../../files/probe.ts";
import { fileErrorProblem } from "../../../files/problems.ts";
import { hasFile } from "../../../files/stat.ts";
import {
  fileKeyOf,
  hasMtimeOf,
  keepsMtime,
  lastWriteNs,
  mayBeGrowing,
  msOf,
  type NamedFile,
  sameStamp,
} from "../../../files/times.ts";
import { writtenSize } from "../../../files/zero-padding.ts";
import {
  type Checkpoint,
  hasEndedInPlace,
  identityOf,
  isDistinct,
  isDone,
  NO_BYTES,
} from "../../../state/checkpoints/checkpoint.ts";
import { pastOf } from "../../../state/checkpoints/stream-ids.ts";
import { observeEnd, sampleHead, truncate } from "../reader/check-content.ts";
import { checkWriteWhileClosed } from "../reader/same-size-write.ts";
import type { NewlyOpen } from "../registry/open-file.ts";
import type { Orphan } from "../registry/registry.ts";
import { isCertainlyRotated } from "../rotation/classify.ts";
import { headBeforeWindow } from "../rotation/findings.ts";
import { isOwedByEarlierEntry } from "../rotation/other-entries.ts";
import {
  isCopiedSince,
  isNamedLikeRotated,
  mayBeMatchedCopy,
  mayHaveCopy,
  startsLikeLog,
} from "../rotation/quick-search.ts";
import { ageOf } from "../stream/age.ts";
import { neverAtPathMs, wasAtPath } from "../stream/blind-window.ts";
import { acknowledgedPart, compare, continues, knownAtOpen, REPEAT_BYTES_MAX } from "../stream/compare.ts";
import type { ReadState, Stream } from "../stream/stream.ts";
import type { SourceContext } from "../task/context.ts";
import { createCheckpoint, createSuccessor, createUnseen, firstSample } from "../task/new-checkpoints.ts";
import type { Streams } from "../task/streams.ts";
import { warnIfMirrored } from "./mirrored-logs.ts";
import { reportSkippedArchive } from "./skipped-archives.ts";

/** The prefix of the subject of a problem with a rotated file. The problem ends when a search no longer tries that path. */
export const ABOUT_ROTATED = "moved to ";

/** The agent would ship these files if it could open them. Other files are refused on purpose. */
const ACCESS_PROBLEMS = new Set<Problem["code"]>([
  "file-permission-denied",
  "file-unreadable",
  "out-of-descriptors",
]);

/** The stream that a step found in its file, and that stream's next state. `changed`: the scan is out of date for its path. */
export interface StepResult {
  readonly stream: Stream;
  readonly state: Exclude<ReadState, "lingering"> | "changed";
}

/** A step that opens a file. */
export interface Opening {
  readonly stream: Stream;
  readonly file: NamedFile;
  /** False if the stream has to wait. Its file is then opened only to bring the checkpoint up to date. */
  readonly hasTurn: boolean;
  /** The scan may have missed an older stream, so the path's blind window stays open. */
  readonly isRaced: boolean;
  /** The task is wide, its file system has exact times, and a full kernel tick has passed since the scan saw the file. */
  readonly trustsStamp: boolean;
  /** The step is from an old plan, and is void if the file has changed at all. */
  readonly onlyIfUnchanged?: boolean;
}

/** Opens a plain file, and finds or creates its checkpoint. */
export function openPlain(opening: Opening, streams: Streams): StepResult {
  const { context } = streams;
  const { stream, file } = opening;
  const firstEvent = streams.names.at(file.path)?.firstEvent;
  const opened = openScanned(opening, streams);
  if ("state" in opened) return opened;
  let result: StepResult = { stream, state: "pending" };
  try {
    if (opening.onlyIfUnchanged === true && !sameStamp(opened.stats, file.stats))
      return { stream, state: "changed" };
    if (isOpenElsewhere(opening, context) || isOwedByEarlierEntry(file, context)) return result;
    result = resumePlain(opened, opening, streams);
    streams.noteArrival(result.stream.checkpoint, firstEvent);
    context.problems.clear(aboutOf(opening.stream, file));
  } catch (error) {
    if (errorCode(error) === undefined) throw error;
    const last = context.deps.registry.checkpointsOf(opened.stats).at(-1);
    if (last !== undefined) streams.dispatch(last, { kind: "unreadable", size: Number(opened.stats.size) });
    context.problems.set(aboutOf(stream, file), fileErrorProblem("read", file.path, error));
  } finally {
    if (result.state !== "reading") closeSync(opened.fd);
  }
  return result;
}

/** Decompresses an archive into the data directory, and opens that content. Rejects with the signal's reason. */
export async function openArchive(
  opening: Opening,
  checkpoint: Checkpoint,
  streams: Streams,
  { signal }: Abortable,
): Promise<StepResult> {
  const { context } = streams;
  const { checkpoints, clock } = context.deps;
  const { folder } = checkpoints;
  const { stream, file } = opening;
  const { path } = file;
  const opened = openScanned(opening, streams);
  if ("state" in opened) return opened;
  // Decompressing may take minutes.
  checkpoints.writeNewIds();
  let fd: number | undefined;
  try {
    const name = `unpacked-${checkpoint.id}`;
    fd = await decompress(opened.fd, { folder, name, endedAtNs: lastWriteNs(opened.stats), signal });
    context.problems.clear(aboutOf(stream, file));
    if (!context.owns(checkpoint)) return { stream, state: "pending" };
    // Lines that were written after the copy was made are in flight. The archive has nothing to add to them.
    if (fd !== undefined && stream.isInFlight && fstatSync(fd).size < stream.sentTo)
      return { stream, state: "pending" };
    if (fd === undefined || !continues(acknowledgedPart(checkpoint), contentOf(fd))) {
      const reason = (fd === undefined ? undefined : checkpoint.truncatedBy) ?? whyUnreadable(opened.fd);
      if (reason === "compressed, and damaged" && mayBeGrowing(opened.stats, clock.wallMs()))
        return { stream, state: "changed" };
      if (fd === undefined)
        context.logger.error({ path, file: checkpoint.id, reason }, "compressed file cannot be read");
      streams.dispatch(checkpoint, { kind: "archiveUnreadable", reason });
      return { stream, state: "closed" };
    }
    streams.dispatch(checkpoint, { kind: "opened", owner: context.ownerFor(checkpoint) });
    streams.dispatch(checkpoint, { kind: "archiveOpened", end: digestOfFile(fd, fstatSync(fd).size) });
    streams.open(stream, { probe: new Probe(fd), archiveMtimeMs: Number(opened.stats.mtimeMs) });
    context.logger.info(
      { path, file: checkpoint.id },
      checkpoint.isCompressed === true ? "reading compressed file" : "resuming in compressed file",
    );
    return { stream, state: "reading" };
  } catch (error) {
    if (signal.aborted || errorCode(error) === undefined) throw error;
    const reason = errorMessage(error);
    context.problems.set(aboutOf(stream, file), problem("decompression-failed", { path, folder, reason }));
    return { stream, state: "pending" };
  } finally {
    closeSync(opened.fd);
    if (fd !== undefined && !stream.isOpen) closeSync(fd);
  }
}

/** Opens a stream's copy in the disk buffer. */
export function openBuffered(
  { stream, file }: Opening,
  checkpoint: Checkpoint,
  streams: Streams,
): StepResult {
  const { context } = streams;
  const { copies } = context.deps.registry.buffer;
  try {
    const copy = copies.open(checkpoint, stream.sentTo);
    context.problems.clear(aboutOf(stream, file));
    if (copy === undefined) {
      context.logger.error({ path: file.path }, "a file in the disk buffer is damaged");
      copies.remove(checkpoint);
      return { stream, state: "changed" };
    }
    streams.dispatch(checkpoint, { kind: "opened", owner: context.ownerFor(checkpoint) });
    streams.dispatch(checkpoint, {
      kind: "bufferOpened",
      end: copy.end,
      reason: "gone while nobody held it",
    });
    if (copy.hasUnknownEnd)
      streams.dispatch(checkpoint, { kind: "bufferDamaged", from: copy.end.size, to: "unknown" });
    streams.open(stream, copy);
    context.logger.info({ path: checkpoint.path, file: checkpoint.id }, "resuming in the disk buffer");
    return { stream, state: "reading" };
  } catch (error) {
    if (errorCode(error) === undefined) throw error;
    context.problems.set(aboutOf(stream, file), fileErrorProblem("read", file.path, error));
    return { stream, state: "pending" };
  }
}

/** Resumes a nameless file that an earlier task left open. */
export function adoptOrphan({ file, checkpoint, logPath }: Orphan, streams: Streams): void {
  const { archiveMtimeMs, buffered } = file;
  const stats = statOpenFile(file.fd);
  // The old state of the file belongs to the checkpoint before any merge with the positions topic.
  const opened = { probe: new Probe(file.fd, stats), archiveMtimeMs, buffered, orphan: file };
  adoptNameless({ checkpoint, logPath, stats }, opened, streams);
}

/** Takes over the descriptor of a deleted or decompressed file. It waits until this scan has searched for older streams. */
export function adoptNameless(
  { checkpoint, logPath, stats }: Omit<Orphan, "file"> & Pick<NamedFile, "stats">,
  opened: NewlyOpen,
  streams: Streams,
): void {
  const isDecompressed = opened.archiveMtimeMs !== undefined;
  const known = streams.of(checkpoint);
  if (known !== undefined) streams.remove(known);
  const stream = streams.add({ checkpoint, key: isDecompressed ? checkpoint.id : fileKeyOf(stats), logPath });
  stream.age = ageOf({
    checkpoint,
    place: { kind: isDecompressed ? "compressed" : "moved", path: logPath, stats },
  });
  streams.dispatch(checkpoint, { kind: "opened", owner: streams.context.ownerFor(checkpoint) });
  streams.dispatch(checkpoint, { kind: "located", at: isDecompressed ? "archived" : "rotated" });
  stream.path.insert(stream);
  streams.awaitSearch(stream, { waits: true, fromScan: streams.context.timing.scans });
  streams.open(stream, opened).isDeleted = !isDecompressed;
}

/** If the file cannot be opened, the reason is among the task's problems. */
function openScanned({ stream, file }: Opening, streams: Streams): OpenedFile | StepResult {
  const { context } = streams;
  const { clock, registry } = context.deps;
  const opened = openAgain({ ...file, logPath: stream.logPath }, context.openLimits);
  if (opened.kind !== "gone") streams.names.opened(file.path);
  if (opened.kind !== "refused") return opened.kind === "open" ? opened : { stream, state: "changed" };
  // Its loss record has made a gap, so no problem needs to hold the watermark.
  const isWrittenOff =
    !stream.isMatched && stream.checkpoint?.presence === "missing" && isDone(stream.checkpoint);
  if (isWrittenOff && opened.problem.code === "path-not-allowed") return { stream, state: "closed" };
  context.problems.set(aboutOf(stream, file), opened.problem);
  if (!stream.isActive || ACCESS_PROBLEMS.has(opened.problem.code)) rememberUnopened(stream, file, streams);
  if (opened.problem.code !== "out-of-descriptors") return { stream, state: "pending" };
  registry.descriptors.exhausted(clock.monotonicMs());
  stream.lacks = "descriptor";
  return { stream, state: "queued" };
}

/** A file may be deleted before it can be opened. Only a checkpoint gets that loss reported. */
function rememberUnopened({ isActive, skipTo, logPath }: Stream, file: NamedFile, streams: Streams): void {
  const { context } = streams;
  const { path, stats } = file;
  const size = Number(stats.size);
  const known = context.deps.registry.checkpointsOf(stats).at(-1);
  if (known !== undefined) {
    if (known.isCompressed !== true) streams.dispatch(known, { kind: "unreadable", size });
  } else if (!isActive) createUnseen({ ...file, logPath }, { fingerprint: NO_BYTES, seen: size }, context);
  else if ((size > 0 || skipTo !== undefined) && !isCompressedName(path)) {
    const times = { seenAtMs: context.deps.clock.wallMs(), writtenAtMs: Math.ceil(msOf(stats.mtimeNs)) };
    const offset = skippedBytes(skipTo, size);
    const empty = { fingerprint: NO_BYTES, tail: NO_BYTES, offset, seen: offset };
    const checkpoint = createCheckpoint({ ...identityOf(stats), path: logPath, ...empty, ...times }, context);
    if (skipTo === undefined)
      streams.dispatch(checkpoint, { kind: "unwatched", sinceMs: neverAtPathMs(stats) });
    streams.dispatch(checkpoint, { kind: "unreadable", size });
  }
}

/** How much of a file `from: end` skips. If it is smaller than when the entry began, it was truncated, and its lines are new. */
function skippedBytes(skipTo: number | undefined, size: number): number {
  return skipTo === undefined || size < skipTo ? 0 : skipTo;
}

function aboutOf({ isMatched }: Stream, { path }: NamedFile): string {
  return isMatched ? path : `${ABOUT_ROTATED}${path}`;
}

function isOpenElsewhere({ file: { path, stats }, stream }: Opening, context: SourceContext): boolean {
  const { registry } = context.deps;
  const isOpen =
    registry.isOpenElsewhere(stats, context) ||
    registry.checkpointsOf(stats).some((checkpoint) => registry.isBusyElsewhere(checkpoint, context));
  // After a rename, the other entry only finishes the file.
  const hasOtherName = ({ path: other }: Checkpoint) => other === path || hasFile(other, stats);
  if (isOpen && stream.isMatched && registry.checkpointsOf(stats).some(hasOtherName)) {
    const reason = "another entry ships the same file under another name";
    context.problems.set(path, problem("entries-overlap", { path, more: 0, reason }));
  }
  return isOpen;
}

function resumePlain(
  { fd, stats, path: realPath }: OpenedFile,
  opening: Opening,
  streams: Streams,
): StepResult {
  const { context } = streams;
  const { checkpoints, registry } = context.deps;
  const { file, isRaced } = opening;
  const { isActive, skipTo } = opening.stream;
  const before = registry.checkpointsOf(stats);
  const last = before.at(-1);
  const logPath =
    isActive && holdsMatchedCopy(fd, last, context) ? undefined : pathOfNewStream(opening, last);
  const wasBlank = before.every(({ fingerprint }) => fingerprint.length === 0);
  const checkedMtimeMs = last?.writtenAtMs ?? Math.ceil(msOf(file.stats.mtimeNs));
  const formerHead = headBeforeWindow({ checkpoint: last });
  const lastSeenMs = last?.leftAtMs ?? last?.seenAtMs;
  const probe = new Probe(fd, stats);
  const found = recognize({ probe, stats, path: file.path, logPath, skipTo }, context);
  const { checkpoint, isCompared } = found;
  const isKnown = checkpoint !== undefined && before.includes(checkpoint);

  opening.stream.skipTo = undefined;
  const stream = checkpoint === undefined ? opening.stream : streams.successorOf(opening.stream, checkpoint);
  const awaitsCopy =
    found.replaced.filter((one) =>
      endReplaced(one, { successor: checkpoint, isKnown, path: file.path }, streams),
    ).length > 0;
  if (checkpoint === undefined) {
    if (logPath === undefined) return { stream, state: "changed" };
    if (isCompressed(fd)) reportSkippedArchive(file, probe, context);
    stream.lastClose = { stamp: stats, grownAtMs: 0, flushAtMs: Number.POSITIVE_INFINITY };
    // The lines of a shredded file may be in an archive that the scan has skipped.
    return { stream, state: awaitsCopy || !isActive ? "changed" : "closed" };
  }

  if (isKnown) {
    if (checkpoint.leftAtMs === undefined) checkWriteWhileClosed(checkpoint, probe, streams);
    const opened = { path: file.path, dev: stats.dev, size: probe.size, mtimeMs: probe.mtimeMs };
    streams.dispatch(checkpoint, { kind: "opened", owner: context.ownerFor(checkpoint), file: opened });
    checkpoints.touch(checkpoint);
  }
  // `shred` finally empties the file.
  const isEmptied = !isKnown && last !== undefined && probe.size === 0;
  if (isEmptied && isCertainlyRotated(file.path, stream)) streams.dispatch(checkpoint, { kind: "ended" });
  if (last === undefined && isActive) warnIfMirrored(stream, probe, streams);
  streams.noteDirectory(checkpoint, realPath);
  // No hash shows whether a file that was empty has had other streams since. Undefined: the directory does not tell either.
  let isCopied: boolean | undefined = false;
  const mayRepeat = isKnown && (checkpoint.seen <= REPEAT_BYTES_MAX || checkpoint.seen === probe.size);
  if (isActive && (wasBlank || mayRepeat) && isCompared) {
    if (isKnown && wasBlank) observeHead(probe, writtenSize(probe, probe.size), checkpoint, streams);
    const isWritten = Math.ceil(msOf(statOpenFile(fd).mtimeNs)) !== checkedMtimeMs;
    isCopied = isWritten && isCopiedSince(checkpoint, checkedMtimeMs, context);
    if (!wasBlank) isCopied ??= false;
  }
  if (isCopied !== false || (last === undefined ? isRaced || !isActive : isRaced && isActive))
    streams.dispatch(checkpoint, { kind: "unwatched", sinceMs: lastSeenMs ?? neverAtPathMs(checkpoint) });
  const isInWrongPath = !isKnown && logPath !== stream.logPath;
  if (isInWrongPath) streams.remove(stream);
  // The sizes that were seen may be those of the copied stream.
  if (isCopied === true && !wasBlank) streams.awaitSearch(stream, { waits: false, formerHead });
  if (isCopied === true) return { stream, state: "changed" };

  const sizeSeen = Math.max(Number(file.stats.size), probe.size, checkpoint.doubted ?? 0);
  if (isCompared && isKnown) observeSize({ probe, checkpoint, sizeSeen }, streams);
  if (!isCompared) streams.dispatch(checkpoint, { kind: "unreadable", size: sizeSeen });
  const hasChanged = awaitsCopy || isInWrongPath;
  if (opening.hasTurn && !hasChanged && (stream === opening.stream || !stream.isInFlight)) {
    // Under a stream of jobs, every long scan has such a file. If that counted as a race, no scan would ever be sure.
    if (isCopied === undefined)
      streams.awaitSearch(stream, { waits: streams.neighbors.mayHaveCopyOf(checkpoint), formerHead });
    const isStill =
      opening.trustsStamp && isCompared && checkpoint.fingerprint.length > 0 && sameStamp(stats, file.stats);
    const open = streams.open(stream, { probe, isStill });
    // The file may have been truncated between its stat and the read of its first bytes.
    if (isCompared) open.size = Math.min(open.size, checkpoint.seen);
    return { stream, state: "reading" };
  }
  if (isCompared) observeQueued(probe, checkpoint, streams);
  stream.lacks = opening.stream.lacks;
  return { stream, state: hasChanged || isCopied === undefined ? "changed" : "queued" };
}

/** Ends a stream that is no longer in its closed file. Returns true if a search has to look for its copy. */
function endReplaced(
  checkpoint: Checkpoint,
  {
    successor,
    isKnown,
    path,
  }: { readonly successor: Checkpoint | undefined; readonly isKnown: boolean; readonly path: string },
  streams: Streams,
): boolean {
  const { offset, seen, doubted = seen, birthtimeNs, writes } = checkpoint;
  if (successor !== undefined && !isDistinct(checkpoint) && doubted <= offset) {
    streams.dispatch(checkpoint, { kind: "forgotten" });
    return false;
  }
  // New lines in the same file show that it was in use after all.
  const wasInUse = successor !== undefined && birthtimeNs !== 0n && !hasEndedInPlace(checkpoint);
  if (wasInUse) streams.dispatch(checkpoint, { kind: "inUse" });
  // If the successor is known, an earlier run has already searched.
  const mayBeCopied = !isKnown && isDistinct(checkpoint) && mayHaveCopy(checkpoint, streams.context, path);
  const reason = streams.isInFlight(checkpoint) ? "rewritten in place" : "replaced while the agent was down";
  truncate(
    checkpoint,
    { reason, isComplete: writes !== "expected" && !wasInUse, mayBeCopied, successor },
    streams,
  );
  return mayBeCopied;
}

/** The path that a new stream in this file belongs to. Undefined: a search has to classify the file. */
function pathOfNewStream(
  { stream, file: { path, stats } }: Opening,
  last: Checkpoint | undefined,
): string | undefined {
  const { logPath, isActive, isMatched } = stream;
  if (isActive || last === undefined) return logPath;
  const isRotatedName = isCertainlyRotated(path, { logPath });
  // A copy or a finished file is overwritten by the next copy, or by a job that redacts it.
  const hasNoWriter = !wasAtPath(last) || (isDone(last) && last.leftAtMs !== undefined);
  if (isRotatedName) return hasNoWriter && last.seen > 0 ? undefined : logPath;
  // Without creation times, another program's file may have reused the inode.
  if (stats.birthtimeNs !== 0n) return logPath;
  return isMatched ? path : undefined;
}

/** Whether a script may have copied another log over the file of this one. Only a search can tell. */
function holdsMatchedCopy(fd: number, last: Checkpoint | undefined, context: SourceContext): boolean {
  if (last === undefined || !mayBeMatchedCopy(last, context)) return false;
  const head = unlessSystemError(() => bytesAt(fd, 0, FINGERPRINT_BYTES));
  return (
    head !== undefined &&
    startsLikeLog(head, { logs: unambiguousActivePaths(last.path), except: last }, context)
  );
}

/** Returns false if the first bytes have changed. */
function observeHead(probe: FileBytes, size: number, checkpoint: Checkpoint, streams: Streams): boolean {
  const head = sampleHead(probe, size, checkpoint);
  if (head !== undefined) streams.dispatch(checkpoint, { kind: "observed", ...head });
  return head !== undefined;
}

/** Reports the size of a reopened file, and any bytes that it has lost since it had `sizeSeen`. */
function observeSize(
  {
    probe,
    checkpoint,
    sizeSeen,
  }: { readonly probe: Probe; readonly checkpoint: Checkpoint; readonly sizeSeen: number },
  streams: Streams,
): void {
  const size = writtenSize(probe, probe.size);
  streams.dispatch(checkpoint, { kind: "observed", size: Math.max(size, sizeSeen) });
  // A file that has lost bytes that were sent has another stream. Its first poll finds that.
  if (size >= checkpoint.seen || size < Math.max(checkpoint.offset, checkpoint.furthest?.to ?? 0)) return;
  const paddedTo = size < probe.size ? probe.size : undefined;
  streams.dispatch(checkpoint, { kind: "shrank", size, sizeBefore: sizeSeen, read: checkpoint, paddedTo });
  streams.dispatch(checkpoint, { kind: "observed", size });
}

/** Hashes a file that is closed again to wait for its turn, so that a replacement is noticed later. */
function observeQueued(probe: Probe, checkpoint: Checkpoint, streams: Streams): void {
  const size = Math.min(writtenSize(probe, probe.size), checkpoint.seen);
  // Text may have replaced trailing zeros since the probe read them. A read error is reported when the file has its turn.
  const file = size < probe.size ? probe.fd : probe;
  unlessSystemError(
    () => observeHead(file, size, checkpoint, streams) && observeEnd(file, size, checkpoint, streams),
  );
  // A checkpoint without a creation time or a fingerprint fits any file. It stays only if no glob would find its bytes.
  if (!isDistinct(checkpoint) && (checkpoint.seen === 0 || checkpoint.leftAtMs === undefined))
    streams.dispatch(checkpoint, { kind: "forgotten" });
}

interface ProbedFile {
  readonly probe: Probe;
  readonly stats: BigIntStats;
  /** The name under which it was found. */
  readonly path: string;
  /** The path of a new checkpoint. Undefined: an unknown stream must not be shipped. */
  readonly logPath: string | undefined;
  readonly skipTo: number | undefined;
}

interface Recognition {
  /** Undefined if the file has no lines to ship: it is compressed, shredded, or another program's. */
  readonly checkpoint: Checkpoint | undefined;
  /** False if the file is unreadable, so that only its inode links it to the checkpoint. */
  readonly isCompared: boolean;
  /** The file's earlier streams. */
  readonly replaced: readonly Checkpoint[];
}

/**
 * Finds the checkpoint of a file's content, or creates one. An unreadable file gets one too if its identity is clear,
 * because it may be deleted before it can be read. Otherwise this throws what `read` throws.
 */
function recognize(file: ProbedFile, context: SourceContext): Recognition {
  const known = context.deps.registry.checkpointsOf(file.stats);
  const others = (own: Checkpoint | undefined) =>
    known.filter((one) => one !== own && one.isCompressed !== true && !isOfOtherFile(one, file, context));
  try {
    const checkpoint = byContent(file, known, context);
    return { checkpoint, isCompared: true, replaced: others(checkpoint) };
  } catch (error) {
    const checkpoint = errorCode(error) === undefined ? undefined : byIdentity(file, known, context);
    if (checkpoint === undefined) throw error;
    return { checkpoint, isCompared: !known.includes(checkpoint), replaced: others(checkpoint) };
  }
}

function byContent(
  file: ProbedFile,
  known: readonly Checkpoint[],
  context: SourceContext,
): Checkpoint | undefined {
  const { probe, stats, logPath } = file;
  const plain = known.filter(({ isCompressed }) => isCompressed !== true);
  const isRotated = () => file.path !== logPath || isNamedLikeRotated(file.path);
  const mayBeLines = isText(probe) || !(isCompressed(probe) || (isRotated() && isNoise(probe)));
  const fits = (one: Checkpoint) =>
    (mayBeLines ? isDistinct(one) : one.fingerprint.length > 0) &&
    continues(knownAtOpen(one), contentOf(probe, probe.size)) &&
    !maySkipNewLines(one, context);
  // A checkpoint that knows little fits many streams.
  const found = plain.toSorted((a, b) => b.offset - a.offset).find(fits);
  if (found !== undefined || !mayBeLines || logPath === undefined) return found;
  if (plain[0] !== undefined && stats.birthtimeNs !== 0n)
    return createSuccessor(plain[0], { fd: probe.fd, identity: stats }, context);
  const original = originalOf(file, logPath, context);
  const skipped = Math.max(skippedBytes(file.skipTo, probe.size), original?.offset ?? 0);
  const offset = skipped === 0 ? 0 : lastLineStart(probe, Math.min(skipped, writtenSize(probe, probe.size)));
  const nowMs = context.deps.clock.wallMs();
  const sample = firstSample({ path: logPath, probe, identity: stats }, { offset, nowMs });
  const past = original && pastOf(original, Math.min(offset, original.offset));
  return createCheckpoint({ ...sample, ...past }, context);
}

/**
 * The stream of the same log that a file is an exact copy of, as after a move to another disk. A job that prints the same lines
 * again leaves a later mtime.
 */
function originalOf(
  { probe, stats }: ProbedFile,
  logPath: string,
  { deps }: SourceContext,
): Checkpoint | undefined {
  if (!keepsMtime(stats)) return undefined;
  const isOriginal = (one: Checkpoint) =>
    one.offset > 0 && hasMtimeOf(stats, one) && compare(one, contentOf(probe, probe.size)) === "same";
  // A glob such as `app.log*` finds the copy under a name that its original has got later.
  return [logPath, ...withLowerCounters(logPath), ...likelyActivePaths(logPath)]
    .values()
    .flatMap((path) => deps.checkpoints.ofPath(path))
    .find(isOriginal);
}

function byIdentity(
  file: ProbedFile,
  [only, ...others]: readonly Checkpoint[],
  context: SourceContext,
): Checkpoint | undefined {
  const { probe, stats, logPath, path } = file;
  if (others.length > 0) return undefined;
  // Without creation times, another file may have reused the inode.
  if (only !== undefined && isDistinct(only))
    return stats.birthtimeNs === 0n || only.isCompressed === true ? undefined : only;
  if (logPath === undefined || isCompressedName(path)) return undefined;
  const options = { offset: 0, isReadable: false, nowMs: context.deps.clock.wallMs() };
  return createCheckpoint(firstSample({ path: logPath, probe, identity: stats }, options), context);
}

/** `from: end` may have set an offset in an unreadable file. No hash shows whether a `copytruncate` has followed. */
function maySkipNewLines(checkpoint: Checkpoint, context: SourceContext): boolean {
  const { offset, fingerprint, foundAtMs = 0 } = checkpoint;
  return offset > 0 && fingerprint.length === 0 && isCopiedSince(checkpoint, foundAtMs, context) === true;
}

/** The same inode number may be on another device, or at another path of a mount that generates its numbers. */
function isOfOtherFile(
  other: Checkpoint,
  { path, stats, logPath }: ProbedFile,
  { deps }: SourceContext,
): boolean {
  if (other.dev !== stats.dev) {
    // A reboot can change the device number. If that kept a replaced stream from ending, each search would wait for it.
    const isLeftToSearch = logPath === undefined && stats.birthtimeNs !== 0n;
    return logPath !== other.path && !isLeftToSearch;
  }
  if (stats.birthtimeNs !== 0n || other.path === path) return false;
  const mount = deps.scans.mounts.mountOf(path);
  return mount !== undefined && hasUnstableInodes(mount);
}
