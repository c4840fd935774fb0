import type { Checkpoint, FileIdentity } from "../../../state/checkpoints/checkpoint.ts";

/**
 * The kernel's file times advance in steps of at most this length: 10 ms at 100 Hz, plus the caller's scheduling delay.
 * Two changes within one step look like one.
 */
export const KERNEL_TICK_MS = 20;

/** The kernel gives times in nanoseconds. */
export const NS_PER_MS = 1_000_000n;
const NS_PER_SECOND = 1_000_000_000n;

/** Some compressors round the modification time to seconds. zip rounds it to two seconds. */
const MTIME_ROUNDING_NS = 2_000_000_000n;

/**
 * A file may have grown and been read for this long after the `seenAtMs` of its checkpoint. SEEN_LATE_MS in same-file.ts covers the same
 * delay. This margin is wider: it also covers rounded times, and a copy that misses it is shipped again as a whole.
 */
const SEEN_LATER_NS = 30_000_000_000n;

/** A compressed file that was written this recently may not be complete yet. */
const WRITING_MS = 10_000;

/** A closed file needs no second look while these values stay the same. */
export type FileStamp = Readonly<Record<"size" | "mtimeNs" | "ctimeNs" | "birthtimeNs", bigint>>;

export type FileTimes = Pick<FileStamp, "birthtimeNs" | "mtimeNs">;

/** A file under one of its names. */
export interface NamedFile {
  readonly path: string;
  readonly stats: FileIdentity & FileStamp;
}

/** Tells a file from all others, and from an earlier one with the same inode number. */
export function fileKeyOf({ dev, ino, birthtimeNs }: FileIdentity): string {
  // A template would keep each of its parts alive, for each file.
  return [dev, ino, birthtimeNs].join(":");
}

/** A time of the kernel in milliseconds, rounded as in a stat without `bigint`. Another rounding would look like a change of the file. */
export function msOf(ns: bigint): number {
  return Number(ns / NS_PER_SECOND) * 1000 + Number(ns % NS_PER_SECOND) / Number(NS_PER_MS);
}

export function sameStamp(a: FileStamp, b: FileStamp): boolean {
  // One of the stamps may have no birth time.
  const isSameBtime = a.birthtimeNs === b.birthtimeNs || a.birthtimeNs === 0n || b.birthtimeNs === 0n;
  return a.size === b.size && a.mtimeNs === b.mtimeNs && a.ctimeNs === b.ctimeNs && isSameBtime;
}

/** A rename updates the ctime, but not the mtime. */
export function wasRenamed({ mtimeNs, ctimeNs }: FileStamp): boolean {
  return ctimeNs > mtimeNs;
}

/** The birth time of a file. Falls back to the modification time if the file system keeps no birth times. */
export function createdNs({ birthtimeNs, mtimeNs }: FileTimes): bigint {
  return birthtimeNs === 0n ? mtimeNs : birthtimeNs;
}

/** The time of the last write to the content, or a later time. Most compressors preserve the modification time. */
export function lastWriteNs(archive: FileTimes): bigint {
  return keepsMtime(archive) ? archive.mtimeNs : createdNs(archive);
}

/** May a program still be writing it? */
export function mayBeGrowing(archive: FileTimes, wallMs: number): boolean {
  return !keepsMtime(archive) && wallMs - msOf(archive.mtimeNs) < WRITING_MS;
}

/** Did the compressor preserve the modification time of the original? If not, it is the time of the compression. */
export function keepsMtime({ birthtimeNs, mtimeNs }: FileTimes): boolean {
  return mtimeNs < birthtimeNs;
}

/**
 * Can the compressed file be a copy of `file`, which is still open or has a name? A program may write the same log each night,
 * so only the times tell its logs apart. `hasGrown`: the file was written to after the compression.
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
    // logrotate hands on the time that the log had before the rotation. A copy of it is younger, and so is a line at the reopening.
    if (archive.birthtimeNs < file.mtimeNs) return false;
  }
  // A compressor deletes the original only after it has compressed it.
  return file.nlink > 0n || archive.birthtimeNs <= file.ctimeNs;
}

/**
 * Can it be a copy of a checkpoint's file, which is gone? `hasMore`: it has more bytes than were seen of that file. `mayBeCopy`: no look saw
 * that file at the log's path.
 */
export function timesFitCheckpoint(
  archive: FileTimes,
  checkpoint: Pick<Checkpoint, "birthtimeNs" | "seenAtMs" | "writtenAtMs" | "isResting">,
  { hasMore, mayBeCopy = false }: { readonly hasMore: boolean; readonly mayBeCopy?: boolean },
): boolean {
  if (hasMtimeOf(archive, checkpoint)) return true;
  const { birthtimeNs, seenAtMs, writtenAtMs, isResting } = checkpoint;
  const writtenNs = lastWriteNs(archive);
  // logrotate gives a compressed copy the time of the log, which may have been idle long before it was copied.
  if (writtenNs + MTIME_ROUNDING_NS < birthtimeNs) return mayBeCopy && archive.birthtimeNs >= birthtimeNs;
  if (hasMore || !keepsMtime(archive)) return true;
  // The whole content was seen, so its last write cannot be later than that look. Of a file at rest, that write is known.
  if (isResting === true && writtenAtMs !== undefined)
    return writtenNs <= BigInt(writtenAtMs) * NS_PER_MS + MTIME_ROUNDING_NS;
  return writtenNs <= BigInt(Math.floor(seenAtMs)) * NS_PER_MS + SEEN_LATER_NS;
}

/** Has the compressor kept the time of the last write that was seen? This holds also if the clock was set since. */
export function hasMtimeOf(
  { mtimeNs }: FileTimes,
  { writtenAtMs }: Pick<Checkpoint, "writtenAtMs">,
): boolean {
  return Math.ceil(msOf(mtimeNs)) === writtenAtMs;
}
