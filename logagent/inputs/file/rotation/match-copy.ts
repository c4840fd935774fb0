import { fstatSync } from "node:fs";
import { errorCode, unlessSystemError } from "../../../../base/errors.ts";
import { isNamedAfter, likelyActivePaths } from "../../../../base/patterns/rotated-names.ts";
import { beginsWith, type Digest } from "../../../files/digest.ts";
import { contentOf, hashOf } from "../../../files/hash.ts";
import { currentPath, wasDeletedAt } from "../../../files/open.ts";
import {
  createdNs,
  type FileStamp,
  hasMtimeOf,
  KERNEL_TICK_MS,
  lastWriteNs,
  msOf,
  timesFitCheckpoint,
  timesFitFile,
} from "../../../files/times.ts";
import { writtenSize } from "../../../files/zero-padding.ts";
import {
  type Checkpoint,
  hashesOf,
  hasSeenPastHeader,
  isDone,
  isHole,
  isSelectedArchive,
  NO_BYTES,
} from "../../../state/checkpoints/checkpoint.ts";
import { ageOf, compareAges, type Place } from "../stream/age.ts";
import { wasAtPath } from "../stream/blind-window.ts";
import { acknowledgedPart, compare, continues } from "../stream/compare.ts";
import type { SourceContext } from "../task/context.ts";
import { mayBeCopyByTime, streamCopiedAtMs } from "./quick-search.ts";

/** Logs of one program start alike. A shorter fingerprint counts only for files that are named after the checkpoint's path. */
export const KNOWN_BYTES_MIN = 64;

/** An archive or a plain copy. `digest` is undefined if it can't be decompressed. */
export interface Copy {
  readonly stats: FileStamp;
  readonly digest: Digest | undefined;
}

/** Where a stream is: in an open file, or where the search found it. `isDeleted` is from before any directory was listed. */
export type PlaceOrFd =
  | Place
  | {
      readonly kind: "open";
      readonly fd: number;
      readonly isDeleted: boolean;
      readonly isAtRisk: boolean;
      /** The stream has replaced that of a rotated file. */
      readonly isSkipped: boolean;
    }
  /** The file is read from a copy in the data directory, which says nothing about the files of its log. */
  | { readonly kind: "decompressed" };

/** Whether the stream's file is deleted and does not fit into the disk buffer. An archive of it would be a safe copy. */
export function needsArchive(place: PlaceOrFd | undefined): boolean {
  return place?.kind === "open" && place.isAtRisk;
}

/** Whether the stream's file is open, and was deleted at its log's path instead of being rotated. `renamecopy` first adds `.tmp`. */
export function isDeletedLog(
  checkpoint: Checkpoint,
  place: PlaceOrFd | undefined,
): place is Extract<PlaceOrFd, { kind: "open" }> {
  const isDeleted = place?.kind === "open" && place.isDeleted && wasAtPath(checkpoint);
  return (
    isDeleted && [checkpoint.path, `${checkpoint.path}.tmp`].some((path) => wasDeletedAt(place.fd, path))
  );
}

/** The current name of the stream's file, if it has one. */
export function pathOfPlace(place: PlaceOrFd | undefined): string | undefined {
  return place?.kind === "open" ? currentPath(place.fd) : place && "path" in place ? place.path : undefined;
}

/** Reads the stream's file, whether it is open or not. Undefined if that fails. */
export function readPlace<T>(
  place: PlaceOrFd,
  context: SourceContext,
  read: (fd: number) => T,
): T | undefined {
  if (place.kind === "open") return unlessSystemError(() => read(place.fd));
  return "path" in place ? context.peek(place, ({ fd }) => read(fd)) : undefined;
}

/** The checkpoints whose streams an unknown file may be a copy of, during one search. It reads no file. */
export class OriginIndex {
  readonly #places: ReadonlyMap<Checkpoint, PlaceOrFd>;
  readonly #byPath: ReadonlyMap<string, readonly Checkpoint[]>;
  readonly #byHash: ReadonlyMap<string, readonly Checkpoint[]>;
  readonly #headLengths: ReadonlySet<number>;
  /** By the log that their paths are named after. */
  readonly emptyRotatedOrphans: ReadonlyMap<string | undefined, readonly Checkpoint[]>;
  /** The path of each copy found so far. A stream has at most one. */
  readonly copies = new Map<Checkpoint, string>();

