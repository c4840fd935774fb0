// A script may write each copy over the last one: `cp app.log app.log.1`, or `gzip -c app.log > app.log.1.gz`. That file keeps its
// creation time, and perhaps a checkpoint, so the search doesn't take it for a new rotated file.

import { closeSync } from "node:fs";
import { errorCode } from "../../../../base/errors.ts";
import { isCompressedName, isDate } from "../../../../base/patterns/rotated-names.ts";
import { archiveHead } from "../../../files/digest.ts";
import { isText } from "../../../files/formats.ts";
import { FINGERPRINT_BYTES, hashOf, isSameBytes } from "../../../files/hash.ts";
import { openAgain } from "../../../files/open.ts";
import { bytesAt } from "../../../files/probe.ts";
import { fileKeyOf, msOf, type NamedFile } from "../../../files/times.ts";
import { type Checkpoint, isDone, stableKeyOf } from "../../../state/checkpoints/checkpoint.ts";
import { wasAtPath } from "../stream/blind-window.ts";
import type { CandidateSearch } from "./candidates.ts";
import { isCertainlyRotated } from "./classify.ts";
import type { NameMatch } from "./directory-view.ts";
import { headBeforeWindow, type PathFacts } from "./findings.ts";

/**
 * The log's newest copy, if it was written into an older file since `sinceMs`, and has no stream that the agent knows. It is not
 * shipped, because a redaction job leaves the same file.
 */
export async function findOverwrittenCopy(
  search: CandidateSearch,
  facts: PathFacts,
  sinceMs: number,
): Promise<NamedFile | undefined> {
  const { active } = facts;
  // A log that still has more than a header from before has not been emptied.
  if (active !== undefined && headBeforeWindow(active).length === FINGERPRINT_BYTES) return undefined;
  // An empty log is searched again and again, so don't stat its rotated files unless it was written.
  if (active !== undefined && msOf(active.place.stats.mtimeNs) < sinceMs) return undefined;
  const copy = copyByTimes(await rotatedFiles(search, facts), facts, sinceMs);
  return copy !== undefined && (await hasUnknownLines(copy, facts, search)) ? copy : undefined;
}

/** The last of the old files that were written since `sinceMs`, if the other files' times fit a copy of the log. */
function copyByTimes(files: readonly NamedFile[], facts: PathFacts, sinceMs: number): NamedFile | undefined {
  const isReused = (file: NamedFile) =>
    file.stats.birthtimeNs !== 0n &&
    msOf(file.stats.mtimeNs) >= sinceMs &&
    (msOf(file.stats.birthtimeNs) < sinceMs || checkpointsOf(file, facts).length > 0);
  // `app.log.2` gets the older copy, perhaps in the same kernel tick as `app.log.1`.
  const [copy] = files
    .filter(isReused)
    .sort((a, b) => Number(b.stats.mtimeNs - a.stats.mtimeNs) || (a.path < b.path ? -1 : 1));
  if (copy === undefined) return undefined;
  const copiedNs = copy.stats.mtimeNs;
  // The log is emptied or replaced after it is copied.
  if (facts.active !== undefined && facts.active.place.stats.mtimeNs < copiedNs) return undefined;
  // If a known file was renamed afterwards, the script has only made room for it: `cp app.log.1 app.log.2; mv app.log app.log.1`.
  const wasRenamedLater = (file: NamedFile) =>
    file !== copy && file.stats.ctimeNs >= copiedNs && checkpointsOf(file, facts).some(wasAtPath);
  return files.some(wasRenamedLater) ? undefined : copy;
}

async function hasUnknownLines(copy: NamedFile, facts: PathFacts, search: CandidateSearch): Promise<boolean> {
  const { checkpoints, active } = facts;
  const own = checkpointsOf(copy, facts);
  const isArchive = isCompressedName(copy.path);
  // The first lines of an empty file are shipped as late writes, but a finished archive is not read again.
  if (own.some((one) => one.fingerprint.length === 0 && !(isArchive && isDone(one)))) return false;
  // Some programs write to a name with a suffix, and never to the log's path.
  if (active === undefined && own.length === 0 && !isArchive) return false;
  const head = await headOf(copy, search);
  if (head === undefined) return false;
  const isBackupOfActive =
    active !== undefined && search.context.startsWith(active.place, hashOf(head)) === true;
  return (
    !isBackupOfActive &&
    !checkpoints.some((one) => one !== active?.checkpoint && beginsStream(head, one, search))
  );
}

function checkpointsOf({ stats }: NamedFile, { checkpoints }: PathFacts): readonly Checkpoint[] {
  const key = stableKeyOf(stats);
  return checkpoints.filter((one) => stableKeyOf(one) === key || one.archiveKey === key);
}

/** The log's rotated files, without those that may be logs of their own. */
async function rotatedFiles({ view, findings }: CandidateSearch, facts: PathFacts): Promise<NamedFile[]> {
  const mayBeOwnLog = (match: NameMatch) => {
    const result = findings.scanResults.get(fileKeyOf(match.identity));
    if (result !== undefined) return result.place.kind === "live" || result.logPath !== facts.path;
    // A script gives each dated copy a new name, but a library appends to its dated log all day.
    return isDate(match.name.suffix) && !isCompressedName(match.path);
  };
  return (await view.namedAfter(facts, []))
    .filter(({ path, name }) => name.isDeclared === true || isCertainlyRotated(path, { logPath: facts.path }))
    .filter((match) => !mayBeOwnLog(match))
    .flatMap((match) => view.stat(match) ?? []);
}

/** Undefined if the file has no lines, as after `shred`, or is unreadable. */
async function headOf(file: NamedFile, { context, options }: CandidateSearch): Promise<Buffer | undefined> {
  const opened = openAgain(file, context.openLimits);
  if (opened.kind !== "open") return undefined;
  try {
    if (!isCompressedName(file.path))
      return file.stats.size > 0n && isText(opened.fd) ? bytesAt(opened.fd, 0, FINGERPRINT_BYTES) : undefined;
    const { head, isIntact } = await archiveHead(opened.fd, options);
    return isIntact && head.length > 0 ? head : undefined;
  } catch (error) {
    if (options.signal.aborted || errorCode(error) === undefined) throw error;
    return undefined;
  } finally {
    closeSync(opened.fd);
  }
}

function beginsStream(head: Buffer, checkpoint: Checkpoint, { places }: CandidateSearch): boolean {
  const { fingerprint } = checkpoint;
  const place = places.get(checkpoint);
  // The new content of an open file has got a checkpoint too, but is not shipped.
  if (place?.kind === "open" && place.isSkipped) return false;
  return fingerprint.length > 0 && isSameBytes(fingerprint, head.subarray(0, fingerprint.length));
}
