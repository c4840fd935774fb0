// A script may write each copy over the last one: `cp app.log app.log.1`, or `gzip -c app.log > app.log.1.gz`. That file keeps its
// creation time, and perhaps a checkpoint, so the search doesn't take it for a new rotated file.

import { closeSync } from "node:fs";
import { errorCode, unlessSystemError } from "../../../../base/errors.ts";
import { statOpenFile } from "../../../../base/fs/file-stats.ts";
import { isCompressedName, isDate, uncompressedPath } from "../../../../base/patterns/rotated-names.ts";
import { isCompressed } from "../../../files/decompress.ts";
import { archiveHead } from "../../../files/digest.ts";
import { isText } from "../../../files/formats.ts";
import { beginsWithHash, FINGERPRINT_BYTES, hashOf } from "../../../files/hash.ts";
import { openAgain } from "../../../files/open.ts";
import { bytesAt } from "../../../files/probe.ts";
import { fileKeyOf, mayBeGrowing, msOf, type NamedFile } from "../../../files/times.ts";
import { type Checkpoint, isDone, stableKeyOf } from "../../../state/checkpoints/checkpoint.ts";
import { wasAtPath } from "../stream/blind-window.ts";
import type { CandidateSearch } from "./candidates.ts";
import { isCertainlyRotated } from "./classify.ts";
import type { NameMatch } from "./directory-view.ts";
import { headBeforeWindow, type IsInWindow, type PathFacts } from "./findings.ts";
import { isReplaced } from "./quick-search.ts";

type Active = NonNullable<PathFacts["active"]>;

export interface OverwrittenCopy extends NamedFile {
  /** `report`: it is unreadable, or it may only have been appended to, touched or redacted. */
  readonly action: "ship" | "report";
}

/**
 * The log's newest copy, if it was written into an older file since `sinceMs`, and has no stream that the agent knows. If that file
 * is changing, the log is postponed to the next search.
 */
export async function findOverwrittenCopy(
  search: CandidateSearch,
  facts: PathFacts,
  { sinceMs, isInWindow }: { readonly sinceMs: number; readonly isInWindow: IsInWindow },
): Promise<OverwrittenCopy | undefined> {
  // An empty log is searched again and again, so don't stat its rotated files unless it was written.
  if (facts.active !== undefined && msOf(facts.active.place.stats.mtimeNs) < sinceMs) return undefined;
  const active = facts.active && withoutReplacedStream(facts.active, search);
  // A log that still has more than a header from before has not been emptied.
  if (active !== undefined && headBeforeWindow(active).length === FINGERPRINT_BYTES) return undefined;
  const isReused = (file: NamedFile) =>
    file.stats.birthtimeNs !== 0n &&
    msOf(file.stats.mtimeNs) >= sinceMs &&
    (!isInWindow(file) || checkpointsOf(file, facts).length > 0) &&
    !isFirstArchive(file, search);
  // A script may compress its copy after it has emptied the log. But an archive that was only touched has such times too.
  const log = facts.active?.place.stats;
  const wasEmptied = log !== undefined && log.size === 0n && log.mtimeNs > log.birthtimeNs;
  const mayBeOverwritten = search.options.uncheckedPaths.has(facts.path);
  const mayBeLate = (file: NamedFile) => isCompressedName(file.path) && (wasEmptied || mayBeOverwritten);
  const copy = copyByTimes(await rotatedFiles(search, facts), facts, { isReused, mayBeLate });
  if (copy === undefined || !mayHaveUnknownLines(copy, facts)) return undefined;
  const awaitsPoll = search.isOpenAndReplaced({ path: copy.path, identity: copy.stats });
  const start = awaitsPoll ? CHANGING : await startOf(copy, search);
  switch (start.kind) {
    case "changing":
      search.findings.racedPaths.add(facts.path);
      return undefined;
    case "no lines":
      return undefined;
    case "unreadable":
      // A known plain file that can't be read is a problem, which holds the watermark.
      if (!isCompressedName(copy.path) && checkpointsOf(copy, facts).length > 0) return undefined;
      return { ...copy, action: "report" };
    case "lines":
      if (search.findings.appendedArchives.has(copy.path)) return { ...copy, action: "report" };
      if (!isUnknownStream(start.head, { ...facts, active }, search)) return undefined;
      return { ...copy, action: heldEarlierCopy(copy, facts, search) ? "ship" : "report" };
  }
}

/**
 * Whether a known stream's archive is as its compressor has left it. That sets an older mtime, or deletes the original afterwards.
 * The stream has another path if its log was renamed.
 */
function isFirstArchive({ stats }: NamedFile, { byArchive, places }: CandidateSearch): boolean {
  const original = byArchive.get(stableKeyOf(stats));
  if (original === undefined) return false;
  const place = places.get(original);
  const open = place?.kind === "open" ? unlessSystemError(() => statOpenFile(place.fd)) : undefined;
  return (
    stats.mtimeNs <= stats.birthtimeNs ||
    (open !== undefined && (open.nlink > 0n || open.ctimeNs >= stats.mtimeNs))
  );
}

/** After a restart, the search comes before the poll that records a truncation. */
function withoutReplacedStream(active: Active, { context }: CandidateSearch): Active {
  const isNew = active.checkpoint !== undefined && isReplaced(active.checkpoint, active.place, context);
  return isNew ? { ...active, checkpoint: undefined } : active;
}

/** Whether the agent has known other bytes in this closed, plain file, as a copy of the log. */
function heldEarlierCopy(copy: NamedFile, facts: PathFacts, { context }: CandidateSearch): boolean {
  if (isCompressedName(copy.path) || context.deps.registry.fileOf(copy.stats) !== undefined) return false;
  const own = checkpointsOf(copy, facts);
  return own.length > 0 && !own.some(wasAtPath);
}

