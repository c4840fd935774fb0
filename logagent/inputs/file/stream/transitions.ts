// The state machine of the file input. Nothing else changes a checkpoint's state or decides that bytes are lost.
//
// A stream is what a file holds from one truncation to the next. It has one id and one checkpoint, and it can outlive its
// file in a copy or a compressed archive. Polls, scans and searches only report events. `transition` returns the stream's
// next location, the changes to its checkpoint, and the loss records to write.
//
//   event                 from                  to         loss record
//   located               any but unlinked      as found
//   deleted               active, rotated       unlinked
//   vanished              any                   missing    none yet; done if nothing is left to ship
//   fileGone              any                   missing    none yet; done if nothing is left to ship
//   truncated             any                   missing    none yet; the file's new content is a new stream
//   copyFound             missing               rotated    bytes seen after the end of the copy
//   archiveFound          missing               archived   bytes seen after the end of the archive
//   bufferOpened          any without a name    archived   bytes seen after the end of the copy; of unknown size after a truncation
//   bufferDamaged         archived              the same   the damaged lines
//   searchEnded           missing               done       the rest; none if the idle rule holds
//   archiveUnreadable     archived              done       the rest
//   disallowed            any                   done       the rest
//   evicted, unowned      unlinked              done       the rest
//   metadataExpired       unlinked, archived    done       the rest
//   unmounted             any                   missing    unsaved bytes, of unknown size if written late; done if none are left
//   closed                unlinked, archived    missing    none yet; done if nothing is left to ship
//   expired               any                   removed    the rest, if any bytes were not shipped
//   streamsMissed         any                   the same   of unknown size
//   rewritten             any                   the same   of unknown size
//   writesMissed          any                   the same   of unknown size
//   shrank                any                   the same   the removed and the unverified bytes, and one of unknown size
//
// For example, `copytruncate` followed by `gzip`:
//
//   1. A poll finds the file shorter than the offset: `truncated`, active → missing.
//   2. The search finds app.log.1 with the same hashes: `copyFound`, missing → rotated. Reading resumes at the offset.
//   3. gzip replaces it with app.log.1.gz. If the copy is open, it is read to its end: `deleted`, then `closed`.
//      If not, `archiveFound` moves the stream to archived, and reading resumes in the decompressed content.
//
// If gzip comes before the search, step 2 is skipped. If the search finds neither file, `searchEnded` reports the loss.

import { invariant } from "../../../../base/invariant.ts";
import { isLineStart, type LinePosition } from "../../../pipeline/framing/types.ts";
import type { FileAccount } from "../../../state/checkpoints/account.ts";
import {
  type BytesHash,
  type Checkpoint,
  type CheckpointChanges,
  earliestWithheld,
  type FileIdentity,
  hasEndedInPlace,
  identityOf,
  isDistinct,
  isDone,
  type LossReason,
  NO_BYTES,
  stableKeyOf,
  type WithheldFrom,
  withheldFromOf,
} from "../../../state/checkpoints/checkpoint.ts";
import { countLoss, type Loss, lostBytes } from "../../../state/losses/loss.ts";
import { neverAtPathMs } from "./blind-window.ts";

export type Location =
  /** At the path of its log. */
  | "active"
  /** In a plain file under another name: the original or a copy. */
  | "rotated"
  /** In a deleted file that the agent has open. */
  | "unlinked"
  /** In a compressed file, or in the disk buffer. */
  | "archived"
  /** In no known file. Every stream starts here after a restart. */
  | "missing"
  /** In no known file, and every byte is sent or reported as lost. A later search may still find it. */
  | "done";

export interface StreamState {
  readonly location: Location;
  readonly checkpoint: Checkpoint;
}

/** The end of a copy or an archive: its size, and the hash of its last bytes. */
interface CopyEnd {
  readonly size: number;
  readonly tail: BytesHash;
}

type Owner = Pick<Checkpoint, "entry" | "topic">;

export interface Unmount {
  /** The files stay in the volume. */
  readonly mayReturn: boolean;
  /** Later writes have already been reported as a possible loss. */
  readonly isReported?: boolean;
}

