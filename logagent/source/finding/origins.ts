import { closeSync, fstatSync } from "node:fs";
import { errorCode, errorMessage } from "../../../base/errors.ts";
import {
  clearPathsBefore,
  isCompressedName,
  isNamedAfter,
  namesBefore,
  uncompressedPath,
} from "../../../base/generation-name.ts";
import type { BytesHash, CheckpointRecord } from "../../checkpoint/record.ts";
import { isDone, NO_BYTES } from "../../checkpoint/record.ts";
import { endedNs, mayBeGrowing, mayBeMadeOfGone } from "../compressed/packed-times.ts";
import { bytesAt } from "../compressed/packing.ts";
import { whyUnreadable } from "../compressed/unpack.ts";
import type { SourceContext } from "../context/source-context.ts";
import { msOf } from "../disk/kernel-tick.ts";
import type { OpenedFile } from "../disk/open-file.ts";
import { openAgain, peek, presentPath } from "../disk/open-file.ts";
import { mayRenumber } from "../disk/renumbering.ts";
import { statOf } from "../disk/stat-of.ts";
import type { Digest } from "../identity/digest.ts";
import { beginsWith, digestOfFile, digestOfPacked, packedHead } from "../identity/digest.ts";
import { FINGERPRINT_BYTES, hashOf, holdsFurthest, holdsShipped } from "../identity/file-hash.ts";
import { ageOf, compareAges } from "../lanes/age.ts";
import type { NamedFile, Place } from "../lanes/sighting.ts";
import type { Copy } from "./made-of.ts";
import { isMadeOf, isMadeOfGone, KNOWN_BYTES_MIN } from "./made-of.ts";

/** What an unknown file was made of. */
export type Origin =
  /** `digest` is undefined if the file can't be unpacked, and only its name and times tell. */
  | {
      readonly kind: "copy";
      readonly record: CheckpointRecord;
      readonly digest: Digest | undefined;
      readonly isOriginalGone: boolean;
    }
  /** No known content. `blank` is a record that knew no byte of a file that is gone; this may be that file. */
  | { readonly kind: "new"; readonly head: BytesHash; readonly blank?: CheckpointRecord | undefined }
  /** A program is copying or compressing a file that is still there, and that file is read. */
  | { readonly kind: "being made" }
  /** It was renamed or is still written: the next search knows more. */
  | { readonly kind: "changing" }
  | { readonly kind: "unreadable"; readonly problem: string };

export const BEING_MADE: Origin = { kind: "being made" };
export const CHANGING: Origin = { kind: "changing" };

/** Where the content of a record is: in an open file, or where the search found it. */
export type Whereabouts = Place | { readonly kind: "open"; readonly fd: number };

/** The file to explain, and the log that it is named after. */
interface Question extends NamedFile {
  readonly lane: string;
  /** False: the file is too old for a new generation, so only records that miss their file matter. */
  readonly mayBeNew: boolean;
  /** The file at `lane` has a record, so this may be a backup of it. */
  readonly isLiveKnown?: boolean;
  /** A generation with this birth came before the file. So the file is no copy of a still older one. */
  readonly bornAfterNs?: bigint;
}

/**
 * Finds the record whose content a compressed file or a copy has. Equal bytes are no proof, because a job may print the same each night:
 * each record has one copy at most, and the times have to agree. In doubt a file is new. Its lines may then come twice, but are not lost.
 */
export class Origins {
  readonly #context: SourceContext;
  readonly #places: ReadonlyMap<CheckpointRecord, Whereabouts>;
  readonly #options: { readonly signal: AbortSignal };
  readonly #byPath: ReadonlyMap<string, readonly CheckpointRecord[]>;
  readonly #byHash: ReadonlyMap<string, readonly CheckpointRecord[]>;
  readonly #headLengths: ReadonlySet<number>;
  /** With the file that each was found in. */
  readonly #explained = new Map<CheckpointRecord, string>();

  constructor(
    context: SourceContext,
    places: ReadonlyMap<CheckpointRecord, Whereabouts>,
    options: { readonly signal: AbortSignal },
  ) {
    this.#context = context;
    this.#places = places;
    this.#options = options;
    const isCandidate = (record: CheckpointRecord) =>
      this.#isOrphan(record) ||
      (places.get(record)?.kind !== "live" && record.isPacked !== true && record.packedAs === undefined);
    const records = [...places.keys().filter(isCandidate)];
    this.#byPath = Map.groupBy(records, ({ path }) => path);
    this.#byHash = Map.groupBy(records, ({ fingerprint }) => fingerprint.hash);
    this.#headLengths = new Set(records.map(({ fingerprint }) => fingerprint.length));
  }

