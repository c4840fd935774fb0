// A catch-all entry also matches the rotated files of another entry's log. That entry resumes in copies and archives, and ships the files that
// were rotated unseen, but not once a file has a checkpoint of its own. So the catch-all waits, and ships what the other entry does not claim.

import { basename, dirname } from "node:path";
import {
  isCompressedName,
  unambiguousActiveNames,
  unambiguousActivePaths,
  uncompressedPath,
  withLowerCounters,
} from "../../../../base/patterns/rotated-names.ts";
import { beginsWithHash, contentOf } from "../../../files/hash.ts";
import { hasFile, statOf } from "../../../files/stat.ts";
import { createdNs, hasMtimeOf, isArchive, msOf, type NamedFile, wasRenamed } from "../../../files/times.ts";
import { type Checkpoint, isDone, stableKeyOf } from "../../../state/checkpoints/checkpoint.ts";
import { isLastRun } from "../../stop-goal.ts";
import { isEditedCopyName } from "../discovery/name-log.ts";
import { EXCLUDED } from "../discovery/owners.ts";
import { blindSinceMs, isCreatedSince, mayHideTruncation } from "../stream/blind-window.ts";
import { acknowledgedPart, continues, REPEAT_BYTES_MAX } from "../stream/compare.ts";
import type { SourceContext } from "../task/context.ts";
import { hasStem } from "./declared-files.ts";
import { CHANGING, DUPLICATE, isCopyOfActive, type Origin, TRUNCATION_FOLLOWS_MS } from "./origins.ts";
import { COPY_TAKES_MS, COPY_WAIT_MS } from "./quick-search.ts";

const LINK_FOLLOWS_MS = 2_000;
const MAY_BE_COPY: Origin = { kind: "duplicate", mayBeOwnLog: true };

/**
 * Whether this is a catch-all entry, and the file is a renamed log that its own entry will find and finish. A file with a rotated name
 * stays with that entry, and so does an earlier target of its symlink. Any other may be in use as a log of its own.
 */
export function isOwedByEarlierEntry(
  { path, stats }: NamedFile,
  { entry, patterns, deps }: SourceContext,
): boolean {
  const { owners, registry } = deps;
  const checkpoint = owners.entryCount < 2 ? undefined : registry.checkpointsOf(stats).at(-1);
  if (checkpoint === undefined || [entry.path, EXCLUDED].includes(checkpoint.entry)) return false;
  if (checkpoint.presence !== "present") return false;
  const logs = owners.pathsOf(checkpoint.path);
  const isFormerTarget = () =>
    owners.earlierLinksTo(entry.path, path).some((link) => link === checkpoint.path);
  const isNamedAsRotated = () =>
    logs.some((log) => unambiguousActiveNames(basename(path)).includes(basename(log))) || isFormerTarget();
  if (isDone(checkpoint) && !isNamedAsRotated()) return false;
  const folders = [...logs.map(dirname), checkpoint.folder];
  // That entry searches only some subdirectories, but gives up an unfinished file that it does not find.
  const mayBeFound = !isDone(checkpoint) && folders.includes(dirname(dirname(path)));
  if (!folders.includes(dirname(path)) && !mayBeFound) return false;
  return (
    owners.ownerOf(checkpoint.path) === checkpoint.entry &&
    logs.some((log) => owners.matchesAnyAlias(patterns.path, log))
  );
}

/** For a file that holds no stream of this entry. Returns `own` unless the file holds another entry's stream, or waits because it may. */
export function foreignOriginOf(
  file: NamedFile,
  own: Origin & { readonly kind: "new" },
  context: SourceContext,
): Origin {
  const logs = context.matches(file.path) ? context.deps.owners.logsBehindCatchAll(file.path) : [];
  const mayBeUnseen = (log: string) =>
    mayWait(file, inDoubt(COPY_WAIT_MS, context), context) && isInBlindWindow(file, log, context);
  if (logs.some(mayBeUnseen)) return isArchive(file) ? CHANGING : MAY_BE_COPY;
  if (mayBeNextTarget(file, context) || mayBeEditedCopy(file, context)) return MAY_BE_COPY;
  const streams = foreignStreamsOf(file, context);
  if (streams.length === 0) return own;
  return (
    (isArchive(file) ? ofArchive(file, own.head, streams, context) : ofPlain(file, streams, context)) ?? own
  );
}

/** Whether {@link foreignOriginOf} may hold the file back. */
export function mayBeOfOtherEntry(file: NamedFile, context: SourceContext): boolean {
  return (
    context.deps.owners.logsBehindCatchAll(file.path).length > 0 ||
    mayBeNextTarget(file, context) ||
    mayBeEditedCopy(file, context) ||
    foreignStreamsOf(file, context).length > 0
  );
}

