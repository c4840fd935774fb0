import { closeSync } from "node:fs";
import { dirname } from "node:path";
import { errorCode } from "../../../../base/errors.ts";
import { statOpenFile } from "../../../../base/fs/file-stats.ts";
import { problem } from "../../../../conf/diagnostics/problems.ts";
import { type Checkpoint, isDone } from "../../../state/checkpoints/checkpoint.ts";
import { isCompressed } from "../compressed/unpack.ts";
import type { SourceContext } from "../context/source-context.ts";
import { fileErrorProblem } from "../disk/file-problems.ts";
import { sameStamp } from "../disk/file-stamp.ts";
import { msOf } from "../disk/kernel-tick.ts";
import type { OpenedFile } from "../disk/open-file.ts";
import { Probe } from "../disk/probe.ts";
import { awaitFirstSearch } from "../held/awaited-search.ts";
import type { HeldFiles } from "../held/held-files.ts";
import { isCopiedSince } from "../identity/may-have-copy.ts";
import { type Recognition, recognize, resume } from "../identity/record-of-file.ts";
import { writtenSize } from "../identity/written-end.ts";
import { isClearlyOf } from "../lanes/evidence.ts";
import { neverAtPathMs } from "../lanes/gap.ts";
import { fileKeyOf, type ScanResult } from "../lanes/scan-result.ts";
import { noteSeen, noteWaiting } from "../losses/unread.ts";
import type { LeftFile } from "../shared/left-files.ts";
import { aboutOf, type Opening, openSighted, type StepResult } from "./opening.ts";

/** Opens a plain file, and finds or makes its record. */
export function openPlain(opening: Opening, held: HeldFiles): StepResult {
  const opened = openSighted(opening, held.context);
  return typeof opened === "string" ? opened : takeOrClose(opened, opening, held);
}

/** The same for a step of an old plan. Undefined: the file has changed since, and nothing was done. */
export function openUnchanged(opening: Opening, held: HeldFiles): StepResult | undefined {
  const opened = openSighted(opening, held.context);
  if (typeof opened === "string") return opened === "changed" ? undefined : opened;
  if (sameStamp(opened.stats, opening.file.stats)) return takeOrClose(opened, opening, held);
  closeSync(opened.fd);
  return undefined;
}

function takeOrClose(opened: OpenedFile, opening: Opening, held: HeldFiles): StepResult {
  const { context } = held;
  const { checkpoints } = context.deps;
  const { generation, file } = opening;
  try {
    if (isTaken(opening, context)) return "found";
    const result = take(opened, opening, held);
    context.problems.clear(aboutOf(opening));
    return result;
  } catch (error) {
    if (errorCode(error) === undefined) throw error;
    const last = checkpoints.find(opened.stats).at(-1);
    if (last !== undefined) checkpoints.noteUnverifiedSize(last, Number(opened.stats.size));
    context.problems.set(aboutOf(opening), fileErrorProblem("read", file.path, error));
    return "found";
  } finally {
    if (!generation.isHeld) closeSync(opened.fd);
  }
}

/** Resumes a deleted file that another task has left. */
export function openLeft({ fd, record, lanePath: lane }: LeftFile, held: HeldFiles): void {
  const { context } = held;
  const stats = statOpenFile(fd);
  const scanResult: ScanResult = {
    key: fileKeyOf(stats),
    lane,
    record,
    place: { kind: "moved", path: lane, stats },
    isMatched: false,
  };
  resume(record, context);
  const generation = held.lanes.enter(scanResult, context.deps.clock.monotonicMs());
  awaitFirstSearch(generation, context);
  held.hold(generation, record, { probe: new Probe(fd, stats) }).isDeleted = true;
}

function isTaken({ file: { path, stats }, generation }: Opening, context: SourceContext): boolean {
  const { checkpoints, claims } = context.deps;
  const isHeld =
    claims.isHeldByOther(stats, context) ||
    checkpoints.find(stats).some((record) => claims.isContentHeldByOther(record, context));
  if (isHeld && generation.isMatched)
    context.problems.set(
      path,
      problem("entries-overlap", {
        path,
        more: 0,
        reason: "another entry ships the same file under another name",
      }),
    );
  return isHeld;
}

