import { fstatSync } from "node:fs";
import { dirname } from "node:path";
import { unlessSystemError } from "../../../../base/errors.ts";
import { isNamedAfter, unambiguousActivePaths } from "../../../../base/patterns/rotated-names.ts";
import { folderMtimeNs } from "../../../files/directory-cache.ts";
import {
  contentOf,
  FINGERPRINT_BYTES,
  firstSize,
  hashAfterHole,
  hashBefore,
  hashUnlessHole,
  holdsBefore,
  longerHead,
  TAIL_BYTES,
} from "../../../files/hash.ts";
import { bytesAt, descriptorOf, type FileBytes, isNoise } from "../../../files/probe.ts";
import { wasRenamed } from "../../../files/times.ts";
import {
  type Checkpoint,
  hasEndedInPlace,
  isHole,
  isWrittenUnseen,
  type LossReason,
  NO_BYTES,
} from "../../../state/checkpoints/checkpoint.ts";
import type { OpenFile, Poll, Usage } from "../registry/open-file.ts";
import { headBeforeWindow } from "../rotation/findings.ts";
import {
  isCopiedSince,
  isNamedLikeRotated,
  mayBeMatchedCopy,
  mayHaveCopy,
  startsLikeLog,
} from "../rotation/quick-search.ts";
import { lastAtPathMs, wasAtPath } from "../stream/blind-window.ts";
import { continues, REPEAT_BYTES_MAX } from "../stream/compare.ts";
import { isIdle } from "../stream/idle-rule.ts";
import type { SourceContext } from "../task/context.ts";
import { createSuccessor } from "../task/new-checkpoints.ts";
import type { Streams } from "../task/streams.ts";
import { takeFilledHoles } from "./late-fills.ts";
import { checkPolledWrite } from "./same-size-write.ts";

/** A rotated file that has not grown for this long has no bytes that a poll has missed. */
export const ROTATE_QUIET_MS = 2_000;
/** A larger log is not shipped again if it keeps its size, because that may be a mere `touch -m`. */
const RESENT_BYTES_MAX = 1024 * 1024;

/** Compares a polled file with its stream, and reports what has happened to it. Throws what `read` throws. */
export function checkContent(file: OpenFile, poll: Poll, streams: Streams): void {
  const { stream, checkpoint } = file;
  const { isActive, location, logPath } = stream;
  // Some network file systems report a link count of zero for every file.
  if (file.isDeleted && (location === "rotated" || (isActive && file.statAt(logPath) === undefined)))
    streams.dispatch(checkpoint, { kind: "deleted" });
  if (file.usage === "overwritten" && !isActive && file.statAt(logPath) === undefined) {
    if (poll.touched) replaceStream(file, "rewritten in place", streams);
    return;
  }
  if (file.usage === "copied over") return;

  const isWritten = isWrittenUnseen(checkpoint, file.mtimeMs);
  // Between two polls, an empty file may have been filled, copied and truncated.
  const wasEmpty = checkpoint.seen === 0 && (file.size > 0 || isWritten);
  if (wasEmpty) streams.dispatch(checkpoint, { kind: "unwatched" });
  // So may a file that got the same bytes again: a header, or all that it had.
  const isSameSize = file.size === checkpoint.seen && file.size === checkpoint.statSize;
  const mayRepeat = isWritten && (isSameSize || checkpoint.seen <= REPEAT_BYTES_MAX);
  // The last search has explained all older files.
  const sinceMs = Math.max(checkpoint.writtenAtMs ?? 0, lastAtPathMs(checkpoint));
  const formerHead = headBeforeWindow({ checkpoint });

  const isRepeated = isWritten && isSameSize && isRepeatedByJob(file, streams.context);
  const reason = isRepeated ? "rewritten in place" : observePoll(file, poll, streams);
  if (reason !== undefined) {
    replaceStream(file, reason, streams);
    return;
  }
  if (poll.appended !== undefined) file.readAhead = poll;
  if (poll.touched)
    for (const from of takeFilledHoles(file)) streams.dispatch(checkpoint, { kind: "holeFilled", from });
  file.usage =
    file.usage === "emptied" && stream.isActive
      ? usageOfCopy(file, streams.context)
      : usageOf(file, poll.atMs);
  if (wasEmpty) file.size = checkpoint.seen;
  if (!wasEmpty && !(mayRepeat && stream.isActive)) return;
  const { context } = streams;
  const hasNewNames = (folder: string) =>
    context.deps.scans.folders.hasChanged(folder, folderMtimeNs(folder) ?? 0n);
  const isCopied = (wasEmpty || hasNewNames(dirname(logPath))) && isCopiedSince(checkpoint, sinceMs, context);
  if (isCopied === true) {
    streams.dispatch(checkpoint, { kind: "unwatched" });
    context.timing.searchSoon();
  }
  // Other files are read at once, because the truncation may be about to follow.
  const waits = wasEmpty && (isCopied ?? streams.neighbors.mayHaveCopyOf(checkpoint));
  streams.awaitSearch(stream, { waits, formerHead });
}

