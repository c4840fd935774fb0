import { readdirSync } from "node:fs";
import { join } from "node:path";
import { unlessSystemError } from "../../../../base/errors.ts";
import { statFile } from "../../../../base/fs/file-stats.ts";
import {
  isCompressedName,
  isNamedAfter,
  unambiguousActivePaths,
  withoutInnerCounter,
} from "../../../../base/patterns/rotated-names.ts";
import { folderMtimeNs, foldersOf, SUBFOLDERS_MAX } from "../../../files/directory-cache.ts";
import { beginsWithHash, contentOf, hashOf } from "../../../files/hash.ts";
import type { MountTable } from "../../../files/mounts.ts";
import { statOf } from "../../../files/stat.ts";
import { type FileStamp, hasMtimeOf, msOf, type NamedFile } from "../../../files/times.ts";
import { type Checkpoint, hasEndedInPlace, isWrittenUnseen } from "../../../state/checkpoints/checkpoint.ts";
import type { CheckpointStore } from "../../../state/checkpoints/checkpoint-store.ts";
import {
  isFuture,
  isWrittenAgain,
  lastAtPathMs,
  wasAtPath,
  withComparableTimes,
} from "../stream/blind-window.ts";
import { continues } from "../stream/compare.ts";
import type { SourceContext } from "../task/context.ts";

/** A copy is made right before its file is truncated. A large one takes this long at most. */
export const COPY_TAKES_MS = 600_000;
/** A matched file that starts like the active file is ignored for at least this long, in case a truncation follows. */
export const COPY_WAIT_MS = 60_000;

/** A larger directory is not read here, because thousands of its files may be truncated at once. The next search reads it once. */
const FOLDER_BYTES_MAX = 8n * 1024n;

/** Whether a truncated stream may have a copy, going only by names and times. */
export function mayHaveCopy(
  checkpoint: Checkpoint,
  context: SourceContext,
  nowAt = checkpoint.path,
): boolean {
  const { entry, deps } = context;
  const { buffer } = deps.registry;
  if (buffer.copies.copyOf(checkpoint) !== undefined || buffer.maySaveEnd(checkpoint)) return true;
  // If the file was renamed to another log's path, the copy is named after that.
  if (entry.rotated !== undefined || isOtherLog(nowAt, checkpoint, context)) return true;
  // `rotatelogs -n` has cycled back to its first name. The files beside it are separate logs.
  if (hasEndedInPlace(checkpoint) && isKnownLog(`${checkpoint.path}.1`, deps.checkpoints)) return false;
  // Without creation times, a copy may reuse the inode of any deleted file.
  const checkpointsOf = ({ stats }: NamedFile) =>
    stats.birthtimeNs === 0n ? [] : deps.registry.checkpointsOf(stats);
  const isCandidate = (file: NamedFile) =>
    mayBeCopyByTime(file.stats, withComparableTimes(checkpoint, deps.clock.wallMs())) &&
    (isCompressedName(file.path) ||
      checkpointsOf(file).every(
        (known) =>
          known !== checkpoint && (isWrittenAgain(known, file.stats) || isReplaced(known, file, context)),
      ));
  return someRotatedFile(checkpoint, isCandidate, deps.scans.mounts, nowAt) !== false;
}

/**
 * Whether a copy with a rotated name was made since `sinceMs`. A renamed log does not count. Undefined if only a full search
 * can tell.
 */
export function isCopiedSince(
  checkpoint: Checkpoint,
  sinceMs: number,
  { entry, deps }: SourceContext,
  counts: (copy: NamedFile) => boolean = () => true,
): boolean | undefined {
  const isFresh = ({ path, stats }: NamedFile) =>
    counts({ path, stats }) &&
    Math.ceil(copiedAtMs(stats)) >= sinceMs &&
    stats.ino !== checkpoint.ino &&
    !deps.registry.checkpointsOf(stats).some(wasAtPath);
  const isFound = someRotatedFile(checkpoint, isFresh, deps.scans.mounts);
  if (isFound === false && entry.rotated !== undefined) return undefined;
  // A copy adds a name to its directory. So does the log's own creation, which does not count.
  const isRecent = (changedNs = 0n) =>
    changedNs > checkpoint.birthtimeNs && Math.ceil(msOf(changedNs)) >= sinceMs;
  const hasNewName = (folder: string) => {
    const { folders } = deps.scans;
    const changedNs = folderMtimeNs(folder) ?? 0n;
    if (isRecent(changedNs) || folders.hasChanged(folder, changedNs)) return true;
    return folders.subfoldersOf(folder).some((one) => isRecent(folderMtimeNs(one)));
  };
  return isFound ?? (foldersOf(checkpoint).some(hasNewName) ? undefined : false);
}

/**
 * A glob such as `app.log*` matches an existing `app.log.1` as a log, although it may be a copy of `app.log`. Returns false once the
 * agent has seen a program log to the file, as `rotatelogs -n` does.
 */
export function mayBeMatchedCopy(checkpoint: Checkpoint, { deps }: SourceContext): boolean {
  const { path, birthtimeNs, writtenAtMs = 0, foundAtMs = 0 } = checkpoint;
  const hasWriter = writtenAtMs > Math.ceil(foundAtMs) || hasEndedInPlace(checkpoint);
  const isOfEntry = (log: string) =>
    [...deps.checkpoints.ofPath(log)].some(({ entry }) => entry === checkpoint.entry);
  return birthtimeNs !== 0n && !hasWriter && unambiguousActivePaths(path).some(isOfEntry);
}