/** Times are milliseconds since the Unix epoch. `sentTo` is the end of the bytes that are acknowledged or in flight. */
export type StreamEvent =
  // From scans and searches.
  | { readonly kind: "located"; readonly at: "active" | "rotated" | "archived" }
  | { readonly kind: "vanished" }
  /** The stream's file is in this directory, under any name. Undefined: the directory of its path. */
  | { readonly kind: "moved"; readonly folder: string | undefined }
  /** The entry now matches the stream's log under another path. */
  | { readonly kind: "pathReplaced"; readonly path: string }
  /** The same file has another device, inode number or creation time. */
  | { readonly kind: "renumbered"; readonly identity: FileIdentity }
  /** Without creation times: no file with its inode number has its bytes, so that number no longer identifies it. */
  | { readonly kind: "fileGone" }
  /** The stream's place among the streams of its path is now known. See `Checkpoint.startedAtMs`. */
  | { readonly kind: "ordered"; readonly startedAtMs: number }
  /** The stream begins with the rest of a container's line. */
  | { readonly kind: "lineContinued"; readonly startPosition: LinePosition }
  /** Other streams may have been at its path since `sinceMs`. The default is when it was last seen there. */
  | { readonly kind: "unwatched"; readonly sinceMs?: number }
  /** A complete search has covered its path up to `atMs`. */
  | { readonly kind: "searched"; readonly isAtPath: boolean; readonly atMs: number }
  /** `file` is undefined if the copy is shorter than what was sent, so that reading cannot resume in it. */
  | {
      readonly kind: "copyFound";
      readonly end: CopyEnd;
      readonly file: (FileIdentity & { readonly mtimeMs: number }) | undefined;
      readonly atMs: number;
    }
  /**
   * `end` is undefined if the archive cannot be decompressed. `hasFile`: the original still exists. `isNewest`: no poll saw
   * the original at its path after the archive was made.
   */
  | {
      readonly kind: "archiveFound";
      readonly archive: FileIdentity;
      readonly end: CopyEnd | undefined;
      readonly hasFile: boolean;
      readonly isNewest: boolean;
      readonly sentTo: number;
    }
  /** The stream is shipped, and this archive has exactly its bytes. */
  | { readonly kind: "archiveMatched"; readonly archive: FileIdentity }
  /** Its archive has got other content. If the agent has only ever seen the archive, that ends the stream like a truncation. */
  | { readonly kind: "archiveOverwritten" }
  /** The stream is an archive of its own, which is complete and has this content. */
  | {
      readonly kind: "archiveChecked";
      readonly stamp: string;
      readonly fingerprint: BytesHash;
      readonly end: CopyEnd;
    }
  /** The stream is an unread archive of its own, whose `size` compressed bytes are incomplete or damaged. */
  | { readonly kind: "archiveDamaged"; readonly size: number }
  /** No file with its bytes was found, or can be. `wasIdle`: idle-rule.ts holds, or its container had exited and was shipped. */
  | { readonly kind: "searchEnded"; readonly sentTo: number; readonly wasIdle?: boolean }
  /** Streams that the agent never saw may have been at its path, and will not be shipped. */
  | { readonly kind: "streamsMissed"; readonly reason: LossReason }
  /** These files may be rotated files of its path, or other programs' logs. */
  | { readonly kind: "ambiguousFiles"; readonly paths: readonly string[] }
  // From opening, polling and reading its file.
  | {
      readonly kind: "opened";
      readonly owner: Owner;
      /** Undefined if the file has no name: it is deleted or decompressed. */
      readonly file?: OpenedAs;
    }
  | { readonly kind: "archiveOpened"; readonly end: CopyEnd }
  /** The stream's file is deleted or truncated, and it continues in the disk buffer. `reason` applies if that copy is incomplete. */
  | { readonly kind: "bufferOpened"; readonly end: CopyEnd; readonly reason: LossReason }
  /** The stream's copy in the disk buffer has damaged lines. `unknown`: it has zeros, where the stream may have had lines. */
  | ({ readonly kind: "bufferDamaged" } & Pick<Loss, "from" | "to">)
  | { readonly kind: "archiveUnreadable"; readonly reason: LossReason }
  /** The file still has this stream, and at least `size` bytes. */
  | ({ readonly kind: "observed"; readonly size: number; readonly stat?: Stat | undefined } & NewHashes)
  /** Text has replaced a hole that was skipped. */
  | { readonly kind: "holeFilled"; readonly from: number }
  /** The file may have been truncated and got the same bytes again: it was written without growing. */
  | { readonly kind: "rewritten"; readonly mtimeMs: number }
  /** The file has this size, but its content could not be compared. */
  | { readonly kind: "unreadable"; readonly size: number }
  /** The file is smaller than it was, but still has the bytes up to `read`. `paddedTo` is the end of its trailing zeros. */
  | {
      readonly kind: "shrank";
      readonly size: number;
      readonly sizeBefore: number;
      readonly read: Pick<Checkpoint, "offset" | "tail">;
      readonly paddedTo: number | undefined;
    }
  /** The file was truncated or rewritten, and now has `size` bytes. `isComplete`: nothing was written to it after the last poll. */
  | {
      readonly kind: "truncated";
      readonly reason: LossReason;
      readonly isComplete: boolean;
      readonly size: number;
    }
  /** The stream before it in its file was truncated. */
  | { readonly kind: "predecessorTruncated" }
  /** The stream before it at its path has got a loss record. */
  | { readonly kind: "predecessorLost" }
  /** The next file of its path was gone before it was opened. */
  | { readonly kind: "successorMissed" }
  | { readonly kind: "deleted" }
  /** Whether a program may still have the stream's deleted file open. */
  | { readonly kind: "writerPresent" | "writerGone" }
  /** A program has written to the stream's deleted file. */
  | { readonly kind: "lateWrite"; readonly atMs: number }
  /** A program has written to the deleted file since the agent closed it, or may have. */
  | { readonly kind: "writesMissed" }
  /** The stream's bytes are not lines to ship: a rotated file was shredded, or it repeats what was already sent. */
  | { readonly kind: "skipped"; readonly tail: BytesHash }
  | {
      readonly kind: "acknowledged";
      readonly to: number;
      readonly tail: BytesHash;
      readonly position: LinePosition;
    }
  /** Records at or after `from` are about to be withheld, and for this cause none were before. */
  | { readonly kind: "withheld"; readonly cause: keyof WithheldFrom; readonly from: number }
  /** The filters with this ID are about to drop records at or after `from`, and were not the last ones to drop any. */
  | ({ readonly kind: "filtersChanged" } & NonNullable<Checkpoint["filteredBy"]>)
  /** The bytes before `to` are waiting, and the entry selects their container. */
  | ({ readonly kind: "selected" } & NonNullable<Checkpoint["selected"]>)
  /** More writes are possible, so its end without a trace is a loss of unknown size. */
  | { readonly kind: "inUse" }
  /** No more writes are expected. `isCyclic`: the writer will reuse the name and truncate the file. */
  | { readonly kind: "ended"; readonly isCyclic?: boolean }
  /** `atPathMs` is set if the file is still at its path, and no search for missed streams is pending. */
  | { readonly kind: "closed"; readonly atPathMs: number | undefined; readonly isDeletedAndShipped: boolean }
  // From the agent's limits and its config.
  | { readonly kind: "reassigned"; readonly owner: Owner & Pick<Checkpoint, "excludedUntilMs"> }
  | { readonly kind: "sinksChanged"; readonly isInOtherSink: boolean }
  /** `from: end` has skipped its start, but the entry was not new. Nothing of it has been sent. */
  | { readonly kind: "rewound" }
  /** The stream's deleted file is closed to free disk space. */
  | { readonly kind: "evicted"; readonly sentTo: number }
  /** The stream's closed file was renamed to a path outside `allow`, where it has `size` bytes. */
  | { readonly kind: "disallowed"; readonly size: number }
  /** The stream's deleted file is closed because no entry collects it. */
  | { readonly kind: "unowned" }
  /** The stream's log is long deleted, and the metadata that decides about its lines is still unknown. */
  | { readonly kind: "metadataExpired" }
  /** The stream's volume is unmounted. The bytes up to `savedTo` are sent or in the disk buffer. For `sizeWhenDue`, see `OpenFile`. */
  | ({ readonly kind: "unmounted"; readonly savedTo: number; readonly sizeWhenDue?: number } & Unmount)
  /** No task has seen its file for the retention period, and the file is gone. */
  | { readonly kind: "expired" }
  /** The stream has nothing to ship, or another checkpoint accounts for its bytes. */
  | { readonly kind: "forgotten" };

