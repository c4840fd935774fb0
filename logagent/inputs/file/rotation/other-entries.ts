// A catch-all entry also matches the copies and archives of another entry's log. That entry resumes in them, and can't once they have a
// checkpoint of their own. Equal first bytes are no proof, so the catch-all only waits, and ships a file that the other entry does not claim.

import { possibleFormerPaths } from "../../../../base/patterns/rotated-names.ts";
import { beginsWithHash, FINGERPRINT_BYTES } from "../../../files/hash.ts";
import { bytesAt } from "../../../files/probe.ts";
import { createdNs, hasMtimeOf, msOf, type NamedFile } from "../../../files/times.ts";
import { type Checkpoint, isDone, stableKeyOf } from "../../../state/checkpoints/checkpoint.ts";
import { isLastRun } from "../../stop-goal.ts";
import type { SourceContext } from "../task/context.ts";
import { CHANGING, DUPLICATE, type Origin, TRUNCATION_FOLLOWS_MS } from "./origins.ts";
import { COPY_TAKES_MS, COPY_WAIT_MS, startsLikeLog } from "./quick-search.ts";

const MAY_BE_COPY: Origin = { kind: "duplicate", mayBeOwnLog: true };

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
  const logs = [...new Set(foreignStreamsOf(file, context).map(({ path }) => path))];
  const head =
    logs.length === 0 ? undefined : context.peek(file, ({ fd }) => bytesAt(fd, 0, FINGERPRINT_BYTES));
  if (head === undefined) return undefined;
  const createdMs = msOf(createdNs(file.stats));
  // `cp` may have just begun.
  if (head.length === 0) return mayWait(createdMs, TRUNCATION_FOLLOWS_MS, context) ? CHANGING : undefined;
  const waitMs = head.length < FINGERPRINT_BYTES ? COPY_WAIT_MS : COPY_TAKES_MS;
  if (!mayWait(createdMs, waitMs, context) || !startsLikeLog(head, { logs }, context)) return undefined;
  // A stop waits only for a file that is changing.
  return isLastRun(context.deps.stopGoal?.()) ? CHANGING : MAY_BE_COPY;
}

/** The streams that the sink's other entries have of the logs that a file may be named after. */
function foreignStreamsOf({ path }: NamedFile, { entry, deps }: SourceContext): readonly Checkpoint[] {
  const { owners, checkpoints } = deps;
  if (owners.entryCount < 2) return [];
  return possibleFormerPaths(path)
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
