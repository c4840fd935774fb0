// The option `archives`: each compressed file that the glob matches is a log of its own, unless its lines belong to a known stream.
//
//   1. An archive gets a checkpoint when it is first seen, even if it is incomplete. From then on it is owed: the watermark
//      waits for it, and its deletion is a loss.
//   2. It is checked by decompressing it once. Nothing of an incomplete archive is shipped.
//   3. If it has the bytes of another stream, of any entry, it is left to that stream.
//   4. Otherwise its checkpoint gets its size and its `archiveStamp`, and the scanner opens it like a rotated file's archive.
//
// An archive whose stamp changes is checked again. It resumes if it has grown, and is a new stream if it has other content.

import { closeSync } from "node:fs";
import type { Abortable } from "../../../../base/async/abort.ts";
import { TimeSlice } from "../../../../base/async/slice.ts";
import { errorCode } from "../../../../base/errors.ts";
import { isCompressedName, uncompressedPath } from "../../../../base/patterns/rotated-names.ts";
import { type Problem, problem } from "../../../../conf/diagnostics/problems.ts";
import { isCompressed, whyUnreadable } from "../../../files/decompress.ts";
import { archiveHead, type Digest, digestOfArchive } from "../../../files/digest.ts";
import { hashOf } from "../../../files/hash.ts";
import { openAgain } from "../../../files/open.ts";
import { fileErrorProblem } from "../../../files/problems.ts";
import { realPathOf } from "../../../files/stat.ts";
import { fileKeyOf, msOf, type NamedFile, sameStamp } from "../../../files/times.ts";
import {
  type Checkpoint,
  isDone,
  isSelectedArchive,
  isUnreadCompressed,
  NO_BYTES,
} from "../../../state/checkpoints/checkpoint.ts";
import { isLastRun } from "../../stop-goal.ts";
import type { Candidate, Findings, MatchedFile } from "../rotation/findings.ts";
import type { Place } from "../stream/age.ts";
import { continues } from "../stream/compare.ts";
import { createUnseen } from "../task/new-checkpoints.ts";
import { DECOMPRESSED_MAX, type Streams } from "../task/streams.ts";
import { addResult } from "./apply.ts";
import { ArchiveOriginals, fitsHead } from "./archive-originals.ts";

/** An incomplete archive is reported once it has not changed for this long. `--once` gives up after 30 s. */
export const INCOMPLETE_MS = 20_000;
/** No further archive is started while those in progress have this much content, which is all in the data directory. */
const IN_PROGRESS_BYTES_MAX = 256 * 1024 * 1024;
/** An archive with no more bytes than this can pass for text. */
const MAGIC_BYTES = 10;

/** One version of a matched file, and what has been read of it. */
interface Archive extends NamedFile {
  /** Unless it has only the name of an archive. */
  readonly isCompressed: boolean;
  /** In monotonic milliseconds. */
  readonly foundAtMs: number;
  /** The scan before had found another version, so decompressing it is probably in vain. */
  isGrowing: boolean;
  head?: Buffer | undefined;
  digest?: Digest | undefined;
  /** Why it can't be decompressed. */
  defect?: ReturnType<typeof whyUnreadable>;
  /** The checkpoint that was found to have its content. */
  checkpoint?: Checkpoint;
  /** A followed stream has shipped its lines. That stream may have grown or lost its checkpoint since. */
  wasShipped?: boolean;
}

type Verdict =
  /** Its own checkpoint says what is left to ship. */
  | { readonly kind: "ship"; readonly checkpoint: Checkpoint }
  | { readonly kind: "skip" }
  | { readonly kind: "wait" }
  | { readonly kind: "report"; readonly problem: Problem };

const SKIP: Verdict = { kind: "skip" };
const WAIT: Verdict = { kind: "wait" };

/** The state of one search. */
interface Pass extends Abortable {
  readonly findings: Findings;
  readonly originals: ArchiveOriginals;
  readonly inProgress: Checkpoint[];
}

/** The archives that the glob of an entry with `archives` matches. */
export class SelectedArchives {
  readonly #streams: Streams;
  /** By file key. */
  #matched: ReadonlyMap<string, Archive> = new Map();

  constructor(streams: Streams) {
    this.#streams = streams;
  }

