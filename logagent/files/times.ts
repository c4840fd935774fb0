import { isCompressedName } from "../../base/patterns/rotated-names.ts";
import type { Checkpoint, FileIdentity } from "../state/checkpoints/checkpoint.ts";

/**
 * The kernel's file times advance in steps of at most this length: 10 ms at 100 Hz, plus the caller's scheduling delay.
 * Two changes within one step look like one.
 */
export const KERNEL_TICK_MS = 20;

export const NS_PER_MS = 1_000_000n;
export const NS_PER_SECOND = 1_000_000_000n;

/** Some compressors round the modification time to seconds. zip rounds it to two seconds. */
export const MTIME_ROUNDING_NS = 2_000_000_000n;

/** Node and Python pass file times as floating-point seconds, which are accurate to about a microsecond. */
const UTIMES_ERROR_MS = 0.002;

/**
 * A file may have grown and been read for this long after its checkpoint's `seenAtMs`. The margin is wide, because it also
 * covers rounded times, and an archive that misses it is shipped again in full.
 */
const SEEN_LATER_NS = 30_000_000_000n;

/** A compressed file that was written this recently may not be complete yet. */
const WRITING_MS = 10_000;

/** A closed file need not be reopened while these values stay the same. */
export type FileStamp = Readonly<Record<"size" | "mtimeNs" | "ctimeNs" | "birthtimeNs", bigint>>;

export type FileTimes = Pick<FileStamp, "birthtimeNs" | "mtimeNs">;

/** A file under one of its names. */
export interface NamedFile {
  readonly path: string;
  readonly stats: FileIdentity & FileStamp;
  /** Set if its content is compressed, although its name doesn't show that. */
  readonly hidesCompression?: true;
}

export function isArchive({ path, hidesCompression }: Omit<NamedFile, "stats">): boolean {
  return hidesCompression ?? isCompressedName(path);
}

/** Distinguishes a file from all others, including an earlier one with the same inode number. */
export function fileKeyOf({ dev, ino, birthtimeNs }: FileIdentity): string {
  // `join` makes a flat string. A template literal would retain its parts, for every file.
  return [dev, ino, birthtimeNs].join(":");
}

/** Converts a file time to milliseconds, rounded as in a stat without `bigint`. Other rounding would look like a change. */
export function msOf(ns: bigint): number {
  return Number(ns / NS_PER_SECOND) * 1000 + Number(ns % NS_PER_SECOND) / Number(NS_PER_MS);
}

export function sameStamp(a: FileStamp, b: FileStamp): boolean {
  // One of the stamps may have no creation time.
  const isSameBtime = a.birthtimeNs === b.birthtimeNs || a.birthtimeNs === 0n || b.birthtimeNs === 0n;
  return a.size === b.size && a.mtimeNs === b.mtimeNs && a.ctimeNs === b.ctimeNs && isSameBtime;
}

/** A rename updates the ctime, but not the mtime. */
export function wasRenamed({ mtimeNs, ctimeNs }: FileStamp): boolean {
  return ctimeNs > mtimeNs;
}

/** Like {@link wasRenamed}, but not for logrotate's `create`, which sets a new file's owner at once. A first write would hide that ctime. */
export function showsRename(stats: FileStamp): boolean {
  return stats.size > 0n ? wasRenamed(stats) : msOf(stats.ctimeNs - stats.mtimeNs) > KERNEL_TICK_MS;
}

/** The creation time, or the mtime if the file system has no creation times. */
export function createdNs({ birthtimeNs, mtimeNs }: FileTimes): bigint {
  return birthtimeNs === 0n ? mtimeNs : birthtimeNs;
}

/** The last write to an archive's original, or a later time. Most compressors preserve the mtime. */
export function lastWriteNs(archive: FileTimes): bigint {
  return keepsMtime(archive) ? archive.mtimeNs : createdNs(archive);
}

/** Whether a compressor may still be writing the archive. */
export function mayBeGrowing(archive: FileTimes, wallMs: number): boolean {
  return !keepsMtime(archive) && wallMs - msOf(archive.mtimeNs) < WRITING_MS;
}

/** Whether the compressor preserved the original's mtime. If not, the mtime is the time of compression. */
export function keepsMtime({ birthtimeNs, mtimeNs }: FileTimes): boolean {
  return mtimeNs < birthtimeNs;
}

/**
 * Whether the times allow the archive to be a copy of `file`. A job may write the same log every night, so only the times tell
 * its logs apart. `hasGrown`: the file was written after it was compressed.
 */
export function timesFitFile(
  archive: FileTimes,
  file: { readonly mtimeNs: bigint; readonly ctimeNs: bigint; readonly nlink: bigint },
  { hasGrown }: { readonly hasGrown: boolean },
): boolean {
  if (keepsMtime(archive)) {
    const sinceNs = file.mtimeNs - archive.mtimeNs;
    if (sinceNs < -MTIME_ROUNDING_NS) return false;
    if (hasGrown || sinceNs <= MTIME_ROUNDING_NS) return true;
    // logrotate uses the log's mtime from before the rotation. A copy, or a line written on reopening, has a later one.
    if (archive.birthtimeNs < file.mtimeNs) return false;
  }
  // A compressor deletes the original only after it has compressed it.
  return file.nlink > 0n || archive.birthtimeNs <= file.ctimeNs;
}

/**
 * Whether the times allow the archive to be a copy of a checkpoint's missing file. `hasMore`: it has more bytes than the
 * checkpoint saw. `mayBeCopy`: that file was never seen at the log's path.
 */
export function timesFitCheckpoint(
  archive: FileTimes,
  checkpoint: Pick<Checkpoint, "birthtimeNs" | "seenAtMs" | "writtenAtMs" | "writes">,
  { hasMore, mayBeCopy = false }: { readonly hasMore: boolean; readonly mayBeCopy?: boolean },
): boolean {
  if (hasMtimeOf(archive, checkpoint)) return true;
  const { birthtimeNs, seenAtMs, writtenAtMs, writes } = checkpoint;
  const writtenNs = lastWriteNs(archive);
  const isClockSetBack = msOf(birthtimeNs - MTIME_ROUNDING_NS) > seenAtMs;
  // logrotate gives a compressed copy the time of the log, which may have been idle long before it was copied. An archive may be
  // written into an older file, so its creation time rules nothing out.
  if (archive.mtimeNs + MTIME_ROUNDING_NS < birthtimeNs && !isClockSetBack)
    return mayBeCopy && archive.birthtimeNs >= birthtimeNs;
  if (hasMore || !keepsMtime(archive)) return true;
  // Every byte was seen, so the last write is no later than the last poll. For a stream that has ended, its exact time is known.
  if (writes !== "expected" && writtenAtMs !== undefined)
    return writtenNs <= BigInt(writtenAtMs) * NS_PER_MS + MTIME_ROUNDING_NS;
  return writtenNs <= BigInt(Math.floor(seenAtMs)) * NS_PER_MS + SEEN_LATER_NS;
}

/**
 * Whether the archive has the mtime that the checkpoint last saw. This works even if the clock has changed since. The checkpoint
 * rounds it up to a millisecond, and a compressor may round it up or down.
 */
export function hasMtimeOf(
  { mtimeNs }: FileTimes,
  { writtenAtMs }: Pick<Checkpoint, "writtenAtMs">,
): boolean {
  if (writtenAtMs === undefined) return false;
  const earlierMs = writtenAtMs - msOf(mtimeNs);
  return earlierMs >= -UTIMES_ERROR_MS && earlierMs <= 1 + UTIMES_ERROR_MS;
}
