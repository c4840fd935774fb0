import { closeSync, fstatSync } from "node:fs";
import { errorCode } from "../../../../base/errors.ts";
import {
  isCompressedName,
  parseRotatedName,
  uncompressedPath,
} from "../../../../base/patterns/rotated-names.ts";
import type { Problem } from "../../../../conf/diagnostics/problems.ts";
import {
  type BytesHash,
  type Checkpoint,
  hasSeenPastHeader,
  NO_BYTES,
} from "../../../state/checkpoints/checkpoint.ts";
import { whyUnreadable } from "../fs/decompress.ts";
import { beginsWith, type Digest, digestOfFile, digestOfPacked, packedHead } from "../fs/digest.ts";
import { contentOf, FINGERPRINT_BYTES, hashOf } from "../fs/hash.ts";
import { type OpenedFile, openAgain, peek, presentPath } from "../fs/open.ts";
import { bytesAt } from "../fs/probe.ts";
import { fileErrorProblem } from "../fs/problems.ts";
import { mayRenumber } from "../fs/renumbering.ts";
import { statOf } from "../fs/stat.ts";
import { endedNs, fileKeyOf, mayBeGrowing, type NamedFile, timesFitRecord } from "../fs/times.ts";
import { continues } from "../stream/compare.ts";
import type { SourceContext } from "../task/context.ts";
import type { ScanResult } from "./findings.ts";
import {
  Candidates,
  type Copy,
  matchesContent,
  matchesOpenFile,
  matchesRecord,
  mayShareOnlyHeader,
  rank,
  type Whereabouts,
} from "./match-copy.ts";

/** The origin of an unknown file. */
export type Origin =
  /** `digest` is undefined if the file can't be unpacked, and only its name and times tell. */
  | {
      readonly kind: "copy";
      readonly checkpoint: Checkpoint;
      readonly digest: Digest | undefined;
      readonly isOriginalGone: boolean;
    }
  /** No known content. `blank` is a checkpoint that knew no byte of a file that is gone; this may be that file. */
  | {
      readonly kind: "new";
      readonly head: BytesHash;
      readonly blank?: Checkpoint | undefined;
      /** It has all known bytes of a content, but they are too few for its doubtful name. */
      readonly beginsAlike?: boolean;
    }
  /** It is a backup or an unfinished copy of a file that is still there, and that file is read. */
  | { readonly kind: "being made"; readonly isOfLive?: boolean }
  /** It was renamed or is still written: the next search knows more. */
  | { readonly kind: "changing" }
  | { readonly kind: "unreadable"; readonly problem: Problem; readonly mayBeCopy?: boolean };

export const NEW: Origin = { kind: "new", head: NO_BYTES };
const BEING_MADE: Origin = { kind: "being made" };
export const BACKUP: Origin = { kind: "being made", isOfLive: true };
export const CHANGING: Origin = { kind: "changing" };

