import type { Checkpoint, LossReason } from "../../../state/checkpoints/checkpoint.ts";
import { hasSeenPastHeader, isWrittenUnseen, NO_BYTES } from "../../../state/checkpoints/checkpoint.ts";
import type { SourceContext } from "../context/source-context.ts";
import { Probe } from "../disk/probe.ts";
import { awaitSearchForCopies } from "../held/awaited-search.ts";
import type { HeldFiles } from "../held/held-files.ts";
import type { FileLook } from "../held/seen-file.ts";
import type { TailedFile } from "../held/tailed-file.ts";
import { cut } from "../identity/cut.ts";
import { hashBefore, holdsFurthest, holdsShipped } from "../identity/file-hash.ts";
import { isCopiedSince, mayHaveCopy } from "../identity/may-have-copy.ts";
import { mintSuccessor } from "../identity/mint-record.ts";
import { lastAtPathMs } from "../lanes/gap.ts";
import { isOverwritten, isRotated, isShredded, usageOf, wasAtRest } from "./overwritten.ts";
import { noteSeen } from "./unread.ts";

/** Checks after a look that the file still has its content. Reports bytes that were cut off unread. Throws what `read` throws. */
export function followContent(file: TailedFile, look: FileLook, context: SourceContext): void {
  if (
    file.usage === "overwritten" &&
    !file.generation.isLive &&
    file.statAt(file.generation.lane) === undefined
  ) {
    if (look.touched) replaceContent(file, "rewritten in place", context);
    return;
  }
  const { checkpoints } = context.deps;
  const { recordOnDisk: record } = file;
  const wasEmpty = record.seen === 0 && (file.size > 0 || isWrittenUnseen(record, file.mtimeMs));
  // An empty file may have been filled, copied and truncated since the last look. This opens a gap for the next search.
  if (wasEmpty) checkpoints.apply(record, { kind: "gap opened" });
  const hadOnlyHeader = !hasSeenPastHeader(record) && isWrittenUnseen(record, file.mtimeMs);
  const formerHead = record.fingerprint;
  const change = contentChange(file, look, context);
  if (change === undefined) file.usage = usageOf(file, look.atMs);
  else replaceContent(file, change, context);
  if (wasEmpty && change === undefined) followFirstWrite(file, context);
  // A file with a header may have been copied and truncated, and have that header again.
  else if (hadOnlyHeader && change === undefined && file.generation.isLive)
    awaitSearchForCopies(file.generation, { isCopied: false, formerHead }, context);
  checkpoints.apply(file.recordOnDisk, { kind: "written", mtimeMs: file.mtimeMs });
}

/** If an empty file was copied before this look, the copy may have older lines. The file then waits for a search. */
function followFirstWrite(file: TailedFile, context: SourceContext): void {
  const { recordOnDisk: record, generation } = file;
  file.size = record.seen;
  if (!generation.isLive) return;
  // The last search has explained all older files.
  const sinceMs = Math.max(record.writtenAtMs ?? 0, lastAtPathMs(record));
  // A large folder does not tell. To wait there would cost a search for each new log.
  const isCopied = isCopiedSince(record, sinceMs, context) ?? false;
  awaitSearchForCopies(generation, { isCopied, formerHead: NO_BYTES }, context);
}

/**
 * Gives the new content of a file a record with a new id. The unread rest of the old content is lost, unless a copy may have it.
 * The new content waits in `file.replacement` until `takeReplacement`.
 */
export function replaceContent(file: TailedFile, reason: LossReason, context: SourceContext): void {
  const { checkpoints } = context.deps;
  const { recordOnDisk: before, replacement: pending } = file;
  // These reads come before any change, so a failure leaves the old record as it is.
  const isOverwrite = reason === "rewritten in place" ? isOverwritten(file) : isShredded(file);
  const noise = isOverwrite ? hashBefore(file.fd, file.size) : undefined;
  const wasQuiet = wasAtRest(file);
  const hasLeftPath = isRotated(file);
  if (file.usage === "idle") checkpoints.apply(before, { kind: "ended in a ring" });
  const record = mintSuccessor(before, { probe: new Probe(file.fd), identity: before }, context);
  if (noise !== undefined) checkpoints.skipSeen(record, record.seen === file.size ? noise : NO_BYTES);
  if (isOverwrite && file.usage !== "overwritten")
    context.logger.info(
      { path: before.path, file: before.id, bytes: file.size },
      "rotated file was overwritten; its new content is not shipped",
    );
  const lostBy = endOldContent(file, { reason, successor: record, wasQuiet }, context);
  // `shred` empties a file in the end.
  if (isOverwrite || (record.seen === 0 && hasLeftPath)) checkpoints.apply(record, { kind: "ended" });
  file.usage = isOverwrite ? "overwritten" : "in use";
  file.replacement = { lostBy, ...pending, record };
  file.generation.record = record;
  file.size = record.seen;
  file.lookAt(0);
}