/** Its name doesn't tell which file it will replace. That may be an excluded log, or one that another entry redacts. */
function mayBeEditedCopy(file: NamedFile, context: SourceContext): boolean {
  const { entry, deps } = context;
  const hasOtherRules = (entry.excludePaths ?? []).length > 0 || deps.owners.entryCount > 1;
  if (!hasOtherRules || !isEditedCopyName(file.path) || !basename(entry.path).startsWith("*")) return false;
  return isWithin(appearedAtMs(file), inDoubt(COPY_WAIT_MS, context), context);
}

/** A program creates its next file first, and then switches its symlink. */
function mayBeNextTarget(file: NamedFile, context: SourceContext): boolean {
  if (isBehindSwitchedLink(file, context)) return true;
  const links = linksInSinkTo(file.path, context).toArray();
  if (links.length === 0) return false;
  const mayBeLinkedSoon = isWithin(appearedAtMs(file), LINK_FOLLOWS_MS, context);
  const isKnownTarget = context.isForeign(file.path);
  const wasJustLinked = () => links.some((link) => hasFile(link, file.stats));
  return mayBeLinkedSoon || isKnownTarget || wasJustLinked();
}

/** Whether an earlier entry's directory symlink leads to the file. The owners learn of a switch only at that entry's next scan. */
function isBehindSwitchedLink(
  { path, stats }: NamedFile,
  { entry, deps: { owners } }: SourceContext,
): boolean {
  return owners.aliases
    .throughSwitchedLinks(path)
    .some((link) => owners.isOwnedBefore(entry.path, link) && hasFile(link, stats));
}

/** Whether a symlink has given a new file to an earlier entry, which may still miss it. The link may have been switched again. */
export function awaitsLinkedEntry(path: string, context: SourceContext): boolean {
  const stats = linksInSinkTo(path, context).some(() => true) ? statOf(path) : undefined;
  if (stats === undefined || context.deps.registry.checkpointsOf(stats).length > 0) return false;
  return mayWait({ path, stats }, inDoubt(COPY_WAIT_MS, context), context);
}

/** Whether a new file has a second name in its directory that an earlier entry matches, as `rotatelogs -L` gives it. */
export async function isHardLinkedForEarlierEntry(
  { path, stats }: NamedFile,
  { entry, deps }: SourceContext,
): Promise<boolean> {
  const { owners, registry, scans } = deps;
  if (owners.entryCount < 2 || registry.checkpointsOf(stats).length > 0) return false;
  const { path: first = path, otherPaths = [] } =
    (await scans.folders.list(dirname(path))).files.get(stats.ino) ?? {};
  return [first, ...otherPaths].some(
    (name) => owners.isOwnedBefore(entry.path, name) && hasFile(name, stats),
  );
}

function linksInSinkTo(path: string, { entry, deps: { owners } }: SourceContext): IteratorObject<string> {
  return owners.earlierLinksTo(entry.path, path).filter((link) => owners.selects(link));
}

/** The streams that the sink's other entries have of the logs that a file may be a rotated file of. */
export function foreignStreamsOf({ path }: NamedFile, context: SourceContext): readonly Checkpoint[] {
  const { entry, deps } = context;
  const { owners, checkpoints } = deps;
  if (owners.entryCount < 2) return [];
  const isOther = (other: string) => other !== entry.path && owners.known(other) !== undefined;
  // A catch-all entry ships the rotated files from before the first start as logs of their own.
  const renumbered = isCompressedName(path) ? withLowerCounters(uncompressedPath(path)) : [];
  const links = isCompressedName(path) ? linksInSinkTo(uncompressedPath(path), context) : [];
  const byName = [...owners.formerLogsOf(entry.path, path), ...renumbered, ...links]
    .flatMap((log) => [...new Set([...owners.pathsOf(log), ...owners.aliases.throughSwitchedLinks(log)])])
    .flatMap((log) => [...checkpoints.ofPath(log)]);
  const declared = owners
    .rotatingTo(path)
    .filter(isOther)
    .flatMap((other) =>
      [...checkpoints.ofEntry(other)].filter((one) => other === one.path || hasStem(path, one.path)),
    );
  return [...byName.filter((one) => isOther(one.entry)), ...declared];
}

/** Whether the next search of the log's entry may ship the file as one that was rotated unseen. */
function isInBlindWindow(file: NamedFile, log: string, { deps }: SourceContext): boolean {
  const { checkpoints, registry, owners, clock } = deps;
  const stats = statOf(log);
  // Some programs write only to names with a suffix.
  if (stats === undefined && !wasRenamed(file.stats) && !isArchive(file)) return false;
  const nowMs = clock.wallMs();
  const active = stats && registry.checkpointsOf(stats).at(-1);
  const isWrittenUnwatched =
    stats !== undefined &&
    active !== undefined &&
    mayHideTruncation(active, { path: log, stats }, { isOpen: registry.fileOf(stats) !== undefined, nowMs });
  const sinceMs = blindSinceMs({
    checkpoints: owners.pathsOf(log).flatMap((alias) => [...checkpoints.ofPath(alias)]),
    active,
    isWrittenUnwatched,
    coveredSinceMs: () => checkpoints.appliedAtMs(owners.ownerOf(log) ?? EXCLUDED),
    nowMs,
  });
  return sinceMs !== undefined && isCreatedSince(file, sinceMs, nowMs);
}