/** Ends the stream of a truncated or rewritten file, and starts a new one. Throws what `read` throws, before the switch. */
export function replaceStream(file: OpenFile, reason: LossReason, streams: Streams): void {
  const { context } = streams;
  const { checkpoint: before, usage } = file;
  const nextUsage = usageAfterReplacement(file, reason, streams);
  const isOverwrite = nextUsage === "overwritten";
  const noise = isOverwrite ? hashBefore(file.fd, file.size) : NO_BYTES;
  const wasIdle = usage === "in use" && isIdle(before, context.deps.clock.wallMs());
  const isJob = isStartedOverByJob(file, context);
  const wasQuiet = wasIdle || isJob || wasAtRest(file);
  const hasLeftPath = isRotated(file);
  if (wasIdle) streams.dispatch(before, { kind: "ended", isCyclic: true });
  const successor = createSuccessor(before, { fd: file.fd, identity: before }, context);
  const { path } = file;
  for (const checkpoint of [before, successor]) streams.noteDirectory(checkpoint, path);

  if (isOverwrite)
    streams.dispatch(successor, { kind: "skipped", tail: successor.seen === file.size ? noise : NO_BYTES });
  // `shred` finally empties the file.
  else if (successor.seen === 0 && hasLeftPath) streams.dispatch(successor, { kind: "ended" });
  if (isOverwrite && usage !== "overwritten")
    context.logger.info(
      { path: before.path, file: before.id, bytes: file.size },
      "rotated file was overwritten; its new content is not shipped",
    );

  const mayBeCopied = usage !== "overwritten" && mayHaveCopy(before, context, path);
  // If no poll saw a byte of the stream, its copy is shipped as a stream of its own.
  const isComplete = wasQuiet || (mayBeCopied && before.seen === 0 && file.failedReads === 0);
  file.usage = nextUsage;
  streams.switchTo(file, successor);
  truncate(before, { reason, isComplete, mayBeCopied, successor }, streams);
  // Its next run must be read at once too.
  if (isJob) streams.dispatch(successor, { kind: "predecessorTruncated" });
  if (mayBeCopied) streams.awaitSearch(file.stream, { waits: true });
}

interface Truncation {
  readonly reason: LossReason;
  readonly isComplete: boolean;
  /** False if the quick search has ruled out a copy. The rest of the stream is then reported as lost at once. */
  readonly mayBeCopied: boolean;
  readonly successor: Checkpoint | undefined;
}

/** Separates a stream from its file, and starts the search for a copy. */
export function truncate(
  checkpoint: Checkpoint,
  { reason, isComplete, mayBeCopied, successor }: Truncation,
  streams: Streams,
): void {
  streams.dispatch(checkpoint, { kind: "truncated", reason, isComplete, size: successor?.seen ?? 0 });
  if (successor !== undefined && (!isComplete || checkpoint.followsTruncation === true))
    streams.dispatch(successor, { kind: "predecessorTruncated" });
  if (!mayBeCopied) {
    streams.writeOff(checkpoint);
    return;
  }
  // The file may have had other streams between these two.
  if (successor !== undefined)
    streams.dispatch(successor, { kind: "unwatched", sinceMs: checkpoint.leftAtMs ?? checkpoint.seenAtMs });
  streams.context.timing.searchSoon();
}

