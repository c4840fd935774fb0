import { closeSync, fstatSync } from "node:fs";
import type { Abortable } from "../../../../base/async/abort.ts";
import { errorCode } from "../../../../base/errors.ts";
import {
  changingPartOf,
  parseRotatedName,
  sourceOfArchive,
  uncompressedPath,
} from "../../../../base/patterns/rotated-names.ts";
import type { Problem } from "../../../../conf/diagnostics/problems.ts";
import { whyUnreadable } from "../../../files/decompress.ts";
import {
  archiveHead,
  beginsWith,
  type Digest,
  digestOfArchive,
  digestOfFile,
} from "../../../files/digest.ts";
import { contentOf, FINGERPRINT_BYTES } from "../../../files/hash.ts";
import { mayRenumber } from "../../../files/mounts.ts";
import { currentPath, type OpenedFile, openAgain } from "../../../files/open.ts";
import { bytesAt } from "../../../files/probe.ts";
import { fileErrorProblem } from "../../../files/problems.ts";
import { hasFile, statOf } from "../../../files/stat.ts";
import {
  type FileStamp,
  hasMtimeOf,
  isArchive,
  keepsMtime,
  lastWriteNs,
  MTIME_ROUNDING_NS,
  mayBeGrowing,
  msOf,
  type NamedFile,
  NS_PER_MS,
  NS_PER_SECOND,
  timesFitCheckpoint,
  wasRenamed,
} from "../../../files/times.ts";
import { writtenSize } from "../../../files/zero-padding.ts";
import { type Checkpoint, hasSeenPastHeader } from "../../../state/checkpoints/checkpoint.ts";
import { lastAtPathMs, wasAtPath, withComparableTimes } from "../stream/blind-window.ts";
import { continues, REPEAT_BYTES_MAX } from "../stream/compare.ts";
import type { SourceContext } from "../task/context.ts";
import {
  type Copy,
  isDeletedLog,
  matchesCheckpoint,
  matchesOpenFile,
  matchesStream,
  mayShareOnlyHeader,
  OriginIndex,
  type PlaceOrFd,
  pathOfPlace,
  rank,
  readPlace,
} from "./match-copy.ts";
import { copiedAtMs, mayBeCopyByTime } from "./quick-search.ts";

/** `copytruncate` truncates a small file this soon after it has copied it. */
export const TRUNCATION_FOLLOWS_MS = 2_000;

/** What an unknown file holds. */
export type Origin =
  /** A known stream. `digest` is undefined if the file can't be decompressed, and only its name and times were compared. */
  | {
      readonly kind: "copy";
      readonly checkpoint: Checkpoint;
      readonly digest: Digest | undefined;
      readonly isOriginalGone: boolean;
      /** The original was deleted and not seen to be truncated, so this may be a later file with the same lines. */
      readonly mayBeRepeat?: boolean;
    }
  /** No known stream, except perhaps `emptyOrphan`: a missing file that was empty when last seen. */
  | {
      readonly kind: "new";
      /** The first bytes of an archive's content. */
      readonly head: Buffer;
      readonly emptyOrphan?: Checkpoint | undefined;
      /** The file matches a stream's hashes, but they cover too little to outweigh its doubtful name. */
      readonly startsAlike?: boolean;
      /** It was written over an older copy, whose checkpoint the file may still have. */
      readonly isOverOlder?: true;
    }
  /**
   * A backup or an unfinished copy of a file that still exists or is open. The original is shipped instead. `mayBeOwnLog`: the glob matches
   * it, and its name could be another log's, as `app2.log` could.
   */
  | { readonly kind: "duplicate"; readonly isOfActive?: true; readonly mayBeOwnLog?: true }
  /** The file was renamed or is still being written. The next search tries again. */
  | { readonly kind: "changing" }
  | { readonly kind: "unreadable"; readonly problem: Problem; readonly mayBeCopy?: boolean };

export const NEW: Origin & { readonly kind: "new" } = { kind: "new", head: Buffer.alloc(0) };
export const DUPLICATE: Origin = { kind: "duplicate" };
const BACKUP: Origin = { kind: "duplicate", isOfActive: true };
export const CHANGING: Origin = { kind: "changing" };

