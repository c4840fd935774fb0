import { closeSync, fstatSync } from "node:fs";
import { errorCode } from "../../../../base/errors.ts";
import {
  isCompressedName,
  parseRotatedName,
  uncompressedPath,
} from "../../../../base/patterns/rotated-names.ts";
import type { Problem } from "../../../../conf/diagnostics/problems.ts";
import type { BytesHash, Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import { hasSeenPastHeader, NO_BYTES } from "../../../state/checkpoints/checkpoint.ts";
import { endedNs, mayBeGrowing, timesFitRecord } from "../compressed/packed-times.ts";
import { whyUnreadable } from "../compressed/unpack.ts";
import type { SourceContext } from "../context/source-context.ts";
import { fileErrorProblem } from "../disk/file-problems.ts";
import { type OpenedFile, openAgain, peek, presentPath } from "../disk/open-file.ts";
import { bytesAt } from "../disk/probe.ts";
import { mayRenumber } from "../disk/renumbering.ts";
import { statOf } from "../disk/stat-of.ts";
import { beginsWith, type Digest, digestOfFile, digestOfPacked, packedHead } from "../identity/digest.ts";
import { FINGERPRINT_BYTES, hashOf, holdsFurthest } from "../identity/file-hash.ts";
import { fileKeyOf, type NamedFile } from "../lanes/scan-result.ts";
import { Candidates, rank } from "./candidates.ts";
import type { Copy, Whereabouts } from "./made-of.ts";
import { matchesContent, matchesOpenFile, matchesRecord, mayShareOnlyHeader } from "./made-of.ts";

/** The origin of an unknown file. */
export type Origin =
  /** `digest` is undefined if the file can't be unpacked, and only its name and times tell. */
  | {
      readonly kind: "copy";
      readonly record: Checkpoint;
      readonly digest: Digest | undefined;
      readonly isOriginalGone: boolean;
    }
  /** No known content. `blank` is a record that knew no byte of a file that is gone; this may be that file. */
  | {
      readonly kind: "new";
      readonly head: BytesHash;
      readonly blank?: Checkpoint | undefined;
      /** It has all known bytes of a content, but they are too few for its doubtful name. */
      readonly beginsAlike?: boolean;
    }
  /** It is a backup or an unfinished copy of a file that is still there, and that file is read. */
  | { readonly kind: "being made" }
  /** It was renamed or is still written: the next search knows more. */
  | { readonly kind: "changing" }
  | { readonly kind: "unreadable"; readonly problem: Problem };

export const NEW: Origin = { kind: "new", head: NO_BYTES };
export const BEING_MADE: Origin = { kind: "being made" };
export const CHANGING: Origin = { kind: "changing" };

/** The file to explain, and the log that it is named after. */
interface Question extends NamedFile {
  readonly lane: string;
  /** False: the file is too old for a new generation, so only records that miss their file matter. */
  readonly mayBeNew: boolean;
  /** A younger compressed file may be new. So this one takes its record even if that is shipped, or the younger one might pass for its copy. */
  readonly hasRival?: boolean;
  /** The file at `lane` has a record, so this may be a backup of it. */
  readonly isLiveKnown?: boolean;
  /** Another program's file could have its name. */
  readonly isDoubtful: boolean;
  /** A generation with this birth came before the file. So the file is no copy of a still older one. */
  readonly bornAfterNs?: bigint;
}

/** A compressed file to explain, after its first bytes were unpacked. */
interface Packed extends Question {
  readonly fd: number;
  readonly head: Buffer;
  readonly isIntact: boolean;
  readonly isGrowing: boolean;
  /** The file with its name less the ending began with `head`. */
  readonly isBesideSource: boolean;
  readonly beginsAlike: (fd: number) => boolean;
}

/**
 * Finds the record whose content a compressed file or a copy has. Equal bytes are no proof, because a job may print the same each night:
 * each record has one copy at most, and the times have to agree. In doubt a file is new, and its lines may come twice.
 * docs/concepts/delivery.md lists the histories that look alike all the same.
 */
export class Origins {
  readonly #context: SourceContext;
  readonly #places: ReadonlyMap<Checkpoint, Whereabouts>;
  readonly #options: { readonly signal: AbortSignal };
  readonly #candidates: Candidates;

  constructor(
    context: SourceContext,
    places: ReadonlyMap<Checkpoint, Whereabouts>,
    options: { readonly signal: AbortSignal },
  ) {
    this.#context = context;
    this.#places = places;
    this.#options = options;
    this.#candidates = new Candidates(places);
  }

  /** The contents of a path that have lost their file too early, and whose copy is not found yet. */
  orphansAt(path: string): readonly Checkpoint[] {
    const candidates = this.#candidates;
    return candidates
      .at(path)
      .filter((record) => candidates.isOrphan(record) && !candidates.copies.has(record));
  }

  /** `copytruncate` makes such a copy, and so does overlayfs at the first write. */
  mayHavePlainCopy(record: Checkpoint): boolean {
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
      const { copies } = this.#candidates;
      if (origin.kind === "copy") copies.set(origin.record, question.path);
      if (origin.kind === "new" && origin.blank !== undefined) copies.set(origin.blank, question.path);
      return origin;
    } catch (error) {
      if (this.#options.signal.aborted || errorCode(error) === undefined) throw error;
      return { kind: "unreadable", problem: fileErrorProblem("read", question.path, error) };
    } finally {
      closeSync(opened.fd);
    }
  }

  #ofPlain({ fd, stats }: OpenedFile, { lane, isDoubtful }: Question): Origin {
    const digest = digestOfFile(fd, Number(stats.size));
    const alike = this.orphansAt(lane).filter(
      (one) => this.mayHavePlainCopy(one) && matchesRecord({ stats, digest }, one),
    );
    const record = alike.find((one) => !isDoubtful || hasSeenPastHeader(one));
    return record === undefined
      ? { kind: "new", head: NO_BYTES, beginsAlike: alike.length > 0 }
      : { kind: "copy", record, digest, isOriginalGone: true };
  }

  async #ofPacked({ fd, stats }: OpenedFile, asked: Question): Promise<Origin> {
    const { head, isIntact } = await packedHead(fd, this.#options);
    const beginsAlike = (other: number) => bytesAt(other, 0, head.byteLength).equals(head);
    const packed: Packed = {
      ...asked,
      fd,
      stats,
      head,
      isIntact,
      beginsAlike,
      isGrowing: mayBeGrowing(stats, this.#context.deps.clock.wallMs()),
      isBesideSource: this.#testSource(asked, beginsAlike),
    };
    if (this.#isTooEarlyToUnpack(packed)) return BEING_MADE;

    const candidates = this.#candidates;
    const { path, lane, mayBeNew, isBesideSource } = packed;
    const alike = isIntact ? candidates.beginningLike(head, lane) : candidates.at(lane);
    // This search has just found a plain copy, which was compressed and deleted since.
    if (!isBesideSource && alike.some((record) => candidates.copies.get(record) === uncompressedPath(path)))
      return CHANGING;
    const free = alike.filter((record) => candidates.isFreeFor(record, packed));
    const isWanted = (record: Checkpoint) =>
      mayBeNew || asked.hasRival === true || candidates.isOrphan(record);
    const mustUnpack =
      !isIntact || isBesideSource || free.some(isWanted) || this.#testLive(asked, beginsAlike);
    if (!mustUnpack) return this.#asNew(packed);

    const digest = await digestOfPacked(fd, free, this.#options);
    const known =
      this.#asUnfinished(packed, digest) ??
      this.#asCopy({ ...packed, digest }, rank(free, { stats, digest }, isWanted));
    if (known !== undefined) return known;
    const isBackup = digest !== undefined && this.#testLive(asked, (live) => beginsWith(live, digest));
    return isBackup ? BEING_MADE : this.#asNew(packed);
  }

  /** A large file is not unpacked while it grows, unless the file beside it got its name later. */
  #isTooEarlyToUnpack(packed: Packed): boolean {
    const { stats, head, lane, isIntact, isGrowing, isBesideSource } = packed;
    const isLarge = !isIntact || head.byteLength >= FINGERPRINT_BYTES;
    const wasThereFirst = (source: number) => fstatSync(source, { bigint: true }).ctimeNs <= stats.ctimeNs;
    return (
      isBesideSource &&
      isGrowing &&
      isLarge &&
      this.orphansAt(lane).length === 0 &&
      this.#testSource(packed, wasThereFirst)
    );
  }

  /** Undefined: no compressor is at work on the file. */
  #asUnfinished(packed: Packed, digest: Digest | undefined): Origin | undefined {
    const { fd, stats, isGrowing, isBesideSource, beginsAlike } = packed;
    if (digest === undefined && isGrowing && whyUnreadable(fd) === "compressed, and damaged") return CHANGING;
    if (!isBesideSource) return undefined;
    if (this.#testSource(packed, (source) => matchesOpenFile({ stats, digest }, source))) return BEING_MADE;
    // The compressor may have deleted or shredded its input meanwhile.
    return this.#testSource(packed, beginsAlike) ? undefined : CHANGING;
  }

  /** Takes the first record that matches. */
  #asCopy(copy: Packed & Copy, records: readonly Checkpoint[]): Origin | undefined {
    const { openLimits } = this.#context;
    for (const record of records) {
      const place = this.#places.get(record);
      if (place === undefined || place.kind === "taken" || place.kind === "unknown") return CHANGING;
      const isMadeOf =
        !isOtherGeneration(place, copy.path) && matchesContent(copy, { record, place }, openLimits);
      if (!isMadeOf && place.kind === "moved" && !isStillThere(place)) return CHANGING;
      if (!isMadeOf) continue;
      if (copy.isDoubtful && place.kind === "gone" && mayShareOnlyHeader(copy, record)) continue;
      // The open file was rewritten before it was compressed. Its next look gives that content a record.
      if (place.kind === "open" && !holdsFurthest(place.fd, record) && matchesOpenFile(copy, place.fd))
        return CHANGING;
      return { kind: "copy", record, digest: copy.digest, isOriginalGone: place.kind === "gone" };
    }
    return undefined;
  }

  #asNew({ stats, head, isIntact, lane, mayBeNew }: Packed): Origin {
    const isBlank = (record: Checkpoint) =>
      record.fingerprint.length === 0 && timesFitRecord(stats, record, { hasMore: true });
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
    if (isLiveKnown !== true || this.#candidates.at(lane).some(({ cutBy }) => cutBy !== undefined))
      return false;
    return (
      peek(
        lane,
        this.#context.openLimits,
        (live) => live.stats.birthtimeNs < endedNs(stats) && test(live.fd),
      ) === true
    );
  }
}

function isStillThere({ path, stats }: NamedFile): boolean {
  const now = statOf(path);
  return now !== undefined && fileKeyOf(now) === fileKeyOf(stats);
}

/** `app.log.1.gz` is not made of a file that is still there as `app.log.2`. */
function isOtherGeneration(place: Whereabouts, packedPath: string): boolean {
  const path =
    place.kind === "open" ? presentPath(place.fd) : place.kind === "moved" ? place.path : undefined;
  const [plain, packed] = [
    parseRotatedName(path ?? "").at(-1),
    parseRotatedName(uncompressedPath(packedPath)).at(-1),
  ];
  return (
    plain !== undefined &&
    plain.form === packed?.form &&
    plain.mark !== packed.mark &&
    statOf(path ?? "") !== undefined
  );
}