  constructor(places: ReadonlyMap<Checkpoint, PlaceOrFd>) {
    this.#places = places;
    const isCandidate = (checkpoint: Checkpoint) =>
      this.isOrphan(checkpoint) ||
      (places.get(checkpoint)?.kind !== "live" &&
        checkpoint.isCompressed !== true &&
        checkpoint.archiveKey === undefined);
    const checkpoints = [...places.keys().filter(isCandidate)];
    this.#byPath = Map.groupBy(checkpoints, ({ path }) => path);
    const empty = checkpoints.filter((one) => one.seen === 0 && this.isOrphan(one));
    this.emptyRotatedOrphans = Map.groupBy(empty, ({ path }) => likelyActivePaths(path).at(-1));
    this.#byHash = Map.groupBy(checkpoints, ({ fingerprint }) => fingerprint.hash);
    this.#headLengths = new Set(checkpoints.map(({ fingerprint }) => fingerprint.length));
  }

  at(path: string): readonly Checkpoint[] {
    return this.#byPath.get(path) ?? [];
  }

  /** An orphan is a stream whose file is gone, although it has unshipped bytes or was truncated, so that a copy is expected. */
  isOrphan(checkpoint: Checkpoint): boolean {
    const isExpected =
      !isDone(checkpoint) || (checkpoint.truncatedBy !== undefined && checkpoint.archiveKey === undefined);
    return isExpected && !isSelectedArchive(checkpoint) && this.#places.get(checkpoint)?.kind === "gone";
  }