function take({ fd, stats, path: realPath }: OpenedFile, opening: Opening, held: HeldFiles): StepResult {
  const { context } = held;
  const { checkpoints, clock } = context.deps;
  const { generation, file, isUnsure } = opening;
  const before = checkpoints.find(stats);
  const last = before.at(-1);
  const lane = laneOfNewContent(opening, last);
  const isBlank = before.every(({ fingerprint }) => fingerprint.length === 0);
  const checkedMtimeMs = last?.writtenAtMs ?? Math.ceil(msOf(file.stats.mtimeNs));
  const lastSeenMs = last?.leftAtMs ?? last?.seenAtMs;
  const probe = new Probe(fd, stats);
  const { record, isKnown, isCompared } = recognize(
    { probe, stats, path: file.path, lane, startsAtEnd: generation.startsAtEnd, atMs: clock.wallMs() },
    context,
  );
  const wasCut = before.some(({ cutBy }) => cutBy !== undefined);
  generation.startsAtEnd = false;
  if (record === undefined && lane === undefined) return "changed";
  if (record === undefined) {
    if (isCompressed(fd)) context.logger.info({ path: file.path }, "skipping compressed file");
    generation.lastClose = { stamp: stats, grownAtMs: 0, flushAtMs: Number.POSITIVE_INFINITY };
    // The lines of a shredded file may be in a compressed file that the scan has passed over.
    return wasCut || !generation.isLive ? "changed" : "closed";
  }
  checkpoints.setFolder(record, dirname(realPath));
  const isCopied =
    generation.isLive &&
    isBlank &&
    isCompared &&
    noteFirstBytes({ probe, record, isKnown, checkedMtimeMs }, context);
  const mayBeCopied = isCopied !== false;
  if (mayBeCopied || (last === undefined && (isUnsure || !generation.isLive)))
    checkpoints.apply(record, { kind: "gap opened", sinceMs: lastSeenMs ?? neverAtPathMs(record) });
  const isInWrongLane = !isKnown && lane !== generation.lane;
  if (isInWrongLane) held.lanes.remove(generation);
  // The sizes that were seen may be those of the copy's content.
  if (isCopied === true) return "changed";
  return holdOrWait(
    { probe, stats, record, isKnown, isCompared, hasLaneChanged: wasCut || isInWrongLane || mayBeCopied },
    opening,
    held,
  );
}

/**
 * Gives a record the first bytes of its live file. No hash shows whether the file has had other contents since it had `checkedMtimeMs`.
 * So this returns whether a copy was made since. Undefined: nothing tells.
 */
function noteFirstBytes(
  file: Pick<Recognized, "probe" | "record" | "isKnown"> & { readonly checkedMtimeMs: number },
  context: SourceContext,
): boolean | undefined {
  const { probe, record, isKnown, checkedMtimeMs } = file;
  if (isKnown)
    noteSeen({ bytes: probe, size: writtenSize(probe, probe.size) }, record, context.deps.checkpoints);
  const isWritten = Math.ceil(msOf(statOpenFile(probe.fd).mtimeNs)) !== checkedMtimeMs;
  return isWritten && isCopiedSince(record, checkedMtimeMs, context);
}

/** An open file with its record. */
interface Recognized extends Pick<OpenedFile, "stats">, Recognition {
  readonly probe: Probe;
  readonly record: Checkpoint;
  /** The lane is no longer as the scan saw it, so the file waits for the next scan. */
  readonly hasLaneChanged: boolean;
}

/** Holds a file if it has its turn. Otherwise its record notes what the file has now. */
function holdOrWait(
  { probe, stats, record, isKnown, isCompared, hasLaneChanged }: Recognized,
  { generation, file, hasTurn, trustsStamp }: Opening,
  held: HeldFiles,
): StepResult {
  const { context } = held;
  const { checkpoints } = context.deps;
  const sizeSeen = Math.max(Number(file.stats.size), probe.size, record.doubted ?? 0);
  delete record.doubted;
  if (isCompared && isKnown) noteSize({ probe, record, sizeSeen }, context);
  if (hasTurn && !hasLaneChanged && !held.isInFlight(record)) {
    const isStill =
      trustsStamp && isCompared && record.fingerprint.length > 0 && sameStamp(stats, file.stats);
    const tailed = held.hold(generation, record, { probe, isStill });
    // The record knows better if the file was truncated between its stat and the read of its head.
    if (isCompared) tailed.size = Math.min(tailed.size, record.seen);
    else tailed.doubtedSize = sizeSeen;
    return "open";
  }
  if (isCompared) noteWaiting(probe, record, checkpoints);
  else checkpoints.noteUnverifiedSize(record, sizeSeen);
  return hasLaneChanged ? "changed" : "waiting";
}

/** Returns the lane of a new content in this file. Undefined: a search has to judge the file like an unknown one. */
function laneOfNewContent(
  { generation, file: { path, stats } }: Opening,
  record: Checkpoint | undefined,
): string | undefined {
  const { lane, isLive, isMatched } = generation;
  // A finished copy is overwritten by the next copy, or by a job that redacts it.
  if (
    !isLive &&
    record !== undefined &&
    isDone(record) &&
    record.leftAtMs !== undefined &&
    record.seen > 0 &&
    isClearlyOf(path, { lane })
  )
    return undefined;
  // Without births a stranger's file may have the inode number of a known one.
  if (isLive || record === undefined || stats.birthtimeNs !== 0n || isClearlyOf(path, { lane })) return lane;
  return isMatched ? path : undefined;
}

/** Records the written size of a file. Reports the bytes that it has lost since it had `sizeSeen`. */
function noteSize(
  {
    probe,
    record,
    sizeSeen,
  }: { readonly probe: Probe; readonly record: Checkpoint; readonly sizeSeen: number },
  context: SourceContext,
): void {
  const fileSize = probe.size;
  const size = writtenSize(probe, fileSize);
  context.deps.checkpoints.raiseSeen(record, Math.max(size, sizeSeen));
  // A file that was cut within the bytes that were sent has another content. Its first look says so.
  if (size >= record.seen || size < Math.max(record.offset, record.furthest?.to ?? 0)) return;
  context.shortened(record, size, { ...record, paddedTo: size < fileSize ? fileSize : undefined });
}