/** The results of one `stat` call. */
export interface Stat {
  readonly size: number;
  readonly mtimeMs: number;
}

interface OpenedAs extends Stat {
  readonly path: string;
  readonly dev: bigint;
}

interface NewHashes {
  readonly fingerprint?: BytesHash | undefined;
  readonly furthest?: Checkpoint["furthest"];
}

export interface Transition {
  readonly location: Location;
  readonly changes: CheckpointChanges;
  readonly losses: readonly Loss[];
  /** Remove the checkpoint. */
  readonly isRemoved: boolean;
}

/** The location of a stream that this run has not looked for yet. */
export function restoredLocation({ presence }: Checkpoint): Location {
  return presence === "present" ? "missing" : "done";
}

export function transition({ location, checkpoint }: StreamState, event: StreamEvent): Transition {
  const { fingerprint, offset, seen, doubted, furthest, writes, truncatedBy, account } = checkpoint;
  const changes = {
    fingerprint,
    offset,
    seen,
    doubted,
    furthest,
    writes,
    truncatedBy,
    account: { ...account },
  };
  const next: Draft = { location, changes, losses: [], isRemoved: false };
  step(next, checkpoint, event);
  return next;
}

/** Starts with the fields that a transition reads after changing them. Copying all fields would slow down every poll. */
type Changes = { -readonly [Field in keyof CheckpointChanges]: CheckpointChanges[Field] } & {
  fingerprint: BytesHash;
  offset: number;
  seen: number;
  writes: Checkpoint["writes"];
  readonly account: FileAccount;
};