/** Lets a file that is not shipping go on with its new content, if it has one. */
export function takeReplacement(file: TailedFile, held: HeldFiles): void {
  const { context } = held;
  const { replacement, cursor, record } = file;
  if (replacement === undefined) return;
  context.settling.add(cursor.ledger);
  if (replacement.lostBy !== undefined) {
    context.lostSeen(record, cursor.offset, replacement.lostBy);
    context.settling.retire(record);
  }
  held.startOver(file, replacement.record);
}

interface Ending {
  readonly reason: LossReason;
  readonly successor: Checkpoint;
  /** The last look saw all of the old content. */
  readonly wasQuiet: boolean;
}

/** Cuts the old content if it may have a copy. Otherwise reports its rest as lost, and returns the reason. */
function endOldContent(
  file: TailedFile,
  { reason, successor, wasQuiet }: Ending,
  context: SourceContext,
): LossReason | undefined {
  const { checkpoints } = context.deps;
  const { recordOnDisk: before, replacement: pending } = file;
  if (file.usage !== "overwritten" && mayHaveCopy(before, context)) {
    // If no look saw a byte of the file, its copy counts as a separate generation.
    const hasEnded = wasQuiet || (before.seen === 0 && file.failedReads === 0);
    checkpoints.apply(before, { kind: hasEnded ? "ended" : "in use" });
    cut(before, { reason, successor }, context);
    file.isBehindCopies = true;
    return undefined;
  }
  const from = pending === undefined ? file.deliverableTo : before.offset;
  if (wasQuiet) context.lostSeen(before, from, reason);
  else context.lostRest(before, from, reason);
  if (pending !== undefined) checkpoints.remove(before);
  return reason;
}

/** Undefined: the content is the same. */
function contentChange(file: TailedFile, look: FileLook, context: SourceContext): LossReason | undefined {
  const { checkpoints } = context.deps;
  const { recordOnDisk: record, replacement, cursor } = file;
  const { offset, tail, sentTo } =
    replacement === undefined ? cursor : { offset: 0, tail: NO_BYTES, sentTo: 0 };
  if (file.size < Math.max(offset, sentTo)) return "truncated below what was read";
  if (look.touched) {
    const isSame =
      holdsUnread(file, offset) && holdsShipped(file.fd, { fingerprint: record.fingerprint, offset, tail });
    const isShreddedUnseen = record.fingerprint.length === 0 && file.size > 0 && isShredded(file);
    if (!isSame || isShreddedUnseen) return "rewritten in place";
    // The unfinished line at the end may have been completed in place.
    if (replacement === undefined && !file.hasUnread) cursor.rewind();
  }
  // A read may have seen more than the look before it.
  if (file.size < Math.max(look.sizeBefore, record.seen)) {
    checkpoints.raiseSeen(record, look.sizeBefore);
    const paddedTo = file.size < look.sizeBefore && file.failedReads === 0 ? undefined : file.paddedTo;
    context.shortened(record, file.size, { offset, tail, paddedTo });
    return undefined;
  }
  try {
    return noteSeen({ bytes: file.fd, size: file.size }, record, checkpoints)
      ? undefined
      : "rewritten in place";
  } catch (error) {
    // The head can't be read, and nothing says that it has changed.
    checkpoints.raiseSeen(record, file.size);
    throw error;
  }
}

/** Does the file still have the seen bytes after `offset`? The caller detects a shorter file by its size. */
function holdsUnread({ fd, size, recordOnDisk: record }: TailedFile, offset: number): boolean {
  const { furthest } = record;
  return furthest === undefined || furthest.to <= offset || furthest.to > size || holdsFurthest(fd, record);
}
