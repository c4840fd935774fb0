// A catch-all entry also matches the rotated files of another entry's log. That entry resumes in a copy or an archive, and can't once the
// file has a checkpoint of its own. Equal bytes are no proof, so the catch-all only waits, and ships a file that the other entry does not claim.

import { basename, dirname } from "node:path";
import { unambiguousActiveNames, unambiguousActivePaths } from "../../../../base/patterns/rotated-names.ts";
import { beginsWithHash, contentOf } from "../../../files/hash.ts";
import { statOf } from "../../../files/stat.ts";
import { createdNs, hasMtimeOf, msOf, type NamedFile } from "../../../files/times.ts";
import { type Checkpoint, isDone, stableKeyOf } from "../../../state/checkpoints/checkpoint.ts";
import { isLastRun } from "../../stop-goal.ts";
import { EXCLUDED } from "../discovery/owners.ts";
import { acknowledgedPart, continues, REPEAT_BYTES_MAX } from "../stream/compare.ts";
import type { SourceContext } from "../task/context.ts";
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
  if (!folders.includes(dirname(path))) return false;
  return (
    owners.ownerOf(checkpoint.path) === checkpoint.entry &&
    owners.matchesAnyAlias(patterns.path, checkpoint.path)
  );
}

/** For an archive that holds no stream of this entry. `head` is the start of its content. Undefined: it holds no other entry's either. */
export function originOfForeignArchive(
  archive: NamedFile,
  head: Buffer,
  context: SourceContext,
): Origin | undefined {
  const { stats } = archive;
  const streams = foreignStreamsOf(archive, context);
  const alike = streams.filter(({ fingerprint }) => beginsWithHash(head, fingerprint));
  const isClaimed =
    streams.some(({ archiveKey }) => archiveKey === stableKeyOf(stats)) ||
    alike.some((one) => isDone(one) && one.seen > 0 && hasMtimeOf(stats, one));
  if (isClaimed) return DUPLICATE;
  return alike.length > 0 && mayWait(msOf(stats.ctimeNs), COPY_WAIT_MS, context) ? CHANGING : undefined;
}

/** For a matching plain file without a checkpoint. Undefined: it need not wait. */
export function originOfForeignCopy(file: NamedFile, context: SourceContext): Origin | undefined {
  const { path, stats } = file;
  const streams = foreignStreamsOf(file, context);
  if (streams.length === 0) return undefined;
  const createdMs = msOf(createdNs(stats));
  // `cp` may have just begun. But an empty `app-2.log` is more likely a new log, which may be gone soon.
  if (stats.size === 0n)
    return unambiguousActivePaths(path).length > 0 && mayWait(createdMs, TRUNCATION_FOLLOWS_MS, context)
      ? CHANGING
      : undefined;
  if (!mayWait(createdMs, stats.size > REPEAT_BYTES_MAX ? COPY_TAKES_MS : COPY_WAIT_MS, context))
    return undefined;
  if (!streams.some((stream) => mayBeCopyOf(stream, file, context))) return undefined;
  // A stop waits only for a file that is changing.
  return isLastRun(context.deps.stopGoal?.()) ? CHANGING : MAY_BE_COPY;
}

/** Whether the file equals the start of the stream's log, or has the stream's known bytes that the log has lost. */
function mayBeCopyOf(stream: Checkpoint, file: NamedFile, context: SourceContext): boolean {
  const { path } = stream;
  const stats = statOf(path);
  if (stats === undefined || stableKeyOf(stats) !== stableKeyOf(stream)) return false;
  // In this order, because the truncation may fall between the two tests.
  if (isCopyOfActive(file, { path, stats }, context)) return true;
  const hasStream = (one: NamedFile | string) =>
    context.peek(one, ({ fd, stats }) =>
      continues(acknowledgedPart(stream), contentOf(fd, Number(stats.size))),
    );
  const isTruncated = stream.truncatedBy !== undefined || hasStream(path) === false;
  return isTruncated && stream.fingerprint.length > 0 && hasStream(file) === true;
}

/** The streams that the sink's other entries have of the logs that a file may be named after. */
export function foreignStreamsOf({ path }: NamedFile, { entry, deps }: SourceContext): readonly Checkpoint[] {
  const { owners, checkpoints } = deps;
  if (owners.entryCount < 2) return [];
  return owners
    .formerLogsOf(entry.path, path)
    .flatMap((log) => owners.aliases.of(log))
    .flatMap((log) => [...checkpoints.ofPath(log)])
    .filter((one) => one.entry !== entry.path && owners.known(one.entry) !== undefined);
}

/** After a start, the other entry has yet to search, however old the file is. If no later run will ship it, duplicates are better. */
function mayWait(changedAtMs: number, waitMs: number, { deps, startedAtMs }: SourceContext): boolean {
  const limitMs = isLastRun(deps.stopGoal?.()) ? TRUNCATION_FOLLOWS_MS : waitMs;
  const isWithin = (sinceMs: number, ms: number) => Math.abs(deps.clock.wallMs() - sinceMs) < ms;
  return isWithin(changedAtMs, limitMs) || isWithin(startedAtMs, Math.min(limitMs, COPY_WAIT_MS));
}