interface Draft {
  location: Location;
  readonly changes: Changes;
  readonly losses: Loss[];
  isRemoved: boolean;
}

function step(next: Draft, before: Checkpoint, event: StreamEvent): void {
  const { changes, location } = next;
  switch (event.kind) {
    case "located":
      // A scan may report what it saw before the deletion.
      if (location !== "unlinked") next.location = event.at;
      return;

    case "vanished":
      next.location = isDone(changes) || location === "done" ? "done" : "missing";
      return;

    case "predecessorTruncated":
      changes.followsTruncation = true;
      return;

    case "successorMissed":
      changes.precedesLoss = true;
      return;

    case "predecessorLost":
      changes.followsLoss = true;
      return;

    case "moved":
      changes.folder = event.folder;
      return;

    case "pathReplaced":
      changes.path = event.path;
      return;

    case "renumbered":
      attach(changes, event.identity);
      return;

    case "fileGone":
      changes.presence = "missing";
      next.location = isDone(changes) ? "done" : "missing";
      return;

    case "ordered":
      changes.startedAtMs = event.startedAtMs;
      return;

    case "lineContinued":
      changes.startPosition = event.startPosition;
      return;

    case "unwatched":
      changes.leftAtMs = event.sinceMs ?? before.leftAtMs ?? before.seenAtMs;
      return;

    case "searched":
      changes.leftAtMs = event.isAtPath ? undefined : (before.leftAtMs ?? before.seenAtMs);
      changes.seenAtMs = event.atMs;
      return;

    case "copyFound": {
      const { end, file } = event;
      reportWritesAfterCopy(next, end);
      if (file !== undefined) {
        endAt(next, end);
        attach(changes, file);
        changes.leftAtMs = neverAtPathMs(file);
        changes.writtenAtMs = Math.ceil(file.mtimeMs);
        changes.seenAtMs = event.atMs;
        next.location = "rotated";
      }
      endWrites(changes);
      return;
    }

    case "archiveFound": {
      const { end } = event;
      if (end !== undefined) reportWritesAfterCopy(next, end);
      changes.archiveKey = stableKeyOf(event.archive);
      if (event.hasFile) return;
      next.location = "archived";
      if (end === undefined) return;
      // The archive accounts for a missing file, unless it lacks some of the lost bytes, which `seen` no longer counts.
      const hasAll = event.isNewest && end.size >= changes.seen + changes.account.lost;
      if (hasAll && before.presence === "missing" && changes.truncatedBy === undefined)
        changes.presence = "deleted";
      // Lines written after the copy was made may have been sent already.
      if (end.size >= event.sentTo) endAt(next, end);
      endWrites(changes);
      return;
    }

    case "archiveMatched":
      changes.archiveKey = stableKeyOf(event.archive);
      return;

    case "archiveOverwritten":
      if (before.archiveKey === undefined) changes.truncatedBy = "rewritten in place";
      else changes.archiveKey = undefined;
      return;

    case "archiveDamaged":
      changes.damagedSize = event.size;
      return;

    case "archiveChecked":
      changes.damagedSize = undefined;
      changes.archiveStamp = event.stamp;
      changes.fingerprint = event.fingerprint;
      changes.presence = "present";
      endAt(next, event.end);
      endWrites(changes);
      return;

    case "searchEnded":
      invariant(
        location === "missing" || location === "done",
        `a search ends for a stream that is ${location}`,
      );
      giveUp(next, before, event);
      return;

    case "streamsMissed":
      lose(next, { from: changes.seen, to: "unknown", reason: event.reason });
      return;

    case "ambiguousFiles":
      changes.unclear = event.paths;
      return;

    case "opened": {
      const { file, owner } = event;
      Object.assign(changes, owner, { isUnsure: false });
      if (file === undefined) return;
      const isAtPath = file.path === before.path;
      if ((isAtPath && !hasEndedInPlace(before)) || file.size !== changes.offset) expectWrites(changes);
      attach(changes, { ...identityOf(before), dev: file.dev });
      noteStat(changes, file);
      return;
    }

    case "archiveOpened":
      endAt(next, event.end);
      return;

    case "bufferOpened":
      endAt(next, event.end, event.reason);
      if (changes.truncatedBy !== undefined && changes.writes === "expected")
        lose(next, { from: changes.seen, to: "unknown", reason: changes.truncatedBy });
      endAsDeleted(changes, before);
      next.location = "archived";
      return;

    case "bufferDamaged": {
      const { seen } = changes;
      lose(next, { from: event.from, to: event.to, reason: "damaged in the disk buffer" });
      // The stream goes on. What has replaced the lost bytes counts as seen too, and is acknowledged like a hole.
      changes.seen = seen;
      changes.account.seen += lostBytes(event);
      return;
    }

    case "archiveUnreadable":
      loseRest(next, before, changes.offset, event.reason);
      return;

    case "holeFilled":
      lose(next, { from: event.from, to: "unknown", reason: "written into a hole that was skipped" });
      return;

    case "observed":
      raiseSeen(changes, event.size);
      if (event.fingerprint !== undefined) changes.fingerprint = event.fingerprint;
      if (event.furthest !== undefined) advanceFurthest(changes, event.furthest);
      if (event.stat !== undefined) noteStat(changes, event.stat);
      return;

    case "rewritten":
      changes.followsTruncation = true;
      changes.rewrittenAtMs = Math.ceil(event.mtimeMs);
      lose(next, { from: changes.seen, to: "unknown", reason: "rewritten in place" });
      return;

    case "unreadable":
      if (changes.seen === 0) changes.statSize = event.size;
      if (event.size <= Math.max(changes.seen, changes.doubted ?? 0)) return;
      changes.doubted = event.size;
      expectWrites(changes);
      return;

    case "shrank": {
      const { size, read, paddedTo = 0 } = event;
      raiseSeen(changes, event.sizeBefore);
      // Preallocated zeros were taken for text, so nothing is lost.
      if (paddedTo >= changes.seen) {
        lowerSeen(changes, size);
        return;
      }
      // Nothing writes to a copy in the disk buffer, so the bytes before its new end are still the stream's.
      if (location === "archived" && before.presence !== "present" && size < changes.seen) {
        lose(next, { from: size, to: changes.seen, reason: "damaged in the disk buffer" });
        rewindFurthest(changes, size, { to: read.offset, tail: read.tail });
        return;
      }
      const reason = "shortened before it was read";
      // The file may have been truncated further and written again. Only a hash rules that out.
      const verified = (changes.furthest?.to ?? 0) <= size ? (changes.furthest?.to ?? 0) : 0;
      const from = Math.min(size, Math.max(read.offset, verified));
      lose(next, { from, to: changes.seen, reason });
      lose(next, { from: read.offset, to: "unknown", reason });
      // Nothing identifies the stream any more, so a copy of it counts as a file of its own.
      if (from === 0) changes.leftAtMs = before.leftAtMs ?? before.seenAtMs;
      rewindFurthest(changes, size, { to: read.offset, tail: read.tail });
      return;
    }

    case "truncated":
      next.location = "missing";
      changes.truncatedBy = event.reason;
      // A smaller unverified size may be that of the new stream.
      if ((changes.doubted ?? 0) > event.size) raiseSeen(changes, changes.doubted ?? 0);
      // Without a hash or a creation time, the stream may even be the same. So the loss is only possible.
      else if (!isDistinct(before)) {
        changes.doubted = undefined;
        if (event.size >= changes.seen) lowerSeen(changes, changes.offset);
      }
      if (event.isComplete) endWrites(changes);
      else expectWrites(changes);
      return;

    case "deleted":
      invariant(location === "active" || location === "rotated", `a stream that is ${location} is deleted`);
      next.location = "unlinked";
      return;

    case "writerPresent":
      changes.mayHaveWriter = true;
      return;

    case "lateWrite":
      changes.mayHaveWriter = true;
      changes.lateWriteAtMs = Math.ceil(event.atMs);
      return;

    case "writerGone":
      changes.mayHaveWriter = undefined;
      if (before.lateWriteAtMs !== undefined) changes.lateWriteAtMs = undefined;
      return;

    case "writesMissed":
      lose(next, { from: changes.seen, to: "unknown", reason: "deleted, and still open in another program" });
      return;

    case "skipped":
      changes.account.seen -= changes.seen - changes.offset;
      changes.offset = changes.seen;
      changes.tail = event.tail;
      endWrites(changes);
      return;

    case "acknowledged":
      // These bytes may have been truncated, and reported as lost, between the read and the delivery.
      raiseSeen(changes, event.to);
      changes.account.acked += event.to - changes.offset;
      changes.offset = event.to;
      changes.tail = event.tail;
      changes.position = isLineStart(event.position) ? undefined : event.position;
      if (before.selected !== undefined && before.selected.to <= event.to) changes.selected = undefined;
      return;

    case "withheld":
      changes.withheldFrom = earliestWithheld(withheldFromOf(before), { [event.cause]: event.from });
      return;

    case "filtersChanged": {
      const areFirst = withheldFromOf(before).filtered === undefined;
      changes.filteredBy = { id: event.id, from: areFirst ? 0 : event.from };
      return;
    }

    case "selected":
      changes.selected = { to: event.to, topic: event.topic };
      return;

    case "inUse":
      expectWrites(changes);
      return;

    case "ended":
      if (event.isCyclic === true) changes.writes = "cycled";
      else endWrites(changes);
      return;

    case "closed":
      if (event.atPathMs !== undefined) changes.seenAtMs = event.atPathMs;
      if (event.isDeletedAndShipped) endAsDeleted(changes, before);
      if (location === "unlinked" || location === "archived")
        next.location = isDone(changes) ? "done" : "missing";
      return;

    case "reassigned":
      Object.assign(changes, event.owner);
      return;

    case "sinksChanged":
      changes.isInOtherSink = event.isInOtherSink || undefined;
      return;

    case "rewound":
      changes.account.seen += changes.offset;
      Object.assign(changes, { offset: 0, tail: NO_BYTES });
      return;

    case "evicted":
      changes.truncatedBy = "deleted, and held for longer than there was room";
      expectWrites(changes);
      giveUp(next, before, event);
      return;

    case "disallowed":
      raiseSeen(changes, event.size);
      loseRest(next, before, changes.offset, "renamed to a path outside allow");
      changes.presence = "missing";
      return;

    case "unowned":
      loseRest(next, before, changes.offset, "deleted, and left by its entry");
      return;

    case "metadataExpired":
      lose(next, {
        from: changes.offset,
        to: changes.seen,
        reason: "deleted, and its metadata stayed unknown",
      });
      endAsDeleted(changes, before);
      next.location = "done";
      return;

    case "unmounted": {
      const { savedTo, mayReturn, sizeWhenDue = changes.seen } = event;
      const reason = "unmounted, and not in the disk buffer";
      const dueTo = Math.max(savedTo, sizeWhenDue);
      // A running pod has written the bytes after that. They are shipped if the volume returns, so their loss is only possible.
      if (mayReturn && changes.seen > dueTo) {
        lowerSeen(changes, dueTo);
        if (event.isReported !== true) lose(next, { from: dueTo, to: "unknown", reason });
      }
      if (changes.seen > savedTo) lose(next, { from: savedTo, to: changes.seen, reason });
      endWrites(changes);
      changes.presence = mayReturn ? "missing" : "deleted";
      next.location = isDone(changes) ? "done" : "missing";
      return;
    }

    case "expired":
      if (Math.max(changes.seen, changes.doubted ?? 0) > changes.offset)
        loseRest(next, before, changes.offset, "gone while nobody held it");
      changes.presence = "missing";
      next.isRemoved = true;
      return;

    case "forgotten":
      lowerSeen(changes, changes.offset);
      next.location = "done";
      next.isRemoved = true;
      return;

    default:
      event satisfies never;
  }
}