/** An unknown file, and the log that it is named after. */
interface Query extends NamedFile {
  readonly logPath: string;
  /** False if the file is too old to hold a new stream, so that only orphans matter. */
  readonly mayBeNew: boolean;
  /** Another archive may be new. This one must then be matched even to a shipped stream, or the other could pass for its copy. */
  readonly hasNewArchive?: boolean;
  /** The file at `logPath`, if it has a checkpoint. This may be a backup of it. */
  readonly active?: NamedFile | undefined;
  /** The other unknown files that are named after the log. */
  readonly rivals?: readonly NamedFile[];
  /** Another program's file could have its name. */
  readonly mayBeUnrelated: boolean;
  /** A rotated file with this creation time precedes the file, so the file is not a copy of an even older stream. */
  readonly createdAfterNs?: bigint;
}

/** An unknown archive, after its first bytes were decompressed. */
interface ArchiveQuery extends Query {
  readonly fd: number;
  readonly head: Buffer;
  readonly isIntact: boolean;
  readonly isGrowing: boolean;
  /** The file with the same name, without the compression extension, started with `head`. */
  readonly isBesideSource: boolean;
  readonly startsAlike: (fd: number) => boolean;
}

/**
 * Finds the stream that an archive or a copy holds. Equal bytes are no proof, because a job may print the same text every
 * night. So each stream has at most one copy, and the times must agree. If in doubt the file is new, and its lines may be
 * shipped twice. docs/guides/delivery.md lists the cases that still can't be told apart.
 */
export class Origins {
  readonly #context: SourceContext;
  readonly #places: ReadonlyMap<Checkpoint, PlaceOrFd>;
  readonly #options: Abortable;
  readonly #index: OriginIndex;

  constructor(context: SourceContext, places: ReadonlyMap<Checkpoint, PlaceOrFd>, options: Abortable) {
    this.#context = context;
    this.#places = places;
    this.#options = options;
    this.#index = new OriginIndex(places);
  }

  /** The orphans of a path whose copies have not been found yet. See {@link OriginIndex.isOrphan}. */
  orphansAt(path: string): readonly Checkpoint[] {
    const index = this.#index;
    return index.at(path).filter((checkpoint) => index.isOrphan(checkpoint) && !index.copies.has(checkpoint));
  }

  /** A missing empty file with this archive's mtime, which the glob first matched under a rotated name of the log. */
  emptyRotatedOrphan(log: string, { stats }: Pick<NamedFile, "stats">): Checkpoint | undefined {
    return this.#index.emptyRotatedOrphans
      .get(log)
      ?.find((one) => hasMtimeOf(stats, one) && !this.hasCopy(one));
  }

  hasCopy(checkpoint: Checkpoint): boolean {
    return this.#index.copies.has(checkpoint);
  }

  /** Even if nothing shows that the file was copied, a copy would save unshipped bytes, or duplicates that matter. */
  mayHavePlainCopy(checkpoint: Checkpoint): boolean {
    const avoidsDuplicates = this.#context.entry.delivery === "exactly-once" || hasSeenPastHeader(checkpoint);
    return (
      this.expectsPlainCopy(checkpoint) ||
      (checkpoint.isCompressed !== true && (checkpoint.offset < checkpoint.seen || avoidsDuplicates))
    );
  }

  /** `copytruncate` makes such a copy, and so does overlayfs at the first write. */
  expectsPlainCopy(checkpoint: Checkpoint): boolean {
    const mount = this.#context.deps.scans.mounts.mountOf(checkpoint.path);
    return (
      checkpoint.truncatedBy !== undefined ||
      (checkpoint.isCompressed !== true && mount !== undefined && mayRenumber(mount, checkpoint))
    );
  }