  /** The number of matched archives that are neither open nor queued. */
  get atRest(): number {
    const isAtRest = ({ isCompressed, stats }: Archive) =>
      isCompressed &&
      this.#streams.context.deps.checkpoints.find(stats).every((checkpoint) => {
        const stream = this.#streams.of(checkpoint);
        return stream?.isOpen !== true && stream?.state !== "queued";
      });
    return [...this.#matched.values()].filter(isAtRest).length;
  }

  /** Takes the archives out of a scan's matches, and returns the other files. Makes a search due if an archive has changed. */
  async take(
    present: ReadonlyMap<string, MatchedFile>,
    options: Abortable,
  ): Promise<ReadonlyMap<string, MatchedFile>> {
    const slice = new TimeSlice(this.#streams.context.deps.clock);
    const matched = new Map<string, Archive>();
    const others = new Map(present);
    for (const [key, { paths, stats }] of present) {
      const path = paths.find(isCompressedName);
      if (path === undefined) continue;
      if (slice.isOver) await slice.yieldTurn(options);
      const archive = this.#currentVersion({ path, stats }, this.#matched.get(key));
      matched.set(key, archive);
      if (archive.isCompressed) others.delete(key);
    }
    this.#matched = matched;
    return others;
  }

  /** Whether the search's verdict on a file stands. It does if it ties the file to a followed log, whose order is then kept. */
  leavesToSearch({ path, stats, logPath, origin, classification }: Candidate): boolean {
    const archive = this.#matched.get(fileKeyOf(stats));
    if (archive?.isCompressed !== true || origin.kind === "copy") return true;
    if (origin.kind !== "new" || classification?.kind !== "rotated") return false;
    if (origin.emptyOrphan !== undefined) return true;
    return logPath !== uncompressedPath(path) && this.#ownCheckpoint(archive) === undefined;
  }

  /** Call this after a search, when its candidates are applied. Rejects with the signal's reason. */
  async apply(findings: Findings, { signal }: Abortable): Promise<void> {
    const { context } = this.#streams;
    const { entry, deps, timing } = context;
    const inProgress = [...deps.checkpoints.ofEntry(entry.path)].filter(
      ({ archiveStamp, offset, seen }) => archiveStamp !== undefined && offset < seen,
    );
    const pass = { findings, signal, inProgress, originals: new ArchiveOriginals(context) };
    const slice = new TimeSlice(deps.clock);
    const problems = new Map<string, Problem>();
    const oldestFirst = [...this.#matched.values()].sort((a, b) => Number(a.stats.mtimeNs - b.stats.mtimeNs));
    for (const archive of oldestFirst) {
      if (slice.isOver) await slice.yieldTurn(pass);
      const { path, stats } = archive;
      const verdict = await this.#evaluate(archive, pass);
      switch (verdict.kind) {
        case "ship":
          this.#place(verdict.checkpoint, { kind: "compressed", path, stats }, findings);
          break;
        case "skip":
          this.#dropPlaceholder(archive, findings);
          break;
        case "wait":
          this.#keepOwed(archive, findings);
          timing.nextSearchMs = 0;
          // A stop fixes its targets by size, which the archive doesn't have yet.
          if (isLastRun(deps.stopGoal?.())) findings.racedPaths.add(path);
          break;
        case "report":
          this.#keepOwed(archive, findings);
          problems.set(path, verdict.problem);
          break;
        default:
          verdict satisfies never;
      }
    }
    context.problems.replace("archive ", problems);
  }

  #currentVersion(file: NamedFile, before: Archive | undefined): Archive {
    const { context } = this.#streams;
    if (before?.path === file.path && sameStamp(before.stats, file.stats)) {
      before.isGrowing = false;
      return before;
    }
    context.timing.nextSearchMs = 0;
    const isText = context.peek(file, ({ fd, stats }) => stats.size > MAGIC_BYTES && !isCompressed(fd));
    return {
      ...file,
      isCompressed: isText !== true,
      foundAtMs: context.deps.clock.monotonicMs(),
      isGrowing: before !== undefined && isUnfinished(before),
    };
  }

  async #evaluate(archive: Archive, pass: Pass): Promise<Verdict> {
    const streams = this.#streams;
    const { deps, openLimits } = streams.context;
    if (!archive.isCompressed) return SKIP;
    const own = this.#ownCheckpoint(archive);
    if (own !== undefined && !this.#claim(own)) return SKIP;
    if (own?.archiveStamp === stampOf(archive) && own.presence !== "missing")
      return { kind: "ship", checkpoint: own };
    if (archive.checkpoint !== undefined && deps.checkpoints.get(archive.checkpoint.id) !== undefined)
      return SKIP;
    if (own === undefined) {
      if (streams.context.isTooOld(archive.stats)) return SKIP;
      if (streams.context.startsAtEnd) return this.#passOver(archive);
    } else if (streams.isInFlight(own)) return WAIT;

    const opened = openAgain({ ...archive, logPath: archive.path }, openLimits);
    if (opened.kind === "refused") return { kind: "report", problem: opened.problem };
    if (opened.kind === "gone") return WAIT;
    try {
      return sameStamp(opened.stats, archive.stats) ? await this.#check(archive, opened.fd, pass) : WAIT;
    } catch (error) {
      if (pass.signal.aborted || errorCode(error) === undefined) throw error;
      return { kind: "report", problem: fileErrorProblem("read", archive.path, error) };
    } finally {
      closeSync(opened.fd);
    }
  }

  async #check(archive: Archive, fd: number, pass: Pass): Promise<Verdict> {
    const { originals, findings } = pass;
    archive.head ??= (await archiveHead(fd, pass)).head;
    const { head } = archive;
    const holder = originals.holderOf(archive, head);
    if (holder !== undefined) return this.#leaveTo(holder, archive);
    if (archive.isGrowing) return WAIT;

    this.#inherit(archive, head, findings);
    const own = this.#ownCheckpoint(archive);
    const wasPassedOver = own?.archiveStamp === stampOf(archive) && own.seen === 0;
    if (wasPassedOver) return this.#passOver(archive);
    const isNew = own?.archiveStamp === undefined;
    const similar = isNew ? originals.startingLike(archive, head) : [];
    const lacksRoom = isNew && !hasRoom(pass.inProgress);
    // A copy is recognized even then, because its original's checkpoint may soon be removed.
    if (lacksRoom && similar.length === 0) return WAIT;
    if (archive.defect === undefined)
      archive.digest ??= await digestOfArchive(fd, similar.concat(own ?? []), pass);
    const { digest } = archive;
    if (digest === undefined) return this.#asDefective(archive, fd);
    if (!isNew) return this.#admit(archive, { head, digest }, pass);

    const original = originals.of({ ...archive, digest }, similar);
    switch (original.kind) {
      case "finished":
        this.#streams.dispatch(original.checkpoint, { kind: "archiveMatched", archive: archive.stats });
        return this.#leaveTo(original.checkpoint, archive);
      case "followed":
        archive.wasShipped ||= original.isShipped;
        return SKIP;
      case "undecided":
        return WAIT;
      case "none":
        if (archive.wasShipped === true) return this.#passOver(archive);
        if (lacksRoom || findings.racedPaths.has(archive.path)) return WAIT;
        return this.#admit(archive, { head, digest }, pass);
      default:
        return original satisfies never;
    }
  }

  #asDefective(archive: Archive, fd: number): Verdict {
    const { clock } = this.#streams.context.deps;
    const { path, stats, foundAtMs } = archive;
    archive.defect ??= whyUnreadable(fd);
    if (archive.defect !== "compressed, and damaged")
      return { kind: "report", problem: problem("archive-unsupported", { path, reason: archive.defect }) };
    const unchangedMs = Math.max(clock.wallMs() - msOf(stats.ctimeNs), clock.monotonicMs() - foundAtMs);
    if (unchangedMs < INCOMPLETE_MS) return WAIT;
    if (stats.size === 0n) return SKIP;
    return { kind: "report", problem: problem("archive-incomplete", { path }) };
  }

  /** Gives a complete archive the checkpoint from which it is shipped. */
  #admit(
    archive: Archive,
    { head, digest }: { readonly head: Buffer; readonly digest: Digest },
    { findings, inProgress }: Pass,
  ): Verdict {
    const streams = this.#streams;
    const before = this.#ownCheckpoint(archive);
    if (before?.archiveStamp !== undefined && !isSameStream(before, { ...archive, digest })) {
      if (before.offset < before.seen)
        streams.dispatch(before, { kind: "archiveUnreadable", reason: "rewritten in place" });
      this.#forget(before, findings);
    }
    const checkpoint = this.#ownCheckpoint(archive) ?? this.#createCheckpoint(archive);
    const content = { fingerprint: hashOf(head), end: digest };
    streams.dispatch(checkpoint, { kind: "archiveChecked", stamp: stampOf(archive), ...content });
    if (!isDone(checkpoint)) inProgress.push(checkpoint);
    releaseContent(archive);
    return { kind: "ship", checkpoint };
  }

  /** Skips this version of the archive permanently. */
  #passOver(archive: Archive): Verdict {
    releaseContent(archive);
    const checkpoint = this.#ownCheckpoint(archive) ?? this.#createCheckpoint(archive);
    const empty = { fingerprint: NO_BYTES, end: { size: 0, tail: NO_BYTES } };
    this.#streams.dispatch(checkpoint, { kind: "archiveChecked", stamp: stampOf(archive), ...empty });
    return { kind: "ship", checkpoint };
  }

  #leaveTo(checkpoint: Checkpoint, archive: Archive): Verdict {
    archive.checkpoint = checkpoint;
    releaseContent(archive);
    return SKIP;
  }

  /** The same archive has a new inode after a repeated or resumed transfer, or on a copied volume. */
  #inherit(archive: Archive, head: Buffer, { scanResults }: Findings): void {
    if (this.#ownCheckpoint(archive) !== undefined) return;
    const isEarlierCopy = (one: Checkpoint) => {
      if (one.isCompressed !== true || scanResults.get(one.id)?.place.kind !== "gone") return false;
      if (replacesDamaged(archive, one)) return true;
      if (!fitsHead(one, head)) return false;
      if (one.archiveStamp !== undefined) return one.archiveStamp === stampOf(archive);
      return one.fingerprint.length > 0;
    };
    const earlier = [...this.#streams.context.deps.checkpoints.ofPath(archive.path)].find(isEarlierCopy);
    if (earlier !== undefined)
      this.#streams.dispatch(earlier, { kind: "renumbered", identity: archive.stats });
  }

  /** Keeps the scanner from opening the archive, and the watermark from passing it. */
  #keepOwed(archive: Archive, findings: Findings): void {
    const streams = this.#streams;
    const checkpoint = this.#ownCheckpoint(archive) ?? this.#createCheckpoint(archive);
    // Its earlier version is still being shipped.
    if (streams.isInFlight(checkpoint)) findings.racedPaths.add(archive.path);
    else streams.dispatch(checkpoint, { kind: "inUse" });
    if (isUnreadCompressed(checkpoint) && (archive.head?.length ?? 0) > checkpoint.fingerprint.length)
      streams.dispatch(checkpoint, {
        kind: "observed",
        size: 0,
        fingerprint: archive.head && hashOf(archive.head),
      });
    const size = Number(archive.stats.size);
    const isDamaged = isUnreadCompressed(checkpoint) && archive.defect === "compressed, and damaged";
    if (isDamaged && checkpoint.damagedSize !== size)
      streams.dispatch(checkpoint, { kind: "archiveDamaged", size });
    this.#place(checkpoint, { kind: "unknown" }, findings);
  }

  #dropPlaceholder(archive: Archive, findings: Findings): void {
    const own = this.#ownCheckpoint(archive);
    if (own !== undefined && isUnreadCompressed(own) && this.#streams.context.owns(own))
      this.#forget(own, findings);
  }

  #forget(checkpoint: Checkpoint, { scanResults }: Findings): void {
    this.#streams.dispatch(checkpoint, { kind: "forgotten" });
    scanResults.delete(checkpoint.id);
  }

  #place(checkpoint: Checkpoint, place: Place, findings: Findings): void {
    if (this.#streams.of(checkpoint)?.isOpen === true) return;
    // The search may have chosen a copy in the disk buffer.
    const found = findings.scanResults.get(checkpoint.id)?.place.kind;
    if (found !== place.kind && found !== "taken") addResult(checkpoint, place, findings);
  }

  /** Takes over the checkpoint of a removed entry. Returns false if another entry ships it. */
  #claim(checkpoint: Checkpoint): boolean {
    const { context } = this.#streams;
    if (checkpoint.entry === context.entry.path) return true;
    if (context.deps.owners.shipperOf(checkpoint) !== undefined) return false;
    this.#streams.dispatch(checkpoint, { kind: "reassigned", owner: context.ownerFor(checkpoint) });
    return true;
  }

  #ownCheckpoint({ stats }: NamedFile): Checkpoint | undefined {
    return this.#streams.context.deps.registry.checkpointsOf(stats).find(isSelectedArchive);
  }

  #createCheckpoint({ path, stats }: NamedFile): Checkpoint {
    const unread = { isCompressed: true, fingerprint: NO_BYTES, seen: 0 };
    const checkpoint = createUnseen({ path, stats, logPath: path }, unread, this.#streams.context);
    this.#streams.noteDirectory(checkpoint, realPathOf(path));
    return checkpoint;
  }
}

