import { isNamedAfter, unambiguousLivePaths } from "../../../../base/patterns/rotated-names.ts";
import { type Checkpoint, isDone, NO_BYTES } from "../../../state/checkpoints/checkpoint.ts";
import { hasTimeOf } from "../compressed/packed-times.ts";
import { msOf } from "../disk/kernel-tick.ts";
import { hashOf } from "../identity/file-hash.ts";
import { ageOf, compareAges } from "../lanes/age.ts";
import { type Copy, KNOWN_BYTES_MIN, type Whereabouts } from "./made-of.ts";

type Records = readonly Checkpoint[];

/** The records that an unknown file may be a copy of, during one search. It reads no file. */
export class Candidates {
  readonly #places: ReadonlyMap<Checkpoint, Whereabouts>;
  readonly #byPath: ReadonlyMap<string, Records>;
  readonly #byHash: ReadonlyMap<string, Records>;
  readonly #headLengths: ReadonlySet<number>;
  /** The path of each copy that is found. A record has one copy at most. */
  readonly copies = new Map<Checkpoint, string>();

  constructor(places: ReadonlyMap<Checkpoint, Whereabouts>) {
    this.#places = places;
    const isCandidate = (record: Checkpoint) =>
      this.isOrphan(record) ||
      (places.get(record)?.kind !== "live" && record.isPacked !== true && record.packedAs === undefined);
    const records = [...places.keys().filter(isCandidate)];
    this.#byPath = Map.groupBy(records, ({ path }) => path);
    this.#byHash = Map.groupBy(records, ({ fingerprint }) => fingerprint.hash);
    this.#headLengths = new Set(records.map(({ fingerprint }) => fingerprint.length));
  }

  at(path: string): Records {
    return this.#byPath.get(path) ?? [];
  }

  /** Has the content lost its file too early? */
  isOrphan(record: Checkpoint): boolean {
    const isExpected = !isDone(record) || (record.cutBy !== undefined && record.packedAs === undefined);
    return isExpected && this.#places.get(record)?.kind === "gone";
  }

  /** The records of the lane come first. Then open files, which can be compared whole. Then those that know most, and the oldest. */
  beginningLike(head: Buffer, lane: string): Records {
    const lengths = [...this.#headLengths].filter((length) => length > 0 && length <= head.byteLength);
    const alike = lengths.flatMap((length) => this.#byHash.get(hashOf(head.subarray(0, length)).hash) ?? []);
    const isOfLane = ({ path }: Checkpoint) =>
      [lane, ...unambiguousLivePaths(lane)].some((log) => path === log || isNamedAfter(path, { log }));
    const age = (record: Checkpoint) => ageOf({ record, place: { kind: "gone" } });
    // An open file may have grown from nothing, or may have been rewritten, since its last look.
    const near = [alike, this.at(lane), this.#byHash.get(NO_BYTES.hash) ?? []].flat();
    const open = near.filter((one) => this.#places.get(one)?.kind === "open");
    const tellable = alike.filter(
      (record) => isOfLane(record) || record.fingerprint.length >= KNOWN_BYTES_MIN,
    );
    return [...new Set([...tellable, ...open])].sort(
      (a, b) =>
        Number(isOfLane(b)) - Number(isOfLane(a)) ||
        Number(open.includes(b)) - Number(open.includes(a)) ||
        b.seen - a.seen ||
        compareAges(age(a), age(b)),
    );
  }

  /** False if the record has its copy, or if a generation that was born at `bornAfterNs` lies between the record and the file. */
  isFreeFor(
    record: Checkpoint,
    { lane, bornAfterNs = 0n }: { readonly lane: string; readonly bornAfterNs?: bigint },
  ): boolean {
    const isTooOld =
      record.path === lane &&
      record.cutBy === undefined &&
      record.birthtimeNs < bornAfterNs &&
      (record.writtenAtMs ?? record.seenAtMs) < msOf(bornAfterNs) &&
      this.isOrphan(record);
    return !isTooOld && !this.copies.has(record);
  }
}

/**
 * The order in which records are compared with a copy. A record with the very time of its last write comes first. The copy of a
 * truncated file may have any size, and a record of a few bytes fits many files. So such a record comes after each one of the right size,
 * even one whose copy nobody wants.
 */
export function rank(
  records: Records,
  { stats, digest }: Copy,
  isWanted: (record: Checkpoint) => boolean,
): Records {
  const isVague = ({ cutBy, seen }: Checkpoint) => cutBy !== undefined || seen < KNOWN_BYTES_MIN;
  const hasVague = records.some((record) => isWanted(record) && isVague(record));
  const hasTime = (record: Checkpoint) => hasTimeOf(stats, record);
  const hasSize = (record: Checkpoint) => hasVague && record.seen === digest?.size;
  return records
    .filter((record) => hasTime(record) || hasSize(record) || isWanted(record))
    .sort(
      (a, b) =>
        Number(hasTime(b)) - Number(hasTime(a)) ||
        Number(hasSize(b)) - Number(hasSize(a)) ||
        Number(isWanted(b)) - Number(isWanted(a)),
    );
}