  /** Whether a plain file is a copy of a rotated file that the agent still has: an old backup, or the work of `renamecopy`. */
  isCopyOfRotated(file: NamedFile, checkpoint: Checkpoint, wasNeverAtPath: () => boolean): boolean {
    const place = this.#places.get(checkpoint);
    if (
      file.stats.size === 0n ||
      file.stats.birthtimeNs === 0n ||
      !wasAtPath(checkpoint) ||
      checkpoint.truncatedBy !== undefined
    )
      return false;
    const test = (fd: number) => {
      const { size, nlink, birthtimeNs, ctimeNs } = fstatSync(fd, { bigint: true });
      if (
        file.stats.birthtimeNs < birthtimeNs ||
        file.stats.birthtimeNs > ctimeNs + BigInt(TRUNCATION_FOLLOWS_MS) * NS_PER_MS
      )
        return false;
      // Otherwise it may have been at the path, and have got the same lines from a nightly job.
      const isBackup =
        file.stats.size > REPEAT_BYTES_MAX && file.stats.size < size && file.stats.mtimeNs <= ctimeNs;
      const isTemporary = nlink === 0n || currentPath(fd)?.endsWith(".tmp") === true;
      const isMoved = isTemporary && wasNeverAtPath();
      return (
        (isBackup || isMoved) &&
        this.#context.peek(file, (copy) => beginsWith(fd, digestOfFile(copy.fd, Number(copy.stats.size))))
      );
    };
    return (
      (place?.kind === "open" || place?.kind === "moved") && readPlace(place, this.#context, test) === true
    );
  }

  /** Undefined unless a plain file is what `cp` and `rm` have left of a log that the agent still has open. Remembers the copy. */
  ofDeletedLog(file: NamedFile, checkpoint: Checkpoint): Origin | undefined {
    const place = this.#places.get(checkpoint);
    if (!isDeletedLog(checkpoint, place) || this.hasCopy(checkpoint)) return undefined;
    // Each search asks about all of the log's old rotated files, so don't open those.
    if (file.stats.birthtimeNs < checkpoint.birthtimeNs) return undefined;
    const digest = this.#context.peek(file, ({ fd, stats }) => {
      if (!precedesDeletion(stats, fstatSync(place.fd, { bigint: true }))) return undefined;
      const digest = digestOfFile(fd, Number(stats.size));
      return beginsWith(place.fd, digest) ? digest : undefined;
    });
    if (digest === undefined) return undefined;
    this.#index.copies.set(checkpoint, file.path);
    // Until the deleted file is shipped, the next run may have to resume in the copy.
    if (checkpoint.offset < digest.size) return DUPLICATE;
    return { kind: "copy", checkpoint, digest, isOriginalGone: false };
  }

  /** Call this for the oldest file first. Rejects with the signal's reason. */
  async of(question: Query): Promise<Origin> {
    const opened = openAgain(question, this.#context.openLimits);
    if (opened.kind === "gone") return CHANGING;
    if (opened.kind === "refused") return { kind: "unreadable", problem: opened.problem };
    try {
      const origin = isArchive(question)
        ? await this.#ofArchive(opened, question)
        : this.#ofPlain(opened, question);
      const { copies } = this.#index;
      if (origin.kind === "copy") copies.set(origin.checkpoint, question.path);
      if (origin.kind === "new" && origin.emptyOrphan !== undefined)
        copies.set(origin.emptyOrphan, question.path);
      return origin;
    } catch (error) {
      if (this.#options.signal.aborted || errorCode(error) === undefined) throw error;
      return { kind: "unreadable", problem: fileErrorProblem("read", question.path, error) };
    } finally {
      closeSync(opened.fd);
    }
  }

  #ofPlain({ fd, stats }: OpenedFile, { logPath, mayBeUnrelated, rivals = [] }: Query): Origin {
    const digest = digestOfFile(fd, Number(stats.size));
    const similar = this.orphansAt(logPath).filter(
      (one) => this.mayHavePlainCopy(one) && matchesCheckpoint({ stats, digest }, this.#comparable(one)),
    );
    // A backup that was made earlier has the stream's bytes too, but ends before the copy does.
    const isBackup =
      similar.length > 0 &&
      this.#someRival(rivals, (other, size) => size > digest.size && beginsWith(other, digest));
    if (isBackup) return digest.size > REPEAT_BYTES_MAX ? DUPLICATE : NEW;
    const alike = similar.filter(
      (one) =>
        continues(one, digest) ||
        !this.#someRival(rivals, (other, size) => continues(one, contentOf(other, size))),
    );
    // A deleted stream with the same header must not take the copy of a truncated one.
    alike.sort((a, b) => Number(this.expectsPlainCopy(b)) - Number(this.expectsPlainCopy(a)));
    const checkpoint = alike.find((one) => !mayBeUnrelated || hasSeenPastHeader(one));
    return checkpoint === undefined
      ? { ...NEW, startsAlike: alike.length > 0 }
      : {
          kind: "copy",
          checkpoint,
          digest,
          isOriginalGone: true,
          mayBeRepeat: !this.expectsPlainCopy(checkpoint),
        };
  }

  async #ofArchive({ fd, stats }: OpenedFile, query: Query): Promise<Origin> {
    const { head, isIntact } = await archiveHead(fd, this.#options);
    const startsAlike = (other: number) => bytesAt(other, 0, head.byteLength).equals(head);
    const archive: ArchiveQuery = {
      ...query,
      fd,
      stats,
      head,
      isIntact,
      startsAlike,
      isGrowing: mayBeGrowing(stats, this.#context.deps.clock.wallMs()),
      isBesideSource: this.#testSource(query, startsAlike),
    };
    if (this.#isTooEarlyToDecompress(archive)) return DUPLICATE;

    const index = this.#index;
    const { path, logPath, mayBeNew, isBesideSource } = archive;
    const alike = isIntact ? index.startingLike(head, logPath) : index.at(logPath);
    // This search has just found a plain copy, which was compressed and deleted since.
    if (!isBesideSource && alike.some((checkpoint) => index.copies.get(checkpoint) === sourceOfArchive(path)))
      return CHANGING;
    const free = alike.filter((checkpoint) => index.isFreeFor(checkpoint, archive));
    const isWanted = (checkpoint: Checkpoint) =>
      mayBeNew || query.hasNewArchive === true || index.isOrphan(checkpoint);
    const mustDecompress =
      !isIntact || isBesideSource || free.some(isWanted) || this.#testActive(query, startsAlike);
    if (!mustDecompress) return this.#asNew(archive);

    const digest = await digestOfArchive(fd, free, this.#options);
    const known =
      this.#asUnfinished(archive, digest) ??
      this.#asCopy({ ...archive, digest }, rank(free, { stats, digest }, isWanted));
    if (known !== undefined) return known;
    const isOfActive =
      digest !== undefined && this.#testActive(query, (active) => beginsWith(active, digest));
    const origin =
      isOfActive && query.active !== undefined
        ? originOfActiveCopy({ size: digest.size, madeNs: lastWriteNs(stats) }, query.active, this.#context)
        : NEW;
    if (origin !== NEW) return origin;
    // A compressor that has finished meanwhile has set the mtime that orders the archive.
    return fstatSync(fd, { bigint: true }).mtimeNs === query.stats.mtimeNs ? this.#asNew(archive) : CHANGING;
  }

  /** A large archive is not decompressed while it grows, unless the plain file beside it got its name later. */
  #isTooEarlyToDecompress(archive: ArchiveQuery): boolean {
    const { stats, head, logPath, isIntact, isGrowing, isBesideSource } = archive;
    const isLarge = !isIntact || head.byteLength >= FINGERPRINT_BYTES;
    const wasThereFirst = (source: number) => fstatSync(source, { bigint: true }).ctimeNs <= stats.ctimeNs;
    return (
      isBesideSource &&
      isGrowing &&
      isLarge &&
      this.orphansAt(logPath).length === 0 &&
      this.#testSource(archive, wasThereFirst)
    );
  }

  /** Undefined unless a compressor is still writing the archive. */
  #asUnfinished(archive: ArchiveQuery, digest: Digest | undefined): Origin | undefined {
    const { fd, stats, isGrowing, isBesideSource, startsAlike } = archive;
    if (digest === undefined && isGrowing && whyUnreadable(fd) === "compressed, and damaged") return CHANGING;
    if (!isBesideSource) return undefined;
    if (this.#testSource(archive, (source) => matchesOpenFile({ stats, digest }, source))) return DUPLICATE;
    // The compressor may have deleted or shredded its input meanwhile.
    return this.#testSource(archive, startsAlike) ? undefined : CHANGING;
  }

  /** The first checkpoint that matches wins. */
  #asCopy(copy: ArchiveQuery & Copy, checkpoints: readonly Checkpoint[]): Origin | undefined {
    for (const checkpoint of checkpoints) {
      const place = this.#places.get(checkpoint);
      if (place === undefined || place.kind === "taken" || place.kind === "unknown") return CHANGING;
      const isCopy =
        !isOtherRotation(place, copy.path) &&
        !isOtherRun(copy, checkpoint) &&
        (copy.digest !== undefined || this.#mayGuess(copy, checkpoint)) &&
        matchesStream(copy, { checkpoint: this.#comparable(checkpoint), place }, this.#context);
      if (!isCopy && place.kind === "moved" && !hasFile(place.path, place.stats)) return CHANGING;
      if (!isCopy) continue;
      if (copy.mayBeUnrelated && place.kind === "gone" && mayShareOnlyHeader(copy, checkpoint)) continue;
      // The open file was rewritten before it was compressed. Its next poll creates a checkpoint for the new stream.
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

  /** Only the times link an archive that can't be decompressed to a stream. It must not take the place of the stream's real copy. */
  #mayGuess({ stats, rivals = [] }: Query, checkpoint: Checkpoint): boolean {
    if (precedesLastWrite(stats, checkpoint)) return false;
    if (!this.#index.isOrphan(checkpoint) || checkpoint.fingerprint.length === 0) return true;
    const copies = rivals.filter((one) => !isArchive(one) && mayBeCopyByTime(one.stats, checkpoint));
    return !this.#someRival(copies, (fd, size) => continues(checkpoint, contentOf(fd, size)));
  }

  #someRival(rivals: readonly NamedFile[], test: (fd: number, size: number) => boolean): boolean {
    return rivals.some((rival) =>
      this.#context.peek(rival, ({ fd, stats }) => test(fd, writtenSize(fd, Number(stats.size)))),
    );
  }

  #asNew({ stats, head, isIntact, logPath, mayBeNew }: ArchiveQuery): Origin {
    const wasEmpty = (checkpoint: Checkpoint) => {
      if (checkpoint.fingerprint.length > 0) return false;
      // An archive with lines and the empty file's mtime may be the copy that was made before the truncation.
      const isSameTime = hasMtimeOf(stats, checkpoint);
      const wasUnreadable = checkpoint.doubted !== undefined;
      const madeAtMs = isSameTime && !wasUnreadable ? msOf(stats.mtimeNs) : copiedAtMs(stats);
      const isLater = madeAtMs >= lastAtPathMs(this.#comparable(checkpoint));
      return (
        (isLater || (isSameTime && head.length === 0)) &&
        timesFitCheckpoint(stats, checkpoint, { hasMore: true })
      );
    };
    return {
      kind: "new",
      head: isIntact ? head : NEW.head,
      emptyOrphan: mayBeNew
        ? (this.emptyRotatedOrphan(logPath, { stats }) ?? this.orphansAt(logPath).find(wasEmpty))
        : undefined,
    };
  }

  #comparable(checkpoint: Checkpoint): Checkpoint {
    return withComparableTimes(checkpoint, this.#context.deps.clock.wallMs());
  }

  /** Tests the file that the archive is made from, if that still exists. */
  #testSource({ path }: Query, test: (fd: number) => boolean): boolean {
    return this.#context.peek(sourceOfArchive(path), ({ fd }) => test(fd)) === true;
  }

  /** Tests the active file, if the archive may be a backup of its current stream. */
  #testActive({ logPath, stats, active }: Query, test: (fd: number) => boolean): boolean {
    if (active === undefined || this.#index.at(logPath).some(({ truncatedBy }) => truncatedBy !== undefined))
      return false;
    return (
      this.#context.peek(logPath, (now) => now.stats.birthtimeNs < lastWriteNs(stats) && test(now.fd)) ===
      true
    );
  }
}

/** Whether a file is a copy of the start of the active file: a backup, or `copytruncate` between its two steps. */
export function isCopyOfActive(
  file: NamedFile,
  active: NamedFile,
  context: SourceContext,
  madeNs = file.stats.birthtimeNs,
): boolean {
  const repeats = ({ fd, stats }: OpenedFile) =>
    context.peek(active, (other) => beginsWith(other.fd, digestOfFile(fd, Number(stats.size))));
  return madeNs > active.stats.birthtimeNs && context.peek(file, repeats) === true;
}

/**
 * Classifies a copy of the start of the active file. If that file was written afterwards, it may have been truncated and got
 * the same lines again. At-least-once delivery then ships the copy, unless it is large and the file has grown. For a copy that
 * is not shipped, missed-files.ts reports the possible loss.
 */
export function originOfActiveCopy(
  copy: { readonly size: number; readonly madeNs: bigint },
  { stats }: NamedFile,
  { entry, deps }: SourceContext,
): Origin {
  const doubtful = entry.delivery === "exactly-once" ? BACKUP : NEW;
  // A compressor may round the mtime down to a millisecond.
  if (stats.mtimeNs > copy.madeNs + NS_PER_MS && Number(stats.size) === copy.size) return doubtful;
  if (stats.mtimeNs < copy.madeNs || copy.size > REPEAT_BYTES_MAX) return BACKUP;
  return Math.abs(deps.clock.wallMs() - msOf(copy.madeNs)) < TRUNCATION_FOLLOWS_MS ? CHANGING : doubtful;
}

/** Whether a file was written under its present name while the deleted one was at the log's path. It was then never there itself. */
function precedesDeletion(copy: FileStamp, deleted: FileStamp): boolean {
  // A late write or the removal of another link also advances a deleted file's ctime, so a renamed file doesn't count.
  const hasFirstName = !wasRenamed(copy) || keepsMtime(copy);
  // A new log that has only a header also equals the start of the deleted file.
  const mayBeWhole = copy.size === deleted.size || (copy.size > 0n && deleted.mtimeNs >= copy.birthtimeNs);
  const isInTime = copy.birthtimeNs >= deleted.birthtimeNs && copy.ctimeNs <= deleted.ctimeNs;
  return copy.birthtimeNs !== 0n && isInTime && hasFirstName && mayBeWhole;
}

/** `job-8.log.gz` was not made from `job-7.log` if it has the same lines but another mtime. */
function isOtherRun({ logPath, stats, digest }: Query & Copy, checkpoint: Checkpoint): boolean {
  const { path, seen, writtenAtMs } = checkpoint;
  if (path === logPath || changingPartOf(path).template !== changingPartOf(logPath).template) return false;
  if (digest?.size !== seen || writtenAtMs === undefined || !keepsMtime(stats)) return false;
  const mayBeRounded = stats.mtimeNs % NS_PER_SECOND === 0n;
  return !mayBeRounded && !hasMtimeOf(stats, checkpoint);
}

/** Whether an archive's mtime is too early for the stream. logrotate may give a renamed log's archive one from before its last lines. */
function precedesLastWrite(stats: FileStamp, checkpoint: Checkpoint): boolean {
  const { writtenAtMs = 0, truncatedBy } = checkpoint;
  if (hasMtimeOf(stats, checkpoint)) return false;
  if (keepsMtime(stats) && truncatedBy === undefined && wasAtPath(checkpoint)) return false;
  const isRounded = stats.mtimeNs % NS_PER_SECOND === 0n;
  return msOf(stats.mtimeNs + (isRounded ? MTIME_ROUNDING_NS : 0n)) < writtenAtMs - 1;
}

/** `app.log.1.gz` was not made from a file that still exists as `app.log.2`. */
function isOtherRotation(place: PlaceOrFd, archivePath: string): boolean {
  const path = place.kind === "open" || place.kind === "moved" ? pathOfPlace(place) : undefined;
  const [plain, archive] = [
    parseRotatedName(path ?? "").at(-1),
    parseRotatedName(uncompressedPath(archivePath)).at(-1),
  ];
  return (
    plain !== undefined &&
    plain.template === archive?.template &&
    plain.suffix !== archive.suffix &&
    statOf(path ?? "") !== undefined
  );
}