/** The last of the reused files, if the other files' times fit a copy of the log. */
function copyByTimes(
  files: readonly NamedFile[],
  facts: PathFacts,
  { isReused, mayBeLate }: Readonly<Record<"isReused" | "mayBeLate", (file: NamedFile) => boolean>>,
): NamedFile | undefined {
  // `app.log.2` gets the older copy, perhaps in the same kernel tick as `app.log.1`.
  const [copy] = files
    .filter(isReused)
    .sort((a, b) => Number(b.stats.mtimeNs - a.stats.mtimeNs) || (a.path < b.path ? -1 : 1));
  if (copy === undefined) return undefined;
  const copiedNs = copy.stats.mtimeNs;
  // The log is emptied or replaced after it is copied.
  const isAfterLog = facts.active !== undefined && facts.active.place.stats.mtimeNs < copiedNs;
  if (isAfterLog && !mayBeLate(copy)) return undefined;
  // If a known file was renamed afterwards, the script has only made room for it: `cp app.log.1 app.log.2; mv app.log app.log.1`.
  const wasRenamedLater = (file: NamedFile) =>
    file !== copy && file.stats.ctimeNs >= copiedNs && checkpointsOf(file, facts).some(wasAtPath);
  return files.some(wasRenamedLater) ? undefined : copy;
}

function mayHaveUnknownLines(copy: NamedFile, facts: PathFacts): boolean {
  const own = checkpointsOf(copy, facts);
  const isArchive = isCompressedName(copy.path);
  // The first lines of an empty file are shipped as late writes, but a finished archive is not read again.
  if (own.some((one) => one.fingerprint.length === 0 && !(isArchive && isDone(one)))) return false;
  // Some programs write to a name with a suffix, and never to the log's path.
  const isPathInUse = facts.active !== undefined || facts.checkpoints.some(wasAtPath);
  return isPathInUse || own.length > 0 || isArchive;
}

function isUnknownStream(head: Buffer, { checkpoints, active }: PathFacts, search: CandidateSearch): boolean {
  if (active !== undefined) {
    // A copy of the log starts with the log's header. A file that a job has redacted in place doesn't.
    if (!beginsWithHash(head, headBeforeWindow(active))) return false;
    const isBackup = search.context.startsWith(active.place, hashOf(head)) === true;
    if (isBackup) return false;
  }
  return !checkpoints.some((one) => one !== active?.checkpoint && beginsStream(head, one, search));
}

function checkpointsOf({ stats }: NamedFile, { checkpoints }: PathFacts): readonly Checkpoint[] {
  const key = stableKeyOf(stats);
  return checkpoints.filter((one) => stableKeyOf(one) === key || one.archiveKey === key);
}

/** The log's rotated files, without those that may be logs of their own. */
async function rotatedFiles(
  { view, findings, context }: CandidateSearch,
  facts: PathFacts,
): Promise<NamedFile[]> {
  const isOfOtherEntry = ({ entry }: Checkpoint) =>
    entry !== context.entry.path && context.deps.owners.known(entry) !== undefined;
  const mayBeOwnLog = (match: NameMatch) => {
    if (context.deps.registry.checkpointsOf(match.identity).some(isOfOtherEntry)) return true;
    const result = findings.scanResults.get(fileKeyOf(match.identity));
    if (result !== undefined) return result.place.kind === "live" || result.logPath !== facts.path;
    // A script gives each dated copy a new name, but a library appends to its dated log all day.
    return isDate(match.name.suffix) && !isCompressedName(match.path);
  };
  const isRotated = ({ path, name }: NameMatch) =>
    name.isDeclared === true ||
    uncompressedPath(path) === facts.path ||
    isCertainlyRotated(path, { logPath: facts.path });
  return (await view.namedAfter(facts, []))
    .filter(isRotated)
    .filter((match) => !mayBeOwnLog(match))
    .flatMap((match) => view.stat(match) ?? []);
}

/** A file that `shred` has overwritten has no lines. */
type Start =
  | { readonly kind: "lines"; readonly head: Buffer }
  | { readonly kind: "no lines" | "changing" | "unreadable" };

const CHANGING: Start = { kind: "changing" };

async function startOf(file: NamedFile, { context, options }: CandidateSearch): Promise<Start> {
  const opened = openAgain(file, context.openLimits);
  if (opened.kind !== "open") return opened.kind === "gone" ? CHANGING : { kind: "unreadable" };
  const { fd, stats } = opened;
  try {
    const { head, isIntact } = isCompressedName(file.path)
      ? await archiveHead(fd, options)
      : { head: bytesAt(fd, 0, isText(fd) ? FINGERPRINT_BYTES : 0), isIntact: true };
    if (isIntact) return head.length > 0 ? { kind: "lines", head } : { kind: "no lines" };
    if (mayBeGrowing(stats, context.deps.clock.wallMs())) return CHANGING;
    return { kind: isCompressed(fd) ? "unreadable" : "no lines" };
  } catch (error) {
    if (options.signal.aborted || errorCode(error) === undefined) throw error;
    return { kind: "unreadable" };
  } finally {
    closeSync(fd);
  }
}

function beginsStream(head: Buffer, checkpoint: Checkpoint, { places }: CandidateSearch): boolean {
  const { fingerprint } = checkpoint;
  const place = places.get(checkpoint);
  // The new content of an open file has got a checkpoint too, but is not shipped.
  if (place?.kind === "open" && place.isSkipped) return false;
  return fingerprint.length > 0 && beginsWithHash(head, fingerprint);
}