/** Returns a reason if the file has another stream. Otherwise reports its size. */
function observePoll(file: OpenFile, poll: Poll, streams: Streams): LossReason | undefined {
  const { checkpoint, cursor, size } = file;
  // A job's next run may begin like the one that waits in memory.
  const isNextRun = size < checkpoint.seen && streams.context.deps.registry.buffer.ends.hasAll(checkpoint);
  if (isNextRun || size < Math.max(cursor.offset, cursor.sentTo)) return "truncated below what was read";
  // A read may have seen more than the poll before it.
  const sizeBefore = Math.max(poll.sizeBefore, checkpoint.doubted ?? 0);
  const reportShrinking = () => {
    if (size >= Math.max(sizeBefore, checkpoint.seen)) return;
    const paddedTo = size < poll.sizeBefore && file.failedReads === 0 ? undefined : file.paddedTo;
    streams.dispatch(checkpoint, { kind: "shrank", size, sizeBefore, read: cursor, paddedTo });
  };
  try {
    const isShreddedUnseen =
      poll.touched && checkpoint.fingerprint.length === 0 && size > 0 && isShredded(file);
    if (
      isShreddedUnseen ||
      (poll.touched && !continues(cursor.known, poll.appended ?? contentOf(file.fd, size)))
    )
      return "rewritten in place";
  } catch (error) {
    // The file may have grown again by the time that it is readable.
    reportShrinking();
    throw error;
  }
  // The unfinished last line may have been completed in place.
  if (poll.touched && !file.hasUnread) cursor.rewind();
  reportShrinking();
  if (
    !poll.touched &&
    size === checkpoint.seen &&
    checkpoint.fingerprint.length >= Math.min(size, FINGERPRINT_BYTES)
  )
    return undefined;
  try {
    const head = sampleHead(file.fd, size, checkpoint);
    if (head === undefined) return "rewritten in place";
    const { fingerprint, furthest } = head;
    const stat = checkPolledWrite(file, poll.atMs, streams);
    streams.dispatch(checkpoint, { kind: "observed", size: head.size, fingerprint, furthest, stat });
    return undefined;
  } catch (error) {
    // The first bytes are unreadable, and nothing suggests that they have changed.
    streams.dispatch(checkpoint, { kind: "observed", size });
    throw error;
  }
}

/**
 * The size of a file, and its fingerprint if that can be extended. The file may wait long, and only its hashes would show
 * a replacement. Undefined if its first bytes have changed. Throws what `read` throws.
 */
export function sampleHead(
  file: FileBytes,
  size: number,
  { fingerprint: known }: Checkpoint,
): ({ readonly size: number } & Pick<Checkpoint, "fingerprint" | "furthest">) | undefined {
  if (known.length === FINGERPRINT_BYTES && !isHole(known)) return { size, fingerprint: known };
  const length = Math.min(size, FINGERPRINT_BYTES);
  const fingerprint = length > known.length ? longerHead(file, known, length) : known;
  if (fingerprint === undefined) return undefined;
  const hashes = { fingerprint, ...hashAfterHole(file, fingerprint, size) };
  if (known.length > 0) return { size, ...hashes };
  // The file may have been truncated since its stat.
  return {
    size: firstSize(file, fingerprint, fingerprint.length < length ? fingerprint.length : size),
    ...hashes,
  };
}

/** Hashes the end of a file that has to wait, so that a replacement is noticed later. Throws what `read` throws. */
export function observeEnd(file: FileBytes, size: number, checkpoint: Checkpoint, streams: Streams): void {
  const { fingerprint, furthest } = checkpoint;
  if (size <= (furthest?.to ?? 0)) return;
  // Text may still replace a hole, unless the stream starts with it.
  const tail = isHole(fingerprint) ? hashBefore(file, size) : hashUnlessHole(file, size);
  // After a truncation these bytes belong to the next stream, and no copy of this one would match their hash.
  if (
    tail.length === Math.min(size, TAIL_BYTES) &&
    !isHole(tail) &&
    holdsBefore(descriptorOf(file), fingerprint, fingerprint.length)
  )
    streams.dispatch(checkpoint, { kind: "observed", size: 0, furthest: { to: size, tail } });
}

function usageOf(file: OpenFile, nowMs: number): Usage {
  if (file.stream.isActive || !hasRotatedName(file)) return "in use";
  return nowMs - file.grownAtMs >= ROTATE_QUIET_MS ? "at rest" : "rotated";
}

