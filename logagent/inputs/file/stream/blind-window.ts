import { isCompressedName } from "../../../../base/patterns/rotated-names.ts";
import {
  createdNs,
  type FileStamp,
  KERNEL_TICK_MS,
  msOf,
  type NamedFile,
  NS_PER_MS,
} from "../../../files/times.ts";
import {
  type Checkpoint,
  type FileIdentity,
  isDone,
  isWrittenUnseen,
} from "../../../state/checkpoints/checkpoint.ts";
import { REPEAT_BYTES_MAX } from "./compare.ts";

/** The clock of a file server may be this far ahead of the agent's. */
const CLOCK_SKEW_MAX_MS = 10_000;
/** After the clock was set back, files created this recently count as new. */
const CLOCK_CHANGE_MS = 3_600_000;

/**
 * The start of a path's blind window, in milliseconds since the Unix epoch, or undefined if it has none. In a blind window,
 * streams may have come and gone at the path unobserved. Only a file created in it can be a rotated file that the agent
 * missed.
 *
 * The window opens when a known file was last seen at the path, and closes when a search has found everything created since.
 * It is derived from the checkpoints, so it survives a crash.
 */
export function blindSinceMs(path: {
  /** The checkpoints of the files that were first found at the path. */
  readonly checkpoints: readonly Checkpoint[];
  /** The checkpoint of the file that is there now, if it has one. */
  readonly active: Checkpoint | undefined;
  /** The active file has had a write that may hide a truncation, and no search has followed. See {@link mayHideTruncation}. */
  readonly isWrittenUnwatched: boolean;
  /** Since when an entry has covered the path. */
  readonly coveredSinceMs: () => number | undefined;
  readonly nowMs: number;
}): number | undefined {
  const { checkpoints, active, isWrittenUnwatched } = path;
  const seen = checkpoints.filter(wasAtPath);
  // A truncation leaves no trace in a file that was empty, or had only the header that every stream starts with.
  const mayBeTruncated = active?.seen === 0 || isWrittenUnwatched;
  if (active !== undefined && seen.includes(active) && active.leftAtMs === undefined && !mayBeTruncated)
    return undefined;
  const starts = seen.map(successorsOwedFromMs);
  // Times from before the clock was set back don't count if there is a later one.
  const comparable = starts.filter((ms) => !isFuture(ms, path.nowMs));
  if (seen.length > 0)
    return (comparable.length > 0 ? comparable : starts).reduce((a, b) => Math.max(a, b), 0);
  const coveredMs = path.coveredSinceMs();
  if (coveredMs !== undefined) return Math.floor(coveredMs) - KERNEL_TICK_MS;
  // With exactly-once delivery, a lost data directory may leave only a rotated file's position, and no time for the entry.
  const rotated = checkpoints.filter(
    ({ committed, isCompressed }) => committed !== undefined && isCompressed !== true,
  );
  return rotated.length === 0 ? undefined : Math.max(...rotated.map(neverAtPathMs));
}

/** Whether an active file may have been truncated and got its known bytes again since the last search. */
export function mayHideTruncation(
  checkpoint: Checkpoint,
  { stats }: NamedFile,
  { isOpen, nowMs }: { readonly isOpen: boolean; readonly nowMs: number },
): boolean {
  const mtimeMs = msOf(stats.mtimeNs);
  const isWritten = isWrittenUnseen(checkpoint, mtimeMs);
  // Between two polls, a large file doesn't get all its bytes again and more.
  if (checkpoint.seen > REPEAT_BYTES_MAX)
    return isWritten && (!isOpen || Number(stats.size) === checkpoint.seen);
  return isWritten || (mtimeMs >= lastAtPathMs(checkpoint) && !isFuture(mtimeMs, nowMs));
}

/**
 * Whether an archive has an mtime that the active file had before its last write. logrotate gives a compressed copy the mtime of
 * the log, which may have been idle since long before the blind window.
 */