function ofArchive(
  file: NamedFile,
  head: Buffer,
  streams: readonly Checkpoint[],
  context: SourceContext,
): Origin | undefined {
  const alike = streams.filter(({ fingerprint }) => beginsWithHash(head, fingerprint));
  // No search needs the archive of a stream that is finished or still open, so its checkpoint may not name the archive.
  const isOriginal = (one: Checkpoint) =>
    one.seen > 0 &&
    hasMtimeOf(file.stats, one) &&
    (isDone(one) || context.deps.registry.fileOf(one) !== undefined);
  if (streams.some(({ archiveKey }) => archiveKey === stableKeyOf(file.stats)) || alike.some(isOriginal))
    return DUPLICATE;
  const isNeeded = alike.some((one) => needsCopy(one, context));
  // Only the catch-all waits in doubt. Otherwise each entry could wait for the other.
  const mayBeClaimed = isNeeded || (alike.length > 0 && context.matches(uncompressedPath(file.path)));
  const waitMs = isNeeded ? COPY_WAIT_MS : inDoubt(COPY_WAIT_MS, context);
  return mayBeClaimed && mayWait(file, waitMs, context) ? CHANGING : undefined;
}

function ofPlain(
  file: NamedFile,
  streams: readonly Checkpoint[],
  context: SourceContext,
): Origin | undefined {
  const { path, stats } = file;
  if (stats.size === 0n) {
    // `cp` may have just begun. But an empty `app-2.log` is more likely a new log, which may be gone soon.
    const mayBeFilled = unambiguousActivePaths(path).length > 0 && !wasRenamed(stats);
    return mayBeFilled && isWithin(appearedAtMs(file), TRUNCATION_FOLLOWS_MS, context) ? CHANGING : undefined;
  }
  const waitMs = stats.size > REPEAT_BYTES_MAX ? COPY_TAKES_MS : COPY_WAIT_MS;
  if (!mayWait(file, waitMs, context)) return undefined;
  // The log comes first, because its truncation may fall between the two tests.
  const isLikeLog = new Set(streams.map((one) => one.path))
    .values()
    .some((log) => isCopyOf(log, file, context));
  const left = streams.filter((one) => one.truncatedBy !== undefined || needsCopy(one, context));
  const inFile = left.filter((one) => one.fingerprint.length > 0 && hasBytesOf(one, file, context));
  const mayBeCopy = (isLikeLog || inFile.length > 0) && mayWait(file, inDoubt(waitMs, context), context);
  return mayBeCopy || inFile.some((one) => !isDone(one)) ? MAY_BE_COPY : undefined;
}

/** After a start, the other entry has yet to search, however old the file is. */
function mayWait(file: NamedFile, ms: number, context: SourceContext): boolean {
  return (
    isWithin(appearedAtMs(file), ms, context) ||
    isWithin(context.startedAtMs, Math.min(ms, COPY_WAIT_MS), context)
  );
}

/** If no later run will ship the file, duplicates are better than a long wait for an entry that may not need it. */
function inDoubt(waitMs: number, { deps }: SourceContext): number {
  return isLastRun(deps.stopGoal?.()) ? TRUNCATION_FOLLOWS_MS : waitMs;
}

function isWithin(sinceMs: number, ms: number, { deps }: SourceContext): boolean {
  return Math.abs(deps.clock.wallMs() - sinceMs) < ms;
}

/** When the file got its present name. */
function appearedAtMs(file: NamedFile): number {
  return msOf(isArchive(file) || wasRenamed(file.stats) ? file.stats.ctimeNs : createdNs(file.stats));
}

function needsCopy(stream: Checkpoint, context: SourceContext): boolean {
  return !isDone(stream) && stream.archiveKey === undefined && !hasBytesOf(stream, stream.path, context);
}

function isCopyOf(log: string, file: NamedFile, context: SourceContext): boolean {
  const stats = statOf(log);
  return stats !== undefined && isCopyOfActive(file, { path: log, stats }, context);
}

/** Whether the file has the stream's acknowledged bytes. */
export function hasBytesOf(stream: Checkpoint, file: NamedFile | string, context: SourceContext): boolean {
  const known = acknowledgedPart(stream);
  return context.peek(file, ({ fd, stats }) => continues(known, contentOf(fd, Number(stats.size)))) === true;
}
