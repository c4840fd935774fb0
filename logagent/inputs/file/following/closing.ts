import { closeSync } from "node:fs";
import { errorCode } from "../../../../base/errors.ts";
import { nextFlushMs, timeoutsOfFile } from "../../../pipeline/rules/flush-timeouts.ts";
import { identityOf, isDistinct } from "../../../state/checkpoints/checkpoint.ts";
import type { SourceContext } from "../context/source-context.ts";
import type { FileStamp } from "../disk/file-stamp.ts";
import type { HeldFiles } from "../held/held-files.ts";
import type { TailedFile } from "../held/tailed-file.ts";
import { mayHaveCopy } from "../identity/may-have-copy.ts";
import { followContent, takeReplacement } from "../losses/content-change.ts";
import { rememberUnread } from "../losses/unread.ts";

/** Closes a file that is not shipping. A scan opens it again when it differs from `stamp`, or has bytes left. */
export function closeFile(file: TailedFile, held: HeldFiles, stamp?: FileStamp): void {
  const { context } = held;
  const { checkpoints, clock } = context.deps;
  if (stamp !== undefined) noteStamp(file, stamp, context);
  const atMs = clock.wallMs();
  lookOnceMore(file, context);
  checkpoints.noteUnverifiedSize(file.recordOnDisk, file.doubtedSize);
  if (file.replacement !== undefined || file.isBehindCopies) file.generation.lastClose = undefined;
  takeReplacement(file, held);
  const { record } = file;
  // Another file may have been at the path since a rotated one left it. Only a search may close that gap.
  if (file.generation.isLive && !file.isDeleted && file.statAt(record.path) !== undefined)
    checkpoints.apply(record, { kind: "seen", atMs });
  held.release(file);
  if (!handOn(file, context)) closeSync(file.fd);
  if (file.isDeleted && file.isShipped) checkpoints.apply(record, { kind: "deleted" });
  checkpoints.touch(record);
}

/** Closes a file to let others go first, if a scan can find it again. False: it stays open. */
export function stepAside(file: TailedFile, held: HeldFiles): boolean {
  const { record, closeCost, generation } = file;
  file.givesWaySinceMs = undefined;
  const isFoundAgain =
    closeCost.kind !== "bound" && (isDistinct(record) || record.seen + file.doubtedSize === 0);
  const stamp = closeCost.kind === "lingering" ? file.stamp() : file.statAt(generation.lane);
  if (!isFoundAgain || stamp === undefined) {
    file.isBehindCopies = false;
    return false;
  }
  // It has not waited out its time for late writes.
  if (!generation.isLive && !file.isDeleted && !file.isUnpacked)
    held.context.deps.checkpoints.apply(record, { kind: "in use" });
  closeFile(file, held, stamp);
  if (!isDistinct(record) && record.seen === 0) held.context.deps.checkpoints.remove(record);
  return true;
}

/** Closes a deleted file whose disk space is needed. Its rest is lost. */
export function giveUp(file: TailedFile, held: HeldFiles): void {
  const { context } = held;
  takeReplacement(file, held);
  context.lostRest(file.record, file.cursor.offset, "deleted, and held for longer than there was room");
  held.release(file);
  context.settling.retire(file.record);
  closeSync(file.fd);
}

function noteStamp(file: TailedFile, stamp: FileStamp, { entry }: SourceContext): void {
  const { cursor, grownAtMs, record, size, generation } = file;
  // Text may take the place of a live file's zeros, and no stamp shows that.
  const readTo = generation.isLive || file.hasUnread ? cursor.readTo : (file.paddedTo ?? size);
  if (Number(stamp.size) !== readTo) return;
  const waitMs =
    size > cursor.offset
      ? nextFlushMs(timeoutsOfFile(entry, record.path), file.flushed)
      : Number.POSITIVE_INFINITY;
  generation.lastClose = { stamp, grownAtMs, flushAtMs: grownAtMs + waitMs };
}

/** The file may have grown, or may have been deleted, since the last look. */
function lookOnceMore(file: TailedFile, context: SourceContext): void {
  try {
    followContent(file, file.look(context.deps.clock.monotonicMs()), context);
    rememberUnread(file, context);
  } catch (error) {
    if (errorCode(error) === undefined) throw error;
    file.doubt();
  }
}

/** Leaves the descriptor of a deleted file with unshipped bytes to the task that comes next. False: the caller closes it. */
function handOn({ fd, record, size, isDeleted, generation }: TailedFile, context: SourceContext): boolean {
  const { leftFiles } = context.deps;
  if (leftFiles === undefined || !isDeleted || size === record.offset) return false;
  if (leftFiles.isOpen)
    leftFiles.leave({ fd, identity: identityOf(record), record, lanePath: generation.lane });
  else if (!mayHaveCopy(record, context)) leftFiles.abandon(record);
  return leftFiles.isOpen;
}
