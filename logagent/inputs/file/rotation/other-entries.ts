// A catch-all entry also matches the rotated files of another entry's log. That entry resumes in a copy or an archive, and can't once the
// file has a checkpoint of its own. Equal bytes are no proof, so the catch-all only waits, and ships a file that the other entry does not claim.

import { basename, dirname } from "node:path";
import { unambiguousActiveNames, unambiguousActivePaths } from "../../../../base/patterns/rotated-names.ts";
import { beginsWithHash, contentOf } from "../../../files/hash.ts";
import { statOf } from "../../../files/stat.ts";
import { createdNs, hasMtimeOf, isArchive, msOf, type NamedFile, wasRenamed } from "../../../files/times.ts";
import { type Checkpoint, isDone, stableKeyOf } from "../../../state/checkpoints/checkpoint.ts";
import { isLastRun } from "../../stop-goal.ts";
import { EXCLUDED } from "../discovery/owners.ts";
import { acknowledgedPart, continues, REPEAT_BYTES_MAX } from "../stream/compare.ts";
import type { SourceContext } from "../task/context.ts";
import { hasStem } from "./declared-files.ts";
import { CHANGING, DUPLICATE, isCopyOfActive, type Origin, TRUNCATION_FOLLOWS_MS } from "./origins.ts";
import { COPY_TAKES_MS, COPY_WAIT_MS } from "./quick-search.ts";

const MAY_BE_COPY: Origin = { kind: "duplicate", mayBeOwnLog: true };

/**
 * Whether this is a catch-all entry, and the file is a renamed log that its own entry will find and finish. A file with a rotated name
 * stays with that entry. Any other may be in use as a log of its own.
 */
export function isOwedByEarlierEntry(
  { path, stats }: NamedFile,
  { entry, patterns, deps }: SourceContext,
): boolean {
  const { owners, registry } = deps;
  const checkpoint = owners.entryCount < 2 ? undefined : registry.checkpointsOf(stats).at(-1);
  if (checkpoint === undefined || [entry.path, EXCLUDED].includes(checkpoint.entry)) return false;
  if (checkpoint.presence !== "present") return false;
  if (isDone(checkpoint) && !unambiguousActiveNames(basename(path)).includes(basename(checkpoint.path)))
    return false;
  const folders = [...owners.aliases.of(checkpoint.path).map(dirname), checkpoint.folder];
  // That entry searches only some subdirectories, but gives up an unfinished file that it does not find.
  const mayBeFound = !isDone(checkpoint) && folders.includes(dirname(dirname(path)));
  if (!folders.includes(dirname(path)) && !mayBeFound) return false;
  return (
    owners.ownerOf(checkpoint.path) === checkpoint.entry &&
    owners.matchesAnyAlias(patterns.path, checkpoint.path)
  );
}

/** For a file that holds no stream of this entry. Returns `own` unless the file holds another entry's stream, or waits because it may. */
export function foreignOriginOf(
  file: NamedFile,
  own: Origin & { readonly kind: "new" },
  context: SourceContext,
): Origin {
  const { path, stats } = file;
  const streams = foreignStreamsOf(file, context);
  if (streams.length === 0) return own;
  const { clock, stopGoal } = context.deps;
  const isWithin = (sinceMs: number, ms: number) => Math.abs(clock.wallMs() - sinceMs) < ms;
  const changedAtMs = msOf(isArchive(file) ? stats.ctimeNs : createdNs(stats));
  // After a start, the other entry has yet to search, however old the file is.
  const waits = (ms: number) =>
    isWithin(changedAtMs, ms) || isWithin(context.startedAtMs, Math.min(ms, COPY_WAIT_MS));
  // If no later run will ship the file, duplicates are better than a long wait for an entry that may not need it.
  const doubtMs = (ms: number) => (isLastRun(stopGoal?.()) ? TRUNCATION_FOLLOWS_MS : ms);
  const needsCopy = (stream: Checkpoint) => !isDone(stream) && !hasBytesOf(stream, stream.path, context);

  if (isArchive(file)) {
    const alike = streams.filter(({ fingerprint }) => beginsWithHash(own.head, fingerprint));
    const isClaimed =
      streams.some(({ archiveKey }) => archiveKey === stableKeyOf(stats)) ||
      alike.some((one) => isDone(one) && one.seen > 0 && hasMtimeOf(stats, one));
    if (isClaimed) return DUPLICATE;
    return alike.length > 0 && waits(alike.some(needsCopy) ? COPY_WAIT_MS : doubtMs(COPY_WAIT_MS))
      ? CHANGING
      : own;
  }
  if (stats.size === 0n) {
    // `cp` may have just begun. But an empty `app-2.log` is more likely a new log, which may be gone soon.
    const mayBeFilled = unambiguousActivePaths(path).length > 0 && !wasRenamed(stats);
    return mayBeFilled && isWithin(changedAtMs, TRUNCATION_FOLLOWS_MS) ? CHANGING : own;
  }
  const waitMs = stats.size > REPEAT_BYTES_MAX ? COPY_TAKES_MS : COPY_WAIT_MS;
  if (!waits(waitMs)) return own;
  // The log comes first, because its truncation may fall between the two tests.
  const isLikeLog = new Set(streams.map((one) => one.path))
    .values()
    .some((log) => isCopyOf(log, file, context));
  const left = streams.filter((one) => one.truncatedBy !== undefined || needsCopy(one));
  const inFile = left.filter((one) => one.fingerprint.length > 0 && hasBytesOf(one, file, context));
  const isInDoubt = (isLikeLog || inFile.length > 0) && waits(doubtMs(waitMs));
  return isInDoubt || inFile.some((one) => !isDone(one)) ? MAY_BE_COPY : own;
}

/** The streams that the sink's other entries have of the logs that a file may be a rotated file of. */
export function foreignStreamsOf({ path }: NamedFile, { entry, deps }: SourceContext): readonly Checkpoint[] {
  const { owners, checkpoints } = deps;
  if (owners.entryCount < 2) return [];
  const isOther = (other: string) => other !== entry.path && owners.known(other) !== undefined;
  const byName = owners
    .formerLogsOf(entry.path, path)
    .flatMap((log) => owners.aliases.of(log))
    .flatMap((log) => [...checkpoints.ofPath(log)]);
  const declared = owners
    .rotatingTo(path)
    .filter(isOther)
    .flatMap((other) =>
      [...checkpoints.ofEntry(other)].filter((one) => other === one.path || hasStem(path, one.path)),
    );
  return [...byName.filter((one) => isOther(one.entry)), ...declared];
}

function isCopyOf(log: string, file: NamedFile, context: SourceContext): boolean {
  const stats = statOf(log);
  return stats !== undefined && isCopyOfActive(file, { path: log, stats }, context);
}

function hasBytesOf(stream: Checkpoint, file: NamedFile | string, context: SourceContext): boolean {
  const known = acknowledgedPart(stream);
  return context.peek(file, ({ fd, stats }) => continues(known, contentOf(fd, Number(stats.size)))) === true;
}