/** Reports the rest of a stream that is in no file. Its checkpoint stays if the file may turn up, or bytes are in flight. */
function giveUp(
  next: Draft,
  before: Checkpoint,
  { sentTo, wasIdle }: { readonly sentTo: number; readonly wasIdle?: boolean },
): void {
  const { changes } = next;
  if (wasIdle === true) next.location = "done";
  else loseRest(next, before, sentTo, changes.truncatedBy ?? "gone while nobody held it");
  // A crash must report the bytes in flight as lost.
  raiseSeen(changes, sentTo);
  endWrites(changes);
  changes.presence = "missing";
  next.isRemoved = changes.truncatedBy !== undefined && before.archiveKey === undefined && isDone(changes);
}

/** Reports the seen bytes from `from` on, and a loss of unknown size unless the end of the stream is known. */
function loseRest(next: Draft, before: Checkpoint, from: number, reason: LossReason): void {
  const { changes } = next;
  raiseSeen(changes, changes.doubted ?? 0);
  const { seen, truncatedBy, writes } = changes;
  if (seen > from) lose(next, { from, to: seen, reason });
  const isEndKnown =
    writes !== "expected" && (truncatedBy !== undefined || before.archiveStamp !== undefined);
  if (!isEndKnown) lose(next, { from: Math.max(from, seen), to: "unknown", reason });
  endWrites(changes);
  next.location = "done";
}

