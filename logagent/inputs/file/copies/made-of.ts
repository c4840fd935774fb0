import { fstatSync } from "node:fs";
import { errorCode } from "../../../../base/errors.ts";
import { type Checkpoint, hasSeenPastHeader } from "../../../state/checkpoints/checkpoint.ts";
import { hasTimeOf, timesFitFile, timesFitRecord } from "../compressed/packed-times.ts";
import type { FileStamp } from "../disk/file-stamp.ts";
import { KERNEL_TICK_MS } from "../disk/kernel-tick.ts";
import { type OpenLimits, peek } from "../disk/open-file.ts";
import { beginsWith, type Digest, holdsRecord } from "../identity/digest.ts";
import { holdsShipped } from "../identity/file-hash.ts";
import { copiedAtMs, mayBeCopyByTime } from "../identity/may-have-copy.ts";
import { writtenSize } from "../identity/written-end.ts";
import { wasAtPath } from "../lanes/gap.ts";
import type { Place } from "../lanes/scan-result.ts";

/** Logs of one program begin alike. A record that knows fewer bytes counts only for files that are named after its path. */
export const KNOWN_BYTES_MIN = 64;

/** A compressed file, or a plain copy. `digest` is undefined if it can not be unpacked. */
export interface Copy {
  readonly stats: FileStamp;
  readonly digest: Digest | undefined;
}

/** Where the content of a record is: in an open file, or where the search found it. */
export type Whereabouts = Place | { readonly kind: "open"; readonly fd: number };

/** Compares with the content's file. If that is gone or shredded by now, the record has to tell. */
export function matchesContent(
  copy: Copy,
  { record, place }: { readonly record: Checkpoint; readonly place: Whereabouts },
  limits: OpenLimits,
): boolean {
  const compare = ({ fd }: { readonly fd: number }) => {
    try {
      return matchesOpenFile(copy, fd) || (holdsShipped(fd, record) ? false : undefined);
    } catch (error) {
      if (errorCode(error) === undefined) throw error;
      // A compressor deletes its input. So an unreadable file is another one if it has a name, or if its record differs.
      if (fstatSync(fd).nlink > 0 || (record.fingerprint.length > 0 && !matchesRecord(copy, record)))
        return false;
      throw error;
    }
  };
  if (place.kind === "open") return compare(place) ?? matchesRecord(copy, record);
  return ("path" in place ? peek(place, limits, compare) : undefined) ?? matchesRecord(copy, record);
}

/** Was a compressed file made of this open one? A program may have gone on writing after the file was deleted. */
export function matchesOpenFile({ stats, digest }: Copy, fd: number): boolean {
  const original = fstatSync(fd, { bigint: true });
  if (digest === undefined) return timesFitFile(stats, original, { hasGrown: false });
  const hasGrown = digest.size < writtenSize(fd, Number(original.size));
  if (hasGrown && (original.nlink > 0n || digest.size < KNOWN_BYTES_MIN)) return false;
  return timesFitFile(stats, original, { hasGrown }) && beginsWith(fd, digest);
}

/** Compares with a content whose file is gone. Only the record's times and hashes are known, so a file that begins alike may pass. */
export function matchesRecord({ stats, digest }: Copy, record: Checkpoint): boolean {
  const isCut = record.cutBy !== undefined;
  const isInTime = isCut
    ? mayBeCopyByTime(stats, record)
    : timesFitRecord(stats, record, {
        hasMore: (digest?.size ?? 0) > record.seen,
        mayBeCopy: !wasAtPath(record),
      });
  // Little can be compared of a short content, or of a shorter copy. Then the copy has to be younger than the record, or than its last write.
  const mayBeShorter = isCut && copiedAtMs(stats) >= (record.foundAtMs ?? 0) - KERNEL_TICK_MS;
  const isAfterLastWrite = copiedAtMs(stats) > (record.writtenAtMs ?? Number.POSITIVE_INFINITY);
  if (isCut && !mayBeShorter && !isAfterLastWrite && record.fingerprint.length < KNOWN_BYTES_MIN)
    return false;
  return isInTime && (digest === undefined || holdsRecord(digest, record, { mayBeShorter }));
}

/** Would a compressed file add lines to a content on the evidence of a header alone? */
export function mayShareOnlyHeader({ stats, digest }: Copy, record: Checkpoint): boolean {
  return (digest?.size ?? 0) > record.seen && !hasSeenPastHeader(record) && !hasTimeOf(stats, record);
}
