import { fstatSync } from "node:fs";
import { errorCode } from "../../../../base/errors.ts";
import { isNamedAfter, unambiguousLivePaths } from "../../../../base/patterns/rotated-names.ts";
import {
  type Checkpoint,
  hashesOf,
  hasSeenPastHeader,
  isDone,
  isHole,
  NO_BYTES,
} from "../../../state/checkpoints/checkpoint.ts";
import { beginsWith, type Digest } from "../fs/digest.ts";
import { contentOf, hashOf } from "../fs/hash.ts";
import { type OpenLimits, peek } from "../fs/open.ts";
import {
  type FileStamp,
  hasTimeOf,
  KERNEL_TICK_MS,
  msOf,
  timesFitFile,
  timesFitRecord,
} from "../fs/times.ts";
import { writtenSize } from "../fs/zero-padding.ts";
import { ageOf, compareAges, type Place } from "../stream/age.ts";
import { wasAtPath } from "../stream/blind-window.ts";
import { acknowledgedPart, compare, continues } from "../stream/compare.ts";
import { copiedAtMs, mayBeCopyByTime } from "./quick-search.ts";

type Records = readonly Checkpoint[];

/** The records that an unknown file may be a copy of, during one search. It reads no file. */
export class Candidates {
  readonly #places: ReadonlyMap<Checkpoint, Whereabouts>;
  readonly #byPath: ReadonlyMap<string, Records>;
  readonly #byHash: ReadonlyMap<string, Records>;
  readonly #headLengths: ReadonlySet<number>;
  /** The path of each copy that is found. A checkpoint has one copy at most. */
  readonly copies = new Map<Checkpoint, string>();

  constructor(places: ReadonlyMap<Checkpoint, Whereabouts>) {
    this.#places = places;
    const isCandidate = (checkpoint: Checkpoint) =>
      this.isOrphan(checkpoint) ||
      (places.get(checkpoint)?.kind !== "live" &&
        checkpoint.isPacked !== true &&
        checkpoint.packedAs === undefined);
    const records = [...places.keys().filter(isCandidate)];
    this.#byPath = Map.groupBy(records, ({ path }) => path);
    this.#byHash = Map.groupBy(records, ({ fingerprint }) => fingerprint.hash);
    this.#headLengths = new Set(records.map(({ fingerprint }) => fingerprint.length));
  }

  at(path: string): Records {
    return this.#byPath.get(path) ?? [];
  }

  /** Has the content lost its file too early? */
  isOrphan(checkpoint: Checkpoint): boolean {
    const isExpected =
      !isDone(checkpoint) || (checkpoint.cutBy !== undefined && checkpoint.packedAs === undefined);
    return isExpected && this.#places.get(checkpoint)?.kind === "gone";
  }