  /**
   * The streams that may start with `head`. The log's own come first, then open files, which can be compared in full, then the
   * largest, then the oldest.
   */
  startingLike(head: Buffer, logPath: string): readonly Checkpoint[] {
    const lengths = [...this.#headLengths].filter((length) => length > 0 && length <= head.byteLength);
    const alike = lengths.flatMap((length) => this.#byHash.get(hashOf(head.subarray(0, length)).hash) ?? []);
    const isOfLog = ({ path }: Checkpoint) =>
      [logPath, ...likelyActivePaths(logPath)].some((log) => path === log || isNamedAfter(path, { log }));
    const age = (checkpoint: Checkpoint) => ageOf({ checkpoint, place: { kind: "gone" } });
    // Since its last poll, an open file may have got its first bytes or been rewritten.
    const near = [alike, this.at(logPath), this.#byHash.get(NO_BYTES.hash) ?? []].flat();
    const open = near.filter((one) => this.#places.get(one)?.kind === "open");
    const distinctive = alike.filter(
      (one) => isOfLog(one) || (one.fingerprint.length >= KNOWN_BYTES_MIN && !isHole(one.fingerprint)),
    );
    return [...new Set([...distinctive, ...open])].sort(
      (a, b) =>
        Number(isOfLog(b)) - Number(isOfLog(a)) ||
        Number(open.includes(b)) - Number(open.includes(a)) ||
        b.seen - a.seen ||
        compareAges(age(a), age(b)),
    );
  }

  /**
   * False if the stream already has a copy, or a rotated file created at `createdAfterNs` lies between the stream and the
   * file.
   */
  isFreeFor(
    checkpoint: Checkpoint,
    { logPath, createdAfterNs = 0n }: { readonly logPath: string; readonly createdAfterNs?: bigint },
  ): boolean {
    const isTooOld =
      checkpoint.path === logPath &&
      checkpoint.truncatedBy === undefined &&
      checkpoint.birthtimeNs < createdAfterNs &&
      (checkpoint.writtenAtMs ?? checkpoint.seenAtMs) < msOf(createdAfterNs) &&
      this.isOrphan(checkpoint);
    return !isTooOld && !this.copies.has(checkpoint);
  }
}

/**
 * Orders the checkpoints to compare with a copy. Those with exactly its mtime come first, then those with its size. A
 * truncated or very short stream fits many files, so it must not take the copy of a stream of the right size, even an unwanted
 * one.
 */
export function rank(
  checkpoints: readonly Checkpoint[],
  { stats, digest }: Copy,
  isWanted: (checkpoint: Checkpoint) => boolean,
): readonly Checkpoint[] {
  const isVague = ({ truncatedBy, seen }: Checkpoint) => truncatedBy !== undefined || seen < KNOWN_BYTES_MIN;
  const hasVague = checkpoints.some((checkpoint) => isWanted(checkpoint) && isVague(checkpoint));
  const hasTime = (checkpoint: Checkpoint) => hasMtimeOf(stats, checkpoint);
  const hasSize = (checkpoint: Checkpoint) => hasVague && checkpoint.seen === digest?.size;
  return checkpoints
    .filter((checkpoint) => hasTime(checkpoint) || hasSize(checkpoint) || isWanted(checkpoint))
    .sort(
      (a, b) =>
        Number(hasTime(b)) - Number(hasTime(a)) ||
        Number(hasSize(b)) - Number(hasSize(a)) ||
        Number(isWanted(b)) - Number(isWanted(a)),
    );
}

/** Compares a copy with the stream's file, or with its checkpoint if the file is gone or overwritten. */
export function matchesStream(
  copy: Copy,
  { checkpoint, place }: { readonly checkpoint: Checkpoint; readonly place: PlaceOrFd },
  context: SourceContext,
): boolean {
  const test = (fd: number) => {
    try {
      return (
        matchesOpenFile(copy, fd) ||
        (continues(acknowledgedPart(checkpoint), contentOf(fd)) ? false : undefined)
      );
    } catch (error) {
      if (errorCode(error) === undefined) throw error;
      // A compressor deletes its input. So an unreadable file is not the original if it is still linked, or its checkpoint
      // differs.
      if (
        fstatSync(fd).nlink > 0 ||
        (checkpoint.fingerprint.length > 0 && !matchesCheckpoint(copy, checkpoint))
      )
        return false;
      throw error;
    }
  };
  return (
    (place.kind === "open" ? test(place.fd) : readPlace(place, context, test)) ??
    matchesCheckpoint(copy, checkpoint)
  );
}

/** Whether an archive was made from this open file. The application may have kept writing after the file was deleted. */
export function matchesOpenFile({ stats, digest }: Copy, fd: number): boolean {
  const original = fstatSync(fd, { bigint: true });
  if (digest === undefined) return timesFitFile(stats, original, { hasGrown: false });
  const hasGrown = digest.size < writtenSize(fd, Number(original.size));
  if (hasGrown && (original.nlink > 0n || digest.size < KNOWN_BYTES_MIN)) return false;
  return timesFitFile(stats, original, { hasGrown }) && beginsWith(fd, digest);
}

/** Compares a copy with a checkpoint. That has only times and hashes, so a file that merely starts alike may pass. */
export function matchesCheckpoint({ stats, digest }: Copy, checkpoint: Checkpoint): boolean {
  const isTruncated = checkpoint.truncatedBy !== undefined;
  const isInTime = isTruncated
    ? mayBeCopyByTime(stats, checkpoint)
    : timesFitCheckpoint(stats, checkpoint, {
        hasMore: (digest?.size ?? 0) > checkpoint.seen,
        mayBeCopy: !wasAtPath(checkpoint),
      });
  // A short stream or a shorter copy leaves little to compare, so the copy must be newer than the checkpoint or its last write.
  // Every older rotated file matches a fingerprint of zeros, and may have been compressed later. Its mtime rules it out.
  const { fingerprint, foundAtMs = 0 } = checkpoint;
  const copiedMs = streamCopiedAtMs(stats, checkpoint);
  const isNewer = isHole(fingerprint)
    ? msOf(stats.mtimeNs) > foundAtMs
    : copiedMs >= foundAtMs - KERNEL_TICK_MS;
  const mayBeShorter = isTruncated && isNewer;
  const isAfterLastWrite = copiedMs > (checkpoint.writtenAtMs ?? Number.POSITIVE_INFINITY);
  if (isTruncated && !mayBeShorter && !isAfterLastWrite && checkpoint.fingerprint.length < KNOWN_BYTES_MIN)
    return false;
  if (!isInTime || digest === undefined) return isInTime;
  const comparison = hashesOf(checkpoint).length === 0 ? "different" : compare(checkpoint, digest);
  // The file may have grown between the copy and the truncation.
  const madeAtMs = Math.min(msOf(createdNs(stats)), msOf(stats.mtimeNs));
  // An older file of the log may have been compressed since, and keeps only its mtime.
  const isOlderFile = lastWriteNs(stats) < checkpoint.birthtimeNs;
  const hasGrownSince = !isOlderFile && madeAtMs <= (checkpoint.writtenAtMs ?? madeAtMs) + KERNEL_TICK_MS;
  return comparison !== "different" && (comparison !== "prefix" || (mayBeShorter && hasGrownSince));
}

/** Whether an archive would add lines to a stream with only a matching header as evidence. */
export function mayShareOnlyHeader({ stats, digest }: Copy, checkpoint: Checkpoint): boolean {
  return (
    (digest?.size ?? 0) > checkpoint.seen && !hasSeenPastHeader(checkpoint) && !hasMtimeOf(stats, checkpoint)
  );
}