export function mayBeArchiveOf(
  { path, stats }: NamedFile,
  checkpoint: Checkpoint,
  active: NamedFile,
): boolean {
  const { startedAtMs = Number.POSITIVE_INFINITY, writtenAtMs = Number.POSITIVE_INFINITY } = checkpoint;
  const isOfStream = Math.ceil(msOf(stats.mtimeNs)) >= Math.floor(Math.min(startedAtMs, writtenAtMs));
  return isCompressedName(path) && isOfStream && stats.mtimeNs < active.stats.mtimeNs;
}

/** Whether a file was written after it had been fully shipped. */
export function isWrittenAgain(checkpoint: Checkpoint, { mtimeNs }: FileStamp): boolean {
  return isDone(checkpoint) && isWrittenUnseen(checkpoint, msOf(mtimeNs));
}

/** Whether a finished copy was written again, as by the next `cp app.log app.log.1`. Its size may be the same. */
export function isCopyWrittenAgain(checkpoint: Checkpoint, stats: FileStamp): boolean {
  return !wasAtPath(checkpoint) && isWrittenAgain(checkpoint, stats);
}

/** Whether the agent saw the file at its log's path, and not only after rotation. */
export function wasAtPath(checkpoint: Checkpoint): boolean {
  const { isCompressed, leftAtMs = Number.POSITIVE_INFINITY } = checkpoint;
  return (
    isCompressed !== true &&
    (leftAtMs > neverAtPathMs(checkpoint) || isFuture(msOf(checkpoint.birthtimeNs), leftAtMs))
  );
}

/** The `leftAtMs` of a file that was never seen at its path: a time before its creation. */
export function neverAtPathMs({ birthtimeNs }: FileIdentity): number {
  return Number(birthtimeNs / NS_PER_MS) - 1;
}

/** The latest time at which the file was certainly still at its path, by the kernel's coarse clock. */
export function lastAtPathMs({ birthtimeNs, seenAtMs, leftAtMs }: Checkpoint): number {
  const atMs = Math.floor(leftAtMs ?? seenAtMs) - KERNEL_TICK_MS;
  // If a file was seen long before its creation, the clock was set back in between.
  return isFuture(msOf(birthtimeNs), atMs) ? atMs : Math.max(atMs, msOf(birthtimeNs));
}

/** Like {@link lastAtPathMs}, but no file is owed that came and went while the log was excluded. */
export function successorsOwedFromMs(checkpoint: Checkpoint): number {
  return Math.max(lastAtPathMs(checkpoint), (checkpoint.excludedUntilMs ?? 0) - KERNEL_TICK_MS);
}

/** For finding a stream's copy. After the clock was set back, a copy may have any time, so only its bytes count. */
export function withComparableTimes(checkpoint: Checkpoint, nowMs: number): Checkpoint {
  return isFuture(lastAtPathMs(checkpoint), nowMs)
    ? { ...checkpoint, leftAtMs: 0, foundAtMs: 0, birthtimeNs: 0n }
    : checkpoint;
}

/**
 * Whether a file was created at or after this time. An old log may be compressed or decompressed late, so its mtime must be
 * too.
 */
export function isCreatedSince({ stats }: NamedFile, sinceMs: number, nowMs: number): boolean {
  return isSince(msOf(createdNs(stats)), sinceMs, nowMs) && isSince(msOf(stats.mtimeNs), sinceMs, nowMs);
}

/** If `sinceMs` is in the future, the clock was set back, and any recent time may be later. */
export function isSince(ms: number, sinceMs: number, nowMs: number): boolean {
  return ms >= sinceMs || (isFuture(sinceMs, nowMs) && nowMs - ms < CLOCK_CHANGE_MS);
}

/** Whether a time is so long after the observation `atMs` that the clock was set back, or the two clocks differ. */
export function isFuture(ms: number, atMs: number): boolean {
  return ms - atMs > CLOCK_SKEW_MAX_MS;
}