  /** The contents of a path that have lost their file too early, and whose copy is not found yet. */
  orphansAt(path: string): readonly CheckpointRecord[] {
    return (
      this.#byPath.get(path)?.filter((record) => this.#isOrphan(record) && !this.#explained.has(record)) ?? []
    );
  }

  /** `copytruncate` makes such a copy, and so does overlayfs at the first write. */
  mayHavePlainCopy(record: CheckpointRecord): boolean {
    const mount = this.#context.deps.scans.mounts.mountOf(record.path);
    return (
      record.cutBy !== undefined ||
      (record.isPacked !== true && mount !== undefined && mayRenumber(mount, record))
    );
  }

  /** Ask for the oldest file first. Rejects with the signal's reason. */
  async of(question: Question): Promise<Origin> {
    const opened = openAgain(question, this.#context.openLimits);
    if (opened.kind === "gone") return CHANGING;
    if (opened.kind === "refused") return { kind: "unreadable", problem: opened.problem };
    try {
      const origin = isCompressedName(question.path)
        ? await this.#ofPacked(opened, question)
        : this.#ofPlain(opened, question);
      if (origin.kind === "copy") this.#explained.set(origin.record, question.path);
      if (origin.kind === "new" && origin.blank !== undefined)
        this.#explained.set(origin.blank, question.path);
      return origin;
    } catch (error) {
      if (this.#options.signal.aborted || errorCode(error) === undefined) throw error;
      return { kind: "unreadable", problem: `Cannot read ${question.path}: ${errorMessage(error)}` };
    } finally {
      closeSync(opened.fd);
    }
  }

  #ofPlain({ fd, stats }: OpenedFile, { lane }: Question): Origin {
    const digest = digestOfFile(fd, Number(stats.size));
    const record = this.orphansAt(lane).find(
      (one) => this.mayHavePlainCopy(one) && isMadeOfGone({ stats, digest }, one),
    );
    return record === undefined
      ? { kind: "new", head: NO_BYTES }
      : { kind: "copy", record, digest, isOriginalGone: true };
  }

  async #ofPacked({ fd, stats }: OpenedFile, question: Question): Promise<Origin> {
    const { path, lane, mayBeNew, bornAfterNs = 0n } = question;
    const { head, isIntact } = await packedHead(fd, this.#options);
    const isGrowing = mayBeGrowing(stats, this.#context.deps.clock.wallMs());
    const beginsAlike = (other: number) => bytesAt(other, 0, head.byteLength).equals(head);
    const isBesideSource = this.#testSource(question, beginsAlike);
    // A large file is not unpacked while it grows, unless the file beside it got its name later.
    const isCostly = isGrowing && (!isIntact || head.byteLength >= FINGERPRINT_BYTES);
    const wasThereFirst = (source: number) => fstatSync(source, { bigint: true }).ctimeNs <= stats.ctimeNs;
    if (
      isBesideSource &&
      isCostly &&
      this.orphansAt(lane).length === 0 &&
      this.#testSource(question, wasThereFirst)
    )
      return BEING_MADE;
    const alike = isIntact ? this.#beginningLike(head, lane) : (this.#byPath.get(lane) ?? []);
    // This search has just found a plain copy, which was compressed and deleted since.
    if (!isBesideSource && alike.some((record) => this.#explained.get(record) === uncompressedPath(path)))
      return CHANGING;
    const isTooOld = (record: CheckpointRecord) =>
      record.path === lane &&
      record.cutBy === undefined &&
      record.birthtimeNs < bornAfterNs &&
      (record.writtenAtMs ?? record.seenAtMs) < msOf(bornAfterNs) &&
      this.#isOrphan(record);
    const free = alike.filter((record) => !this.#explained.has(record) && !isTooOld(record));
    const candidates = free.filter((record) => mayBeNew || this.#isOrphan(record));
    const mustCompare =
      !isIntact || isBesideSource || candidates.length > 0 || this.#testLive(question, beginsAlike);
    const digest = mustCompare ? await digestOfPacked(fd, free, this.#options) : undefined;
    if (mustCompare && digest === undefined && isGrowing && whyUnreadable(fd) === "compressed, and damaged")
      return CHANGING;
    if (isBesideSource && this.#testSource(question, (source) => isMadeOf({ stats, digest }, source)))
      return BEING_MADE;
    // The compressor has deleted or shredded its input meanwhile.
    if (isBesideSource && !this.#testSource(question, beginsAlike)) return CHANGING;
    // The copy of a truncated file may have any size, so such a record must not take the file from one that fits exactly.
    const hasCut = candidates.some(({ cutBy }) => cutBy !== undefined);
    const exact = hasCut ? [...candidates, ...free].filter(({ seen }) => seen === digest?.size) : [];
    for (const record of new Set([...exact, ...candidates])) {
      const place = this.#places.get(record);
      if (place === undefined || place.kind === "taken" || place.kind === "unknown") return CHANGING;
      if (isOtherGeneration(place, path) || !this.#isCopyOf({ stats, digest }, record, place)) continue;
      // The open file was rewritten before it was compressed. Its next look gives that content a record.
      if (place.kind === "open" && isMadeOf({ stats, digest }, place.fd) && !holdsFurthest(place.fd, record))
        return CHANGING;
      return { kind: "copy", record, digest, isOriginalGone: place.kind === "gone" };
    }
    if (digest !== undefined && this.#testLive(question, (live) => beginsWith(live, digest)))
      return BEING_MADE;
    const isBlank = (record: CheckpointRecord) =>
      record.fingerprint.length === 0 && mayBeMadeOfGone(stats, record, { hasMore: true });
    return {
      kind: "new",
      head: isIntact ? hashOf(head) : NO_BYTES,
      blank: mayBeNew ? this.orphansAt(lane).find(isBlank) : undefined,
    };
  }

  /** Tests the file that has the name of a compressed one without its ending. */
  #testSource({ path }: Question, test: (fd: number) => boolean): boolean {
    return peek(uncompressedPath(path), this.#context.openLimits, ({ fd }) => test(fd)) === true;
  }

  /** Tests the live file, if the compressed one may be a backup of its present content. */
  #testLive({ lane, stats, isLiveKnown }: Question, test: (fd: number) => boolean): boolean {
    if (isLiveKnown !== true || this.#byPath.get(lane)?.some(({ cutBy }) => cutBy !== undefined))
      return false;
    return (
      peek(
        lane,
        this.#context.openLimits,
        (live) => live.stats.birthtimeNs < endedNs(stats) && test(live.fd),
      ) === true
    );
  }

  #isCopyOf(packed: Copy, record: CheckpointRecord, place: Whereabouts): boolean {
    // The file may have been shredded or deleted since the search found it. Then its record has to tell.
    const compare = ({ fd }: { readonly fd: number }) => {
      try {
        return isMadeOf(packed, fd) || (holdsShipped(fd, record) ? false : undefined);
      } catch (error) {
        // A compressor deletes its input. So an unreadable file is another one if it has a name, or if its record differs.
        if (
          errorCode(error) === undefined ||
          (fstatSync(fd).nlink === 0 && (record.fingerprint.length === 0 || isMadeOfGone(packed, record)))
        )
          throw error;
        return false;
      }
    };
    if (place.kind === "open") return compare(place) ?? isMadeOfGone(packed, record);
    return (
      ("path" in place ? peek(place.path, this.#context.openLimits, compare) : undefined) ??
      isMadeOfGone(packed, record)
    );
  }

  /** The records of the lane come first. Then open files, which can be compared whole. Then those that know most, and the oldest. */
  #beginningLike(head: Buffer, lane: string): readonly CheckpointRecord[] {
    const lengths = [...this.#headLengths].filter((length) => length > 0 && length <= head.byteLength);
    const alike = lengths.flatMap((length) => this.#byHash.get(hashOf(head.subarray(0, length)).hash) ?? []);
    const isOfLane = ({ path }: CheckpointRecord) =>
      [lane, ...clearPathsBefore(lane)].some((log) => path === log || isNamedAfter(path, { log }));
    const age = (record: CheckpointRecord) => ageOf({ record, place: { kind: "gone" } });
    // An open file may have grown from nothing, or may have been rewritten, since its last look.
    const near = [alike, this.#byPath.get(lane) ?? [], this.#byHash.get(NO_BYTES.hash) ?? []].flat();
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

  #isOrphan(record: CheckpointRecord): boolean {
    const isExpected = !isDone(record) || (record.cutBy !== undefined && record.packedAs === undefined);
    return isExpected && this.#places.get(record)?.kind === "gone";
  }
}

/** `app.log.1.gz` is not made of a file that is still there as `app.log.2`. */
function isOtherGeneration(place: Whereabouts, packedPath: string): boolean {
  const path =
    place.kind === "open" ? presentPath(place.fd) : place.kind === "moved" ? place.path : undefined;
  const [plain, packed] = [namesBefore(path ?? "").at(-1), namesBefore(uncompressedPath(packedPath)).at(-1)];
  return (
    plain !== undefined &&
    plain.form === packed?.form &&
    plain.mark !== packed.mark &&
    statOf(path ?? "") !== undefined
  );
}