/** The writer continued between the copy and the truncation, so it probably wrote more than the agent saw. */
function reportWritesAfterCopy(next: Draft, { size }: CopyEnd): void {
  const { truncatedBy, seen } = next.changes;
  if (truncatedBy !== undefined && size < seen)
    lose(next, { from: seen, to: "unknown", reason: truncatedBy });
}

/** Ends a stream where its copy ends. Seen bytes after that are lost. */
function endAt(
  next: Draft,
  { size, tail }: CopyEnd,
  reason: LossReason = next.changes.truncatedBy ?? "shortened before it was read",
): void {
  const { changes } = next;
  if (changes.truncatedBy === undefined) raiseSeen(changes, changes.doubted ?? 0);
  changes.doubted = undefined;
  if (changes.seen > size) lose(next, { from: size, to: changes.seen, reason });
  if (size < changes.fingerprint.length) changes.fingerprint = tail;
  raiseSeen(changes, size);
  rewindFurthest(changes, size, { to: size, tail });
  advanceFurthest(changes, { to: size, tail });
}

function lose({ changes, losses }: Draft, loss: Loss): void {
  losses.push(loss);
  countLoss(changes, loss);
}

/** The stream is in this plain file. */
function attach(changes: Changes, file: FileIdentity): void {
  Object.assign(changes, identityOf(file));
  changes.truncatedBy = undefined;
  changes.presence = "present";
}