/** The file to explain, and the log that it is named after. */
interface Question extends NamedFile {
  readonly logPath: string;
  /** False: the file is too old for a new generation, so only records that miss their file matter. */
  readonly mayBeNew: boolean;
  /** A younger compressed file may be new. So this one takes its checkpoint even if that is shipped, or the younger one might pass for its copy. */
  readonly hasRival?: boolean;
  /** The file at `logPath` has a checkpoint, so this may be a backup of it. */
  readonly isLiveKnown?: boolean;
  /** See `ScanResult`. */
  readonly isLiveRewritten?: boolean | undefined;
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
 * Finds the checkpoint whose content a compressed file or a copy has. Equal bytes are no proof, because a job may print the same each night:
 * each checkpoint has one copy at most, and the times have to agree. In doubt a file is new, and its lines may come twice.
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
      .filter((checkpoint) => candidates.isOrphan(checkpoint) && !candidates.copies.has(checkpoint));
  }

  /** `copytruncate` makes such a copy, and so does overlayfs at the first write. */
  mayHavePlainCopy(checkpoint: Checkpoint): boolean {
    const mount = this.#context.deps.scans.mounts.mountOf(checkpoint.path);
    return (
      checkpoint.cutBy !== undefined ||
      (checkpoint.isPacked !== true && mount !== undefined && mayRenumber(mount, checkpoint))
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
      if (origin.kind === "copy") copies.set(origin.checkpoint, question.path);
      if (origin.kind === "new" && origin.blank !== undefined) copies.set(origin.blank, question.path);
      return origin;
    } catch (error) {
      if (this.#options.signal.aborted || errorCode(error) === undefined) throw error;
      return { kind: "unreadable", problem: fileErrorProblem("read", question.path, error) };
    } finally {
      closeSync(opened.fd);
    }
  }

  #ofPlain({ fd, stats }: OpenedFile, { logPath, isDoubtful }: Question): Origin {
    const digest = digestOfFile(fd, Number(stats.size));
    const alike = this.orphansAt(logPath).filter(
      (one) => this.mayHavePlainCopy(one) && matchesRecord({ stats, digest }, one),
    );
    const checkpoint = alike.find((one) => !isDoubtful || hasSeenPastHeader(one));
    return checkpoint === undefined
      ? { kind: "new", head: NO_BYTES, beginsAlike: alike.length > 0 }
      : { kind: "copy", checkpoint, digest, isOriginalGone: true };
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
    const { path, logPath, mayBeNew, isBesideSource } = packed;
    const alike = isIntact ? candidates.beginningLike(head, logPath) : candidates.at(logPath);
    // This search has just found a plain copy, which was compressed and deleted since.
    if (
      !isBesideSource &&
      alike.some((checkpoint) => candidates.copies.get(checkpoint) === uncompressedPath(path))
    )
      return CHANGING;
    const free = alike.filter((checkpoint) => candidates.isFreeFor(checkpoint, packed));
    const isWanted = (checkpoint: Checkpoint) =>
      mayBeNew || asked.hasRival === true || candidates.isOrphan(checkpoint);
    const mustUnpack =
      !isIntact || isBesideSource || free.some(isWanted) || this.#testLive(asked, beginsAlike);
    if (!mustUnpack) return this.#asNew(packed);

    const digest = await digestOfPacked(fd, free, this.#options);
    const known =
      this.#asUnfinished(packed, digest) ??
      this.#asCopy({ ...packed, digest }, rank(free, { stats, digest }, isWanted));
    if (known !== undefined) return known;
    const isBackup =
      digest !== undefined &&
      this.#testLive(
        asked,
        (live) =>
          beginsWith(live, digest) &&
          !(asked.isLiveRewritten === true && fstatSync(live).size === digest.size),
      );
    return isBackup ? BACKUP : this.#asNew(packed);
  }

  /** A large file is not unpacked while it grows, unless the file beside it got its name later. */
  #isTooEarlyToUnpack(packed: Packed): boolean {
    const { stats, head, logPath, isIntact, isGrowing, isBesideSource } = packed;
    const isLarge = !isIntact || head.byteLength >= FINGERPRINT_BYTES;
    const wasThereFirst = (source: number) => fstatSync(source, { bigint: true }).ctimeNs <= stats.ctimeNs;
    return (
      isBesideSource &&
      isGrowing &&
      isLarge &&
      this.orphansAt(logPath).length === 0 &&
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

  /** Takes the first checkpoint that matches. */
  #asCopy(copy: Packed & Copy, records: readonly Checkpoint[]): Origin | undefined {
    const { openLimits } = this.#context;
    for (const checkpoint of records) {
      const place = this.#places.get(checkpoint);
      if (place === undefined || place.kind === "taken" || place.kind === "unknown") return CHANGING;
      const isMadeOf =
        !isOtherGeneration(place, copy.path) && matchesContent(copy, { checkpoint, place }, openLimits);
      if (!isMadeOf && place.kind === "moved" && !isStillThere(place)) return CHANGING;
      if (!isMadeOf) continue;
      if (copy.isDoubtful && place.kind === "gone" && mayShareOnlyHeader(copy, checkpoint)) continue;
      // The open file was rewritten before it was compressed. Its next look gives that content a checkpoint.
      if (
        place.kind === "open" &&
        !continues(checkpoint, contentOf(place.fd)) &&
        matchesOpenFile(copy, place.fd)
      )
        return CHANGING;
      return { kind: "copy", checkpoint, digest: copy.digest, isOriginalGone: place.kind === "gone" };
    }
    return undefined;
  }

  #asNew({ stats, head, isIntact, logPath, mayBeNew }: Packed): Origin {
    const isBlank = (checkpoint: Checkpoint) =>
      checkpoint.fingerprint.length === 0 && timesFitRecord(stats, checkpoint, { hasMore: true });
    return {
      kind: "new",
      head: isIntact ? hashOf(head) : NO_BYTES,
      blank: mayBeNew ? this.orphansAt(logPath).find(isBlank) : undefined,
    };
  }

  /** Tests the file that has the name of a compressed one without its ending. */
  #testSource({ path }: Question, test: (fd: number) => boolean): boolean {
    return peek(uncompressedPath(path), this.#context.openLimits, ({ fd }) => test(fd)) === true;
  }

  /** Tests the live file, if the compressed one may be a backup of its present content. */
  #testLive({ logPath, stats, isLiveKnown }: Question, test: (fd: number) => boolean): boolean {
    if (isLiveKnown !== true || this.#candidates.at(logPath).some(({ cutBy }) => cutBy !== undefined))
      return false;
    return (
      peek(
        logPath,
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

/** A matched file that repeats the live file is left alone for this long. By then the truncation has followed, or never will. */
export const COPY_WAIT_MS = 60_000;

/** Is a file a copy of the live file's beginning? It may be a backup, or `copytruncate` is between its two steps. */
export function repeatsLiveFile(
  file: NamedFile,
  live: NamedFile & Pick<ScanResult, "isRewritten">,
  { openLimits }: SourceContext,
): boolean {
  if (live.isRewritten === true && file.stats.size === live.stats.size) return false;
  const repeats = ({ fd, stats }: OpenedFile) =>
    peek(live, openLimits, (other) => beginsWith(other.fd, digestOfFile(fd, Number(stats.size))));
  return file.stats.birthtimeNs > live.stats.birthtimeNs && peek(file, openLimits, repeats) === true;
}