function stampOf({ stats }: NamedFile): string {
  return `${stats.size}:${stats.mtimeNs}`;
}

function isUnfinished({ defect, isGrowing }: Archive): boolean {
  return isGrowing || defect !== undefined;
}

/** The first bytes can't identify a damaged archive: it may have none, or wrong ones. */
function replacesDamaged({ stats }: NamedFile, earlier: Checkpoint): boolean {
  if (!isUnreadCompressed(earlier) || earlier.damagedSize === undefined) return false;
  return earlier.fingerprint.length === 0 || earlier.damagedSize === Number(stats.size);
}

function isSameStream(checkpoint: Checkpoint, archive: NamedFile & { readonly digest: Digest }): boolean {
  // Without creation times, another archive may have reused the inode.
  if (archive.stats.birthtimeNs === 0n && archive.path !== checkpoint.path) return false;
  return continues(checkpoint, archive.digest);
}

function hasRoom(inProgress: readonly Checkpoint[]): boolean {
  if (inProgress.length >= DECOMPRESSED_MAX) return false;
  return inProgress.reduce((bytes, { seen }) => bytes + seen, 0) < IN_PROGRESS_BYTES_MAX;
}

/** A directory may keep thousands of archives. */
function releaseContent(archive: Archive): void {
  archive.head = undefined;
  archive.digest = undefined;
}