function noteStat(changes: Changes, { size, mtimeMs }: Stat): void {
  changes.writtenAtMs = Math.ceil(mtimeMs);
  changes.statSize = size;
}

function expectWrites(changes: Changes): void {
  changes.writes = "expected";
}

function endWrites(changes: Changes): void {
  if (changes.writes === "expected") changes.writes = "ended";
}

/** A missing file stays missing: what was deleted may be only a copy of it. */
function endAsDeleted(changes: Changes, { presence }: Checkpoint): void {
  endWrites(changes);
  if (presence === "present") changes.presence = "deleted";
}

function raiseSeen(changes: Changes, size: number): void {
  if (changes.doubted !== undefined && size >= changes.doubted) changes.doubted = undefined;
  if (size <= changes.seen) return;
  expectWrites(changes);
  changes.account.seen += size - changes.seen;
  changes.seen = size;
}

function lowerSeen(changes: Changes, size: number): void {
  if (size >= changes.seen) return;
  changes.account.seen -= changes.seen - size;
  changes.seen = size;
}

type Furthest = NonNullable<Checkpoint["furthest"]>;

function advanceFurthest(changes: Changes, furthest: Furthest): void {
  if (furthest.to > (changes.furthest?.to ?? 0)) changes.furthest = furthest;
}

/** The bytes after `size` are gone, so their hash is replaced. */
function rewindFurthest(changes: Changes, size: number, furthest: Furthest): void {
  if ((changes.furthest?.to ?? 0) > size) changes.furthest = furthest;
}