/** Whether a file's first bytes are those of one of these logs, or of an earlier stream at its path. */
export function startsLikeLog(
  head: Buffer,
  { logs, except }: { readonly logs: readonly string[]; readonly except: Checkpoint },
  context: SourceContext,
): boolean {
  const isOfStream = (one: Checkpoint) =>
    one !== except && one.fingerprint.length > 0 && beginsWithHash(head, one.fingerprint);
  const isOfLog = (log: string) =>
    [...context.deps.checkpoints.ofPath(log)].some(isOfStream) ||
    context.startsWith(log, hashOf(head)) === true;
  return head.length > 0 && logs.some(isOfLog);
}

/** An older copy belongs to an earlier stream, even if it has the same bytes. */
export function mayBeCopyByTime(stats: FileStamp, checkpoint: Checkpoint): boolean {
  const createdMs = msOf(checkpoint.birthtimeNs);
  // The creation time says nothing if the clock was set back after it.
  const earliestMs = isFuture(createdMs, checkpoint.seenAtMs) ? 0 : createdMs;
  return (
    streamCopiedAtMs(stats, checkpoint) >= Math.max(earliestMs, lastAtPathMs(checkpoint) - COPY_TAKES_MS)
  );
}

/** When a copy was made. It may have been written into an older file. */
export function copiedAtMs({ birthtimeNs, mtimeNs, ctimeNs }: FileStamp): number {
  return Math.max(msOf(birthtimeNs || ctimeNs), msOf(mtimeNs));
}

/** When a stream was copied to a file. `cp -p` gives an older file the stream's mtime, so that only its ctime shows this. */
export function streamCopiedAtMs(stats: FileStamp, checkpoint: Checkpoint): number {
  const isOlderFile = stats.birthtimeNs !== 0n && stats.birthtimeNs < stats.mtimeNs;
  return isOlderFile && hasMtimeOf(stats, checkpoint) ? msOf(stats.ctimeNs) : copiedAtMs(stats);
}

/** Whether a file no longer has its checkpoint's bytes, or may be closed for that reason at its next poll. */
export function isReplaced(checkpoint: Checkpoint, file: NamedFile, context: SourceContext): boolean {
  const usage = context.deps.registry.fileOf(file.stats)?.usage;
  if (usage === "copied over" || (usage === "emptied" && file.stats.size > 0n)) return true;
  if (!isWrittenUnseen(checkpoint, msOf(file.stats.mtimeNs))) return false;
  return context.peek(file, ({ fd }) => continues(checkpoint, contentOf(fd))) === false;
}

/**
 * Whether a file that is named after the checkpoint's path, or after `nowAt`, passes the test. Undefined if a directory is too
 * large to read here.
 */
function someRotatedFile(
  checkpoint: Checkpoint,
  test: (file: NamedFile) => boolean,
  mounts: MountTable,
  nowAt = checkpoint.path,
): boolean | undefined {
  const logs = [...new Set([checkpoint.path, nowAt])].flatMap((path) =>
    [path].concat(mounts.linkTarget(path) ?? []),
  );
  let isComplete = true;
  const passes = (path: string) => {
    if (!logs.some((log) => isNamedAfter(path, { log }))) return false;
    const found = unlessSystemError(() => ({ stats: statFile(path) }));
    // If the name has just disappeared, the file is being rotated or compressed right now.
    return found !== undefined && (found.stats === undefined || test({ path, stats: found.stats }));
  };
  const isIn = (folder: string, depth: number): boolean => {
    if (mounts.refusalBehind(folder) !== undefined) return false;
    if ((statOf(folder)?.size ?? 0n) > FOLDER_BYTES_MAX) {
      isComplete = false;
      return false;
    }
    const entries = unlessSystemError(() => readdirSync(folder, { withFileTypes: true })) ?? [];
    if (entries.some((entry) => entry.isFile() && passes(join(folder, entry.name)))) return true;
    const below = depth === 0 ? [] : entries.filter((entry) => entry.isDirectory()).slice(0, SUBFOLDERS_MAX);
    return below.some(({ name }) => isIn(join(folder, name), depth - 1));
  };
  return foldersOf(checkpoint).some((folder) => isIn(folder, 1)) || (isComplete ? false : undefined);
}

/** Whether the entry matches a path, and it is not the name of a rotated file of the checkpoint's log. */
function isOtherLog(path: string, { path: log }: Checkpoint, context: SourceContext): boolean {
  return path !== log && context.matches(path) && !isNamedAfter(path, { log });
}

function isKnownLog(path: string, checkpoints: CheckpointStore): boolean {
  const stats = statOf(path);
  return stats !== undefined && checkpoints.find(stats).some((checkpoint) => checkpoint.path === path);
}

/** True for `app.log.1`, and for `app.1.log` beside an `app.log`. */
export function isNamedLikeRotated(path: string): boolean {
  const log = withoutInnerCounter(path);
  return unambiguousActivePaths(path).length > 0 || (log !== undefined && statOf(log) !== undefined);
}