/** Throws what `read` throws, unless the file has shrunk: that shows its replacement without a read. */
function usageAfterReplacement(file: OpenFile, reason: LossReason, { context }: Streams): Usage {
  const decide = (): Usage => {
    if (isShredded(file)) return "overwritten";
    if (file.usage !== "overwritten" && mayGetCopies(file, context)) return usageOfCopy(file, context);
    return reason === "rewritten in place" && isOverwritten(file) ? "overwritten" : "in use";
  };
  return reason === "rewritten in place" ? decide() : (unlessSystemError(decide) ?? "in use");
}

/** Whether a script may copy a log to this file: it is named after the log, and the agent has never seen it at that path. */
function mayGetCopies(file: OpenFile, context: SourceContext): boolean {
  const { checkpoint, stream } = file;
  if (file.path === undefined || checkpoint.birthtimeNs === 0n || hasSecondName(file)) return false;
  return stream.isActive
    ? mayBeMatchedCopy(checkpoint, context)
    : !wasAtPath(checkpoint) && hasRotatedName(file);
}

/** Lines that the log is not known to have had are shipped from this file, because the next copy may soon replace them. */
function usageOfCopy({ fd, checkpoint, stream }: OpenFile, context: SourceContext): Usage {
  const head = bytesAt(fd, 0, FINGERPRINT_BYTES);
  // `cp` may have just begun. But an active file may be a log after all, and must keep a checkpoint.
  if (head.length === 0) return stream.isActive ? "emptied" : "copied over";
  const logs = stream.isActive ? unambiguousActivePaths(stream.logPath) : [stream.logPath];
  return startsLikeLog(head, { logs, except: checkpoint }, context) ? "copied over" : "in use";
}

/** Whether a file was rotated before it was rewritten. It then has no new lines: it was shredded or redacted. */
function isOverwritten(file: OpenFile): boolean {
  const wasRotated = file.usage !== "in use";
  // If it was renamed after the write, it may have been back at its path.
  const mayHaveReturned = () => isWrittenUnseen(file.checkpoint, file.mtimeMs) && wasRenamed(file.stamp());
  return wasRotated && hasRotatedName(file) && !hasSecondName(file) && !mayHaveReturned();
}

/** Whether it is a rotated file with random bytes. The glob may have first matched it under its rotated name. */
function isShredded(file: OpenFile): boolean {
  if (!isNoise(file.fd)) return false;
  const { path } = file;
  return path === undefined || isRotated(file) || isNamedLikeRotated(path);
}

/** Whether inotify shows that nothing was written between the last poll and a truncation. */
function isStartedOverByJob(file: OpenFile, { deps }: SourceContext): boolean {
  return (
    deps.registry.overwrites.followsSingleOpen(file) && deps.scans.mounts.showsChangesIn(file.path ?? "")
  );
}

/** Whether a log that was written without growing has got a job's output again. The hashes don't show changes in its middle. */
function isRepeatedByJob(file: OpenFile, context: SourceContext): boolean {
  if (file.size === 0 || file.size > RESENT_BYTES_MAX || file.paddedTo !== undefined) return false;
  // An append that was blocked during the poll has its event by now, but also its bytes.
  const isWritten = context.deps.registry.overwrites.isWrittenAfterSingleOpen(file) && !file.hasChanged();
  return isWritten && isStartedOverByJob(file, context);
}

/** Whether the last poll saw all that the file had before it changed. */
function wasAtRest(file: OpenFile): boolean {
  const { usage, stream, checkpoint } = file;
  if (usage === "overwritten" || (stream.isActive && hasEndedInPlace(checkpoint))) return true;
  return usage === "at rest" && isRotated(file) && !hasSecondName(file);
}

/** Asks the kernel, because the file may have moved back to its path since the last scan. */
function isRotated(file: OpenFile): boolean {
  return file.isDeleted || hasRotatedName(file);
}

/** A file with a second name may be the active file of another log. */
function hasSecondName({ fd }: OpenFile): boolean {
  return fstatSync(fd).nlink > 1;
}

function hasRotatedName({ path, stream }: OpenFile): boolean {
  return path !== undefined && isNamedAfter(path, { log: stream.logPath });
}