  /** The records of the logPath come first. Then open files, which can be compared whole. Then those that know most, and the oldest. */
  beginningLike(head: Buffer, logPath: string): Records {
    const lengths = [...this.#headLengths].filter((length) => length > 0 && length <= head.byteLength);
    const alike = lengths.flatMap((length) => this.#byHash.get(hashOf(head.subarray(0, length)).hash) ?? []);
    const isOfLane = ({ path }: Checkpoint) =>
      [logPath, ...unambiguousLivePaths(logPath)].some((log) => path === log || isNamedAfter(path, { log }));
    const age = (checkpoint: Checkpoint) => ageOf({ checkpoint, place: { kind: "gone" } });
    // An open file may have grown from nothing, or may have been rewritten, since its last look.
    const near = [alike, this.at(logPath), this.#byHash.get(NO_BYTES.hash) ?? []].flat();
    const open = near.filter((one) => this.#places.get(one)?.kind === "open");
    const tellable = alike.filter(
      (one) => isOfLane(one) || (one.fingerprint.length >= KNOWN_BYTES_MIN && !isHole(one.fingerprint)),
    );
    return [...new Set([...tellable, ...open])].sort(
      (a, b) =>
        Number(isOfLane(b)) - Number(isOfLane(a)) ||
        Number(open.includes(b)) - Number(open.includes(a)) ||
        b.seen - a.seen ||
        compareAges(age(a), age(b)),
    );
  }

  /** False if the checkpoint has its copy, or if a generation that was born at `bornAfterNs` lies between the checkpoint and the file. */
  isFreeFor(
    checkpoint: Checkpoint,
    { logPath, bornAfterNs = 0n }: { readonly logPath: string; readonly bornAfterNs?: bigint },
  ): boolean {
    const isTooOld =
      checkpoint.path === logPath &&
      checkpoint.cutBy === undefined &&
      checkpoint.birthtimeNs < bornAfterNs &&
      (checkpoint.writtenAtMs ?? checkpoint.seenAtMs) < msOf(bornAfterNs) &&
      this.isOrphan(checkpoint);
    return !isTooOld && !this.copies.has(checkpoint);
  }
}

/**
 * The order in which records are compared with a copy. A checkpoint with the very time of its last write comes first. The copy of a
 * truncated file may have any size, and a checkpoint of a few bytes fits many files. So such a checkpoint comes after each one of the right size,
 * even one whose copy nobody wants.
 */
export function rank(
  records: Records,
  { stats, digest }: Copy,
  isWanted: (checkpoint: Checkpoint) => boolean,
): Records {
  const isVague = ({ cutBy, seen }: Checkpoint) => cutBy !== undefined || seen < KNOWN_BYTES_MIN;
  const hasVague = records.some((checkpoint) => isWanted(checkpoint) && isVague(checkpoint));
  const hasTime = (checkpoint: Checkpoint) => hasTimeOf(stats, checkpoint);
  const hasSize = (checkpoint: Checkpoint) => hasVague && checkpoint.seen === digest?.size;
  return records
    .filter((checkpoint) => hasTime(checkpoint) || hasSize(checkpoint) || isWanted(checkpoint))
    .sort(
      (a, b) =>
        Number(hasTime(b)) - Number(hasTime(a)) ||
        Number(hasSize(b)) - Number(hasSize(a)) ||
        Number(isWanted(b)) - Number(isWanted(a)),
    );
}

/** Logs of one program begin alike. A checkpoint that knows fewer bytes counts only for files that are named after its path. */
export const KNOWN_BYTES_MIN = 64;

/** A compressed file, or a plain copy. `digest` is undefined if it can not be unpacked. */
export interface Copy {
  readonly stats: FileStamp;
  readonly digest: Digest | undefined;
}

/** Where the content of a checkpoint is: in an open file, or where the search found it. */
export type Whereabouts = Place | { readonly kind: "open"; readonly fd: number };

/** Compares with the content's file. If that is gone or shredded by now, the checkpoint has to tell. */
export function matchesContent(
  copy: Copy,
  { checkpoint, place }: { readonly checkpoint: Checkpoint; readonly place: Whereabouts },
  limits: OpenLimits,
): boolean {
  const test = ({ fd }: { readonly fd: number }) => {
    try {
      return (
        matchesOpenFile(copy, fd) ||
        (continues(acknowledgedPart(checkpoint), contentOf(fd)) ? false : undefined)
      );
    } catch (error) {
      if (errorCode(error) === undefined) throw error;
      // A compressor deletes its input. So an unreadable file is another one if it has a name, or if its checkpoint differs.
      if (fstatSync(fd).nlink > 0 || (checkpoint.fingerprint.length > 0 && !matchesRecord(copy, checkpoint)))
        return false;
      throw error;
    }
  };
  if (place.kind === "open") return test(place) ?? matchesRecord(copy, checkpoint);
  return ("path" in place ? peek(place, limits, test) : undefined) ?? matchesRecord(copy, checkpoint);
}

/** Was a compressed file made of this open one? A program may have gone on writing after the file was deleted. */
export function matchesOpenFile({ stats, digest }: Copy, fd: number): boolean {
  const original = fstatSync(fd, { bigint: true });
  if (digest === undefined) return timesFitFile(stats, original, { hasGrown: false });
  const hasGrown = digest.size < writtenSize(fd, Number(original.size));
  if (hasGrown && (original.nlink > 0n || digest.size < KNOWN_BYTES_MIN)) return false;
  return timesFitFile(stats, original, { hasGrown }) && beginsWith(fd, digest);
}

/** Compares with a content whose file is gone. Only the checkpoint's times and hashes are known, so a file that begins alike may pass. */
export function matchesRecord({ stats, digest }: Copy, checkpoint: Checkpoint): boolean {
  const isCut = checkpoint.cutBy !== undefined;
  const isInTime = isCut
    ? mayBeCopyByTime(stats, checkpoint)
    : timesFitRecord(stats, checkpoint, {
        hasMore: (digest?.size ?? 0) > checkpoint.seen,
        mayBeCopy: !wasAtPath(checkpoint),
      });
  // Little can be compared of a short content, or of a shorter copy. Then the copy has to be younger than the checkpoint, or than its last write.
  // Every earlier generation matches a fingerprint of zeros, and may have been compressed later. Its mtime rules it out.
  const { fingerprint, foundAtMs = 0 } = checkpoint;
  const isYounger = isHole(fingerprint)
    ? msOf(stats.mtimeNs) > foundAtMs
    : copiedAtMs(stats) >= foundAtMs - KERNEL_TICK_MS;
  const mayBeShorter = isCut && isYounger;
  const isAfterLastWrite = copiedAtMs(stats) > (checkpoint.writtenAtMs ?? Number.POSITIVE_INFINITY);
  if (isCut && !mayBeShorter && !isAfterLastWrite && checkpoint.fingerprint.length < KNOWN_BYTES_MIN)
    return false;
  if (!isInTime || digest === undefined) return isInTime;
  const comparison = hashesOf(checkpoint).length === 0 ? "different" : compare(checkpoint, digest);
  // The file may have grown between the copy and the truncation.
  return comparison !== "different" && (comparison !== "prefix" || mayBeShorter);
}

/** Would a compressed file add lines to a content on the evidence of a header alone? */
export function mayShareOnlyHeader({ stats, digest }: Copy, checkpoint: Checkpoint): boolean {
  return (
    (digest?.size ?? 0) > checkpoint.seen && !hasSeenPastHeader(checkpoint) && !hasTimeOf(stats, checkpoint)
  );
}
