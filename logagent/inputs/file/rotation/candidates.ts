import { basename, dirname, join } from "node:path";
import { memoize } from "../../../../base/memoize.ts";
import {
  changingPartOf,
  isCompressedName,
  isNamedAfter,
  mayHideCompression,
  parseRotatedName,
  unambiguousActivePaths,
  uncompressedPath,
} from "../../../../base/patterns/rotated-names.ts";
import { isCompressed } from "../../../files/decompress.ts";
import type { ListedFile } from "../../../files/directory-cache.ts";
import { beginsWithHash, contentOf } from "../../../files/hash.ts";
import { statOf } from "../../../files/stat.ts";
import { isSystemBinary } from "../../../files/system-binaries.ts";
import {
  createdNs,
  fileKeyOf,
  hasMtimeOf,
  isArchive,
  KERNEL_TICK_MS,
  keepsMtime,
  msOf,
  type NamedFile,
  wasRenamed,
} from "../../../files/times.ts";
import {
  type BytesHash,
  type Checkpoint,
  hasEndedInPlace,
  isDetached,
  isDistinct,
  isDone,
  isSelectedArchive,
  isUnreadCompressed,
  stableKeyOf,
} from "../../../state/checkpoints/checkpoint.ts";
import { isLastRun } from "../../stop-goal.ts";
import type { NameLog, TrackedFile } from "../discovery/name-log.ts";
import { byAge, wasRotatedBefore } from "../stream/age.ts";
import {
  isCopyWrittenAgain,
  isCreatedSince,
  isWrittenAgain,
  lastAtPathMs,
  wasAtPath,
} from "../stream/blind-window.ts";
import { continues, REPEAT_BYTES_MAX } from "../stream/compare.ts";
import type { SourceContext } from "../task/context.ts";
import { type Classification, classify, mayBeUnrelated, type PlacedName } from "./classify.ts";
import type { DirectoryView, Named } from "./directory-view.ts";
import {
  type Candidate,
  type Findings,
  headBeforeWindow,
  type IsInWindow,
  mayReuseInode,
  type PathFacts,
  type ScanResult,
  type SearchOptions,
} from "./findings.ts";
import { needsArchive, type PlaceOrFd, readPlace } from "./match-copy.ts";
import { olderArchiveTest } from "./older-archives.ts";
import {
  CHANGING,
  DUPLICATE,
  isCopyOfActive,
  NEW,
  type Origin,
  Origins,
  originOfActiveCopy,
  TRUNCATION_FOLLOWS_MS,
} from "./origins.ts";
import { foreignOriginOf, isOwedByEarlierEntry } from "./other-entries.ts";
import { COPY_TAKES_MS, COPY_WAIT_MS, copiedAtMs, isReplaced, mayBeCopyByTime } from "./quick-search.ts";

const OLDER: Classification = {
  kind: "other",
  why: "compressed recently, but the date in its name precedes those of all known rotated files",
};

const NO_BTIME: Classification = {
  kind: "ambiguous",
  why: "the file system has no creation times, so this compressed file may already have been shipped",
};

type Unknown = NamedFile & Named;
type Traced = Unknown & { readonly origin: Origin };

/** The files that are named after one log. */
interface NamedFiles {
  /** The log's known rotated files. */
  readonly known: Named[];
  /** Files without a checkpoint, oldest first. */
  readonly unknown: readonly Unknown[];
}

/** The state of one search among the files that have no checkpoint. It adds its results to `findings.candidates`. */
export class CandidateSearch {
  readonly context: SourceContext;
  readonly findings: Findings;
  readonly view: DirectoryView;
  readonly places: ReadonlyMap<Checkpoint, PlaceOrFd>;
  readonly paths: ReadonlyMap<string, PathFacts>;
  /** Returns what inotify has reported until now. */
  readonly names: () => NameLog;
  readonly options: SearchOptions;
  readonly origins: Origins;
  /** The checkpoints that have an archive, by its {@link stableKeyOf}. */
  readonly byArchive: ReadonlyMap<string, Checkpoint>;
  /** By {@link fileKeyOf}: the files that this search has accounted for. */
  readonly #explained = new Set<string>();
  #templates: ReadonlySet<string> | undefined;
  readonly #linkTarget = memoize((path: string) => this.context.deps.scans.mounts.linkTarget(path));

  constructor(
    parts: Pick<CandidateSearch, "context" | "findings" | "view" | "places" | "paths" | "names">,
    options: SearchOptions,
  ) {
    this.context = parts.context;
    this.findings = parts.findings;
    this.view = parts.view;
    this.places = parts.places;
    this.paths = parts.paths;
    this.names = parts.names;
    this.options = options;
    this.origins = new Origins(parts.context, parts.places, options);
    this.byArchive = new Map(
      parts.places.keys().flatMap((one) => (one.archiveKey === undefined ? [] : [[one.archiveKey, one]])),
    );
  }

  /** Whether inotify has shown all files at a path since the last search, so that no file is suspected for its timestamps. */
  eventsCover(path: string): boolean {
    const { context, options } = this;
    // `searchedAtMs` has a margin for the kernel's coarse clock, which the agent's own times don't need.
    const searchedAtMs = options.searchedAtMs(path) + KERNEL_TICK_MS;
    const wasClockSetBack = searchedAtMs > context.deps.clock.wallMs();
    return (
      !options.wasUnobserved(path) && !wasClockSetBack && this.names().accountsForAllAt(path, searchedAtMs)
    );
  }

  /** Finds and classifies the files that are named like rotated files of a path. */
  async findNamedAfter(facts: PathFacts, isInWindow: IsInWindow): Promise<void> {
    await this.classifyUnknown(facts, isInWindow, await this.#listNamedAfter(facts));
  }

  /** Finds the origin of each unknown file, and classifies those that may hold a new stream. */
  async classifyUnknown(
    facts: PathFacts,
    isInWindow: IsInWindow,
    { known, unknown }: NamedFiles,
  ): Promise<void> {
    const { path: logPath, active } = facts;
    const isNameReused =
      active?.checkpoint !== undefined && hasEndedInPlace(active.checkpoint) && this.#isCyclicWriter(facts);
    // A copy can be recognized only after the checkpoint has recorded the truncation.
    const compareKnown = () => (unknown.length > 0 && !isNameReused ? this.#compareKnown(facts) : {});
    const { truncated, unreadable = [] } = compareKnown();
    const beside = [...known, ...unknown].filter(({ path }) => dirname(path) === dirname(logPath));
    const hasNewArchive =
      unknown.some(
        (file) => isArchive(file) && (isInWindow(file) || this.#lateWritesIn(file, facts).length > 0),
      ) || facts.checkpoints.some((one) => needsArchive(this.places.get(one)));
    const emptyOrphans = this.origins.orphansAt(logPath).filter(({ seen }) => seen === 0);
    const nowMs = this.context.deps.clock.wallMs();
    const isOlderArchive = olderArchiveTest({ known: [...known], unknown }, { isInWindow, nowMs });
    const fresh: Traced[] = [];
    for (const file of unknown) {
      const orphans = emptyOrphans.concat(this.origins.emptyRotatedOrphan(logPath, file) ?? []);
      const mayBeNew =
        this.#mayBeOfLog(file, logPath, known) &&
        (this.#mayFollowEmpty(file, facts) || this.#mayBeNew(file, orphans, isInWindow));
      const found =
        truncated !== undefined
          ? CHANGING
          : await this.#originOf(file, facts, { mayBeNew, hasNewArchive, older: fresh, known, unknown });
      // An unreadable file may have been truncated unnoticed, so its copy waits.
      const mayBeCopyOf = (one: Checkpoint) =>
        mayBeCopyByTime(file.stats, one) &&
        this.#startsWith({ ...file, origin: found }, one.fingerprint) === true;
      const origin = unreadable.some(mayBeCopyOf) ? CHANGING : found;
      if (origin.kind === "copy") known.push(file);
      const isUnseen = mayBeNew && origin.kind === "new" && origin.emptyOrphan === undefined;
      // During a stop, a job may have given its log an earlier date.
      if (isUnseen && !this.options.isFirst && isOlderArchive(file)) {
        this.#explained.add(fileKeyOf(file.stats));
        this.add({ ...file, logPath, origin, classification: OLDER });
      } else if (mayBeNew && (origin.kind === "new" || origin.kind === "unreadable"))
        fresh.push({ ...file, origin });
      else this.add({ ...file, logPath, origin, classification: undefined });
    }
    // `copytruncate` may have truncated the file since the first check, and its copy then looks like a new stream.
    if (compareKnown().truncated !== undefined) {
      this.findings.racedPaths.add(logPath);
      for (const file of fresh.splice(0))
        this.add({ ...file, logPath, origin: CHANGING, classification: undefined });
    }
    const classifications = fresh.length === 0 ? [] : this.#classify(fresh, facts, { known, beside });
    for (const [at, file] of fresh.entries()) {
      // The catch-all entry decides on a file that is no rotated one, so this entry doesn't report it as ambiguous.
      const isLeftToCatchAll = classifications[at]?.kind !== "rotated" && this.context.isForeign(file.path);
      this.add({ ...file, logPath, classification: isLeftToCatchAll ? undefined : classifications[at] });
    }
    this.#checkRace(facts, unknown);
  }

  /** Call this after all other searches have explained this entry's own files. */
  findForeignCopies(): void {
    for (const { checkpoint, place, logPath, key } of this.findings.scanResults.values()) {
      if (checkpoint !== undefined || place.kind !== "live" || isArchive(place) || this.#explained.has(key))
        continue;
      const origin = foreignOriginOf(place, NEW, this.context);
      if (origin !== NEW) this.add({ ...place, logPath, origin, classification: undefined });
    }
  }

  add(found: Candidate): void {
    const own = found.origin;
    const foreign =
      own.kind === "new" && found.classification !== undefined
        ? foreignOriginOf(found, own, this.context)
        : own;
    const candidate = foreign === own ? found : { ...found, origin: foreign, classification: undefined };
    const { origin, classification, logPath, path, stats } = candidate;
    if (origin.kind !== "copy" && isSystemBinary(path, this.context.openLimits)) return;
    // The last run must not end while a file waits, and it waits only for paths that the search is unsure of.
    const holdsStop =
      origin.kind === "duplicate" && origin.mayBeOwnLog && isLastRun(this.context.deps.stopGoal?.());
    if (origin.kind === "changing" || holdsStop) this.findings.racedPaths.add(logPath);
    const isRotated = classification?.kind === "rotated";
    const isUntraceable = isRotated && mayReuseInode(path, stats);
    if (origin.kind !== "new" || (isRotated && !isUntraceable)) this.#explained.add(fileKeyOf(stats));
    this.findings.candidates.push(isUntraceable ? { ...candidate, classification: NO_BTIME } : candidate);
  }

  /** Whether a file was created since the last search of its log's path. */
  isNewSinceSearch(path: string, file: NamedFile): boolean {
    return isCreatedSince(file, this.options.searchedAtMs(path), this.context.deps.clock.wallMs());
  }

  /** Like `isNewSinceSearch`, and also since an entry has covered the path. */
  isNewAt(path: string, file: NamedFile): boolean {
    if (!this.isNewSinceSearch(path, file)) return false;
    const sinceMs = this.options.coveredSinceMs?.(path);
    return (
      sinceMs === undefined ||
      isCreatedSince(file, sinceMs - KERNEL_TICK_MS, this.context.deps.clock.wallMs())
    );
  }

  /** Whether a checkpoint or this search accounts for the file. */
  isKnown({ path, identity }: ListedFile): boolean {
    const mayBeReused = mayReuseInode(path, identity);
    const isOfFile = (checkpoint: Checkpoint) =>
      !isUnreadCompressed(checkpoint) &&
      (!mayBeReused || checkpoint.isCompressed === true || checkpoint.path === path);
    // Without creation times, a plain file may have the inode number of a deleted archive.
    const mayBeArchive = identity.birthtimeNs !== 0n || isCompressedName(path) || mayHideCompression(path);
    return (
      (mayBeArchive && this.byArchive.has(stableKeyOf(identity))) ||
      this.#explained.has(fileKeyOf(identity)) ||
      this.context.deps.registry.checkpointsOf(identity).some(isOfFile) ||
      this.#isShippedByEarlierEntry(path)
    );
  }

  /** A new entry has no checkpoint for the archive of a file that only its predecessor matched. */
  #isShippedByEarlierEntry(path: string): boolean {
    if (this.options.coveredSinceMs === undefined || !isCompressedName(path)) return false;
    const { context } = this;
    const isOriginal = (checkpoint: Checkpoint) => {
      const stats = statOf(path);
      return stats !== undefined && hasMtimeOf(stats, checkpoint);
    };
    return Iterator.from(context.deps.checkpoints.ofPath(uncompressedPath(path))).some(
      (one) => !context.owns(one) && one.offset === one.seen && isOriginal(one),
    );
  }

  /** Whether a path is named like a rotated file of one of the entry's logs. */
  isRotatedName(path: string): boolean {
    const logs = parseRotatedName(path).map(({ original }) => join(dirname(path), original));
    return logs.some((log) => this.paths.has(log) && !this.#hasWriterMovedOn(log));
  }

  /** Whether a name differs from that of one of the entry's logs at most in its date or number. */
  isNamedLikeLog(path: string): boolean {
    this.#templates ??= new Set(this.paths.keys().map((log) => changingPartOf(log).template));
    return this.#templates.has(changingPartOf(path).template);
  }

  async #listNamedAfter(facts: PathFacts): Promise<NamedFiles> {
    const { findings, view, context } = this;
    const { path, checkpoints } = facts;
    const wasTruncated = this.origins.orphansAt(path).some(({ truncatedBy }) => truncatedBy !== undefined);
    const ownKeys = new Set(
      checkpoints.flatMap((one) => [isDetached(one) ? undefined : stableKeyOf(one), one.archiveKey]),
    );
    const hasMovedOn = this.#hasWriterMovedOn(path);
    const known: Named[] = [];
    const unknown: Unknown[] = [];
    if (await view.mayMissFile(facts)) findings.racedPaths.add(path);
    const names = this.renamedFiles(facts).flatMap((file) => this.#otherNames(file, path));
    for (const match of await view.namedAfter(facts, names)) {
      const { identity, name } = match;
      const scanResult = findings.scanResults.get(fileKeyOf(identity));
      if (this.#isActiveThroughLink(scanResult, match, facts)) continue;
      if (hasMovedOn && name.suffix !== "" && context.matches(uncompressedPath(match.path))) continue;
      if (isCompressedName(match.path)) findings.archivedPaths.add(path);
      if (name.suffix !== "" && ownKeys.has(stableKeyOf(identity))) known.push(match);
      if (wasTruncated && this.isOpenAndReplaced(match)) findings.racedPaths.add(path);
      if (this.isKnown(match) && !(wasTruncated && this.#isOverwritten(scanResult))) continue;
      // `app.log.1.gz` belongs to `app.log`, even if the glob once matched `app.log.1` as a log of its own.
      if (name.suffix === "" && this.isRotatedName(path)) continue;
      const file = view.stat(match);
      if (file === undefined) findings.racedPaths.add(path);
      else if (mayHideCompression(file.path) && context.peek(file, ({ fd }) => isCompressed(fd)) === true)
        unknown.push({ ...file, name, hidesCompression: true });
      else unknown.push({ ...file, name });
    }
    // A backup such as `app.log.bak` must not take the place of the log's real copy.
    const mayBeBackup = (file: Unknown) => Number(file.name.suffix === "" && !isArchive(file));
    return { known, unknown: unknown.sort((a, b) => mayBeBackup(a) - mayBeBackup(b) || byAge(a, b)) };
  }

  /** The files of a log that were truncated, and now have another path that the entry matches. Copies are named after that. */
  renamedFiles({ path, checkpoints }: PathFacts): readonly NamedFile[] {
    const { context, findings, origins, paths } = this;
    const matchOf = (checkpoint: Checkpoint) => {
      const { place, isMatched } = findings.scanResults.get(fileKeyOf(checkpoint)) ?? {};
      return isMatched && place !== undefined && "stats" in place && place.path !== path ? place : [];
    };
    const truncated = origins.orphansAt(path).filter(({ truncatedBy }) => truncatedBy !== undefined);
    // A successor has the file's current device number. In an outage, one file can have thousands of truncated streams.
    const byFile = new Map(truncated.map((orphan) => [stableKeyOf(orphan), orphan]));
    const successors = [...byFile.values()]
      .flatMap((one) => context.deps.checkpoints.find(one))
      .flatMap(matchOf);
    // An empty stream's truncation leaves no orphan. If the new path is a log of its own, its search finds the copy.
    const earlier = checkpoints.filter((one) => one.followsTruncation).flatMap(matchOf);
    const files = new Set([...successors, ...earlier.filter((file) => !paths.has(file.path))]);
    return [...files].filter((file) => this.#otherNames(file, path).length > 0);
  }

  /** A file's path and its symlink target, except for rotated names of the log. */
  #otherNames({ path }: NamedFile, log: string): readonly string[] {
    const target = this.#linkTarget(path);
    return [path].concat(target ?? []).filter((name) => !isNamedAfter(name, { log }));
  }

  /** Whether the file is the active file of a log whose path links to it. */
  #isActiveThroughLink(scanResult: ScanResult | undefined, file: Named, log: PathFacts): boolean {
    if (scanResult?.place.kind !== "live" || scanResult.logPath === file.path) return false;
    const { logPath } = scanResult;
    return logPath === log.path || this.#linkTarget(logPath) !== undefined;
  }

  /** A poll has to end the old stream of an open file, and close it. Only then can the file turn out to be a copy. */
  isOpenAndReplaced(match: ListedFile): boolean {
    const open = this.context.deps.registry.fileOf(match.identity);
    const file = open?.failedReads === 0 ? this.view.stat(match) : undefined;
    return open !== undefined && file !== undefined && isReplaced(open.checkpoint, file, this.context);
  }

  /** `cp app.log app.log.1` overwrites the previous copy. Without creation times, a copy may also reuse a deleted file's inode. */
  #isOverwritten(scanResult: ScanResult | undefined): boolean {
    const { checkpoint, place } = scanResult ?? {};
    if (checkpoint === undefined || (place?.kind !== "moved" && place?.kind !== "live")) return false;
    if (this.context.deps.registry.fileOf(place.stats) !== undefined) return false;
    if (this.places.get(checkpoint)?.kind !== place.kind) return false;
    if (isReplaced(checkpoint, place, this.context)) return true;
    if (place.kind === "live") return false;
    if (isWrittenAgain(checkpoint, place.stats)) return true;
    if (checkpoint.birthtimeNs !== 0n) return false;
    return !isDistinct(checkpoint) || this.context.startsWith(place, checkpoint.fingerprint) === false;
  }

  /** An excluded file may be a rotated one only if `rotated` says so, or a known file of the log has such a name in its directory. */
  #mayBeOfLog({ path, name }: Named, logPath: string, known: readonly Named[]): boolean {
    const { context } = this;
    if (name.isDeclared === true) return context.isExcluded(path) || !context.isForeignTo(logPath, path);
    const folder = dirname(path);
    const isExcluded =
      context.isExcluded(path) ||
      (folder !== dirname(logPath) && context.isExcluded(join(folder, name.original)));
    return isExcluded
      ? known.some((one) => dirname(one.path) === folder && one.name.template === name.template)
      : !context.isForeignTo(logPath, path);
  }

  /** The finished files that may have been written again and compressed into this archive before the agent looked. */
  #lateWritesIn({ stats }: NamedFile, { checkpoints }: PathFacts): readonly Checkpoint[] {
    if (!keepsMtime(stats) || checkpoints.some((one) => hasMtimeOf(stats, one))) return [];
    const isGone = (one: Checkpoint) => this.places.get(one)?.kind === "gone" && one.archiveKey === undefined;
    // A search advances `seenAtMs` without reading the file.
    const isWrittenSince = ({ seenAtMs, writtenAtMs = seenAtMs }: Checkpoint) =>
      msOf(stats.mtimeNs) > Math.min(seenAtMs, writtenAtMs);
    return checkpoints.filter((one) => isDone(one) && isGone(one) && isWrittenSince(one));
  }

  /** Whether an archive may have the late writes to a finished file that was empty, so that no hash links the two. */
  #mayFollowEmpty(file: NamedFile, facts: PathFacts): boolean {
    const wasEmptyBefore = ({ seen, foundAtMs = 0 }: Checkpoint) =>
      seen === 0 && foundAtMs - KERNEL_TICK_MS <= msOf(file.stats.mtimeNs);
    return isArchive(file) && this.#lateWritesIn(file, facts).some(wasEmptyBefore);
  }

  /** Whether a file may hold an unshipped stream. An archive may be that of a missing file that was empty when last seen. */
  #mayBeNew(file: NamedFile, emptyOrphans: readonly Checkpoint[], isInWindow: IsInWindow): boolean {
    const { context } = this;
    const mayBeOf = (orphan: Checkpoint) =>
      isCreatedSince(file, lastAtPathMs(orphan), context.deps.clock.wallMs()) ||
      hasMtimeOf(file.stats, orphan);
    return (
      isInWindow(file) ||
      (isArchive(file) && emptyOrphans.some(mayBeOf)) ||
      context.deps.registry
        .checkpointsOf(file.stats)
        .some((one) => isUnreadCompressed(one) && !isSelectedArchive(one))
    );
  }

  /** Reads the file only if its origin can matter. `older` has the new files that precede it. */
  async #originOf(
    file: Unknown,
    facts: PathFacts,
    clues: {
      readonly mayBeNew: boolean;
      readonly hasNewArchive: boolean;
      readonly older: readonly Unknown[];
      readonly known: readonly Named[];
      readonly unknown: readonly NamedFile[];
    },
  ): Promise<Origin> {
    const { findings, context, origins } = this;
    const { path: logPath, active } = facts;
    const { mayBeNew, hasNewArchive, older, known, unknown } = clues;
    const orphans = origins.orphansAt(logPath);
    const mustRead = isArchive(file)
      ? mayBeNew || hasNewArchive || orphans.length > 0
      : orphans.some((checkpoint) => origins.mayHavePlainCopy(checkpoint));
    const place = (named: Named) => this.#placedName(named, logPath);
    // The number in `app.log.100` is no port if the log has that many files.
    const isRotationNumber =
      file.name.isAppended &&
      dirname(file.path) === dirname(logPath) &&
      Number(file.name.suffix) <= known.length + unknown.length;
    const origin = mustRead
      ? await origins.of({
          ...file,
          logPath,
          mayBeNew,
          hasNewArchive,
          rivals: unknown,
          active: active?.checkpoint && active.place,
          mayBeUnrelated:
            !isRotationNumber &&
            mayBeUnrelated({ name: place(file), isCompressed: isArchive(file) }, known.map(place)),
          createdAfterNs: older.findLast((other) => wasRotatedBefore(other, file))?.stats.birthtimeNs ?? 0n,
        })
      : NEW;
    // Once it is readable, it may turn out to be the copy of a truncated stream.
    if (origin.kind === "unreadable" && !isArchive(file)) {
      if (orphans.some((checkpoint) => origins.expectsPlainCopy(checkpoint)))
        return { ...origin, mayBeCopy: true };
      if (!mayBeNew) return NEW;
    }
    const ofDeleted =
      origin.kind === "new" && !isArchive(file) ? this.#asCopyOfDeleted(file, facts) : undefined;
    if (ofDeleted !== undefined) return ofDeleted;
    const mayBeDuplicate = origin.kind === "new" && mayBeNew && !isArchive(file);
    const wasNeverAtPath = () => this.#wasNeverAtPath(file, facts);
    if (mayBeDuplicate && facts.checkpoints.some((one) => origins.isCopyOfRotated(file, one, wasNeverAtPath)))
      return DUPLICATE;
    if (origin.kind !== "new") return origin;
    const logs = [...(active?.checkpoint === undefined ? [] : [active.place]), ...this.renamedFiles(facts)];
    if (logs.length === 0) return origin;
    // The file may be the archive of the file that was active when the scan began.
    if (isArchive(file)) return mustRead && this.#wasRotatedDuringScan(facts) ? CHANGING : origin;
    const isMatched = findings.scanResults.has(fileKeyOf(file.stats));
    const mayWaitFor = (log: NamedFile) =>
      isMatched ? context.deps.clock.wallMs() < truncationDeadlineMs(file, log) : mayBeNew;
    // `cp -p` sets an mtime from before the copy.
    const { size, mtimeNs, birthtimeNs } = file.stats;
    const madeNs = mtimeNs > birthtimeNs ? mtimeNs : birthtimeNs;
    // `cp` may be writing into a file that is older than the log. A small one may be a log with the same header, and must not wait.
    const mayBeOverOlder = isMatched && file.name.isAppended && (size === 0n || size > REPEAT_BYTES_MAX);
    const source = logs.find(
      (log) => mayWaitFor(log) && isCopyOfActive(file, log, context, mayBeOverOlder ? madeNs : birthtimeNs),
    );
    if (source === undefined) return origin;
    const mayBeOwnLog = isMatched && !file.name.isAppended;
    // An empty `app2.log` is more likely a new log. Until it is open, no event reports its first line.
    const isEmptyLog = isMatched && file.stats.size === 0n && unambiguousActivePaths(file.path).length === 0;
    // If no later run will ship the file, duplicates are better than waiting.
    if (isEmptyLog || (mayBeOwnLog && isLastRun(context.deps.stopGoal?.())))
      return Math.abs(context.deps.clock.wallMs() - copiedAtMs(file.stats)) < TRUNCATION_FOLLOWS_MS
        ? CHANGING
        : origin;
    // Outside a blind window, the log was not truncated unseen.
    const ofCopy =
      !mayBeNew && mayBeSlowCopy(file, source)
        ? DUPLICATE
        : originOfActiveCopy({ size: Number(size), madeNs }, source, context);
    return ofCopy.kind === "duplicate" && mayBeOwnLog ? { ...ofCopy, mayBeOwnLog } : ofCopy;
  }

  /**
   * Whether a matching file has appeared since the scan, and was written after the log. It is classified as if the scan had matched
   * it. Once `copytruncate` has truncated the log, its copy is the older of the two.
   */
  #isNewLogAfter(file: NamedFile, logPath: string): boolean {
    if (isArchive(file) || !this.context.matches(file.path)) return false;
    const log = statOf(logPath);
    return log !== undefined && file.stats.mtimeNs > log.mtimeNs;
  }

  /** Whether the file was never at the log's path, because it was created under its present name, as a copy is. */
  #wasNeverAtPath({ stats }: NamedFile, { path, active }: PathFacts): boolean {
    if (wasRenamed(stats)) return false;
    if (stats.birthtimeNs >= (active?.place.stats.birthtimeNs ?? 0n)) return true;
    // The file could be a new log that has left the path before it was opened.
    const isUnseen = (one: TrackedFile) =>
      one.logPath === path && one.arrival !== "earlier" && (one.state !== "named" || one.path !== path);
    const isCovered = msOf(stats.birthtimeNs) >= this.options.searchedAtMs(path) && this.eventsCover(path);
    return isCovered && !this.names().files.values().some(isUnseen);
  }

  /** Undefined unless the file is the copy of a log that `cp` and `rm` have rotated. */
  #asCopyOfDeleted(file: Unknown, { path, checkpoints }: PathFacts): Origin | undefined {
    const name = this.#placedName(file, path);
    if (mayBeUnrelated({ name, isCompressed: false }, [])) return undefined;
    const isMatched = this.findings.scanResults.has(fileKeyOf(file.stats));
    const isLarge = file.stats.size > REPEAT_BYTES_MAX;
    // Another log may have the same header or the same lines, and a file that the glob matches is more likely such a log.
    const isUnlikelyOwnLog = isMatched ? name.isAppended && isLarge : name.isAppended || isLarge;
    if (!isUnlikelyOwnLog) return undefined;
    return checkpoints
      .values()
      .map((one) => this.origins.ofDeletedLog(file, one))
      .find((origin) => origin !== undefined);
  }

  /** Collects the facts for `classify`. `beside` has all files in the log's directory that are named after it. */
  #classify(
    files: readonly Traced[],
    facts: PathFacts,
    { known, beside }: Readonly<Record<"known" | "beside", readonly Named[]>>,
  ): readonly Classification[] {
    const { path: logPath, active } = facts;
    const isCyclicWriter = this.#isCyclicWriter(facts);
    const candidates = files.map((file) => ({
      stats: file.stats,
      name: this.#placedName(file, logPath),
      isMatched:
        this.findings.scanResults.get(fileKeyOf(file.stats))?.isMatched ?? this.#isNewLogAfter(file, logPath),
      isCompressed: isArchive(file),
      startsAlike: file.origin.kind === "new" && file.origin.startsAlike === true,
      isUnrelatedToActive: this.#isUnrelatedToActive(file, facts),
    }));
    return classify(candidates, {
      knownNames: known.map((file) => this.#placedName(file, logPath)),
      besideNames: beside.map(({ path, name }) => ({ ...name, isCompressed: isCompressedName(path) })),
      activeCreatedNs: active?.place.stats.birthtimeNs || undefined,
      isActiveKnown: active?.checkpoint !== undefined,
      isVacant: active === undefined && facts.checkpoints.length === 0,
      isCyclicWriter,
    });
  }

  #isUnrelatedToActive(file: Traced, { active }: PathFacts): boolean {
    if (
      active?.checkpoint === undefined ||
      !isCreatedSince(file, lastAtPathMs(active.checkpoint), this.context.deps.clock.wallMs())
    )
      return false;
    const fingerprint = headBeforeWindow(active);
    return (
      this.#startsWith(file, fingerprint) === false &&
      this.context.startsWith(active.place, fingerprint) === true &&
      // The fingerprint may have grown beyond the copy's end.
      !isCopyOfActive(file, active.place, this.context)
    );
  }

  /** Undefined if the file is unreadable or has a known stream, or the fingerprint is empty. */
  #startsWith(file: NamedFile & Pick<Traced, "origin">, fingerprint: BytesHash): boolean | undefined {
    const { origin } = file;
    if (origin.kind !== "new" || fingerprint.length === 0) return undefined;
    if (!isArchive(file)) return this.context.startsWith(file, fingerprint);
    return origin.head.length === 0 ? undefined : beginsWithHash(origin.head, fingerprint);
  }

  /** Postpones the unknown files along with their log. Otherwise they would start as new logs under their rotated names. */
  #checkRace(facts: PathFacts, unknown: readonly Unknown[]): void {
    const { racedPaths } = this.findings;
    const isAffected = unknown.length + this.origins.orphansAt(facts.path).length > 0;
    if (isAffected && this.#wasRotatedDuringScan(facts)) racedPaths.add(facts.path);
    // The glob may have matched the original of an archive as a log of its own.
    if (racedPaths.has(facts.path))
      for (const { path } of unknown) racedPaths.add(path).add(uncompressedPath(path));
  }

  #wasRotatedDuringScan({ path, active }: PathFacts): boolean {
    const now = statOf(path);
    if (now?.isFile() !== true) return active !== undefined;
    if (active !== undefined) return active.key !== fileKeyOf(now);
    return (
      !this.findings.scanResults.has(fileKeyOf(now)) &&
      !isOwedByEarlierEntry({ path, stats: now }, this.context)
    );
  }

  /** Compares the path's active, open and unshipped files with their checkpoints, which may not know of a truncation yet. */
  #compareKnown({
    checkpoints,
    active,
  }: PathFacts): Partial<Record<"intact" | "skipped" | "truncated" | "unreadable", Checkpoint[]>> {
    // The checkpoint of a file that was renamed to this path has another path.
    return Object.groupBy(new Set(checkpoints.concat(active?.checkpoint ?? [])), (checkpoint) => {
      const isActive = checkpoint === active?.checkpoint;
      const place = isActive ? active.place : this.places.get(checkpoint);
      if (place?.kind !== "live" && place?.kind !== "open" && place?.kind !== "moved") return "skipped";
      // A poll has found the truncation since this search located the file.
      if (checkpoint.truncatedBy !== undefined) return "truncated";
      // `cp app.log.1 app.log.2` makes room for the next copy, which then overwrites a finished file.
      const isFinished =
        place.kind === "moved" && isDone(checkpoint) && !isCopyWrittenAgain(checkpoint, place.stats);
      if (!isActive && (isFinished || place.kind === "live")) return "skipped";
      const isIntact = readPlace(place, this.context, (fd) => continues(checkpoint, contentOf(fd)));
      return isIntact === undefined ? "unreadable" : isIntact ? "intact" : "truncated";
    });
  }

  /** Whether `PATH.1` is a log of its own. A copy would have no checkpoint, and would be written before `PATH` is truncated. */
  #isCyclicWriter({ path, active }: PathFacts): boolean {
    const next = this.paths.get(`${path}.1`)?.active;
    if (next === undefined || active === undefined) return false;
    if (next.checkpoint !== undefined) return true;
    // The truncation may be still to come, or may have happened during the scan.
    if (isCopyOfActive(next.place, active.place, this.context)) return false;
    return next.place.stats.mtimeNs > (statOf(path) ?? active.place.stats).mtimeNs;
  }

  /** Whether the writer has left the path permanently for `PATH.1`. Then the higher numbers are active files too. */
  #hasWriterMovedOn(path: string): boolean {
    const { active, checkpoints = [] } = this.paths.get(path) ?? {};
    const isLater = ({ birthtimeNs }: Checkpoint) =>
      checkpoints.every((own) => own.birthtimeNs < birthtimeNs);
    return (
      active === undefined &&
      this.paths.get(`${path}.1`)?.checkpoints.filter(wasAtPath).some(isLater) === true
    );
  }

  /** A file beside the symlink target that it is named after counts as being in the log's own directory. */
  #placedName({ path, name }: Named, logPath: string): PlacedName {
    const folder = dirname(path);
    const isBelow =
      dirname(folder) === dirname(logPath) && join(folder, name.original) !== this.#linkTarget(logPath);
    return { ...name, subfolder: isBelow ? basename(folder) : undefined };
  }
}

/** When a matched copy of a log stops waiting for the log's truncation, and is shipped as a file of its own. */
function truncationDeadlineMs(copy: Unknown, log: NamedFile): number {
  const appearedAtMs = msOf(copy.name.isAppended ? copy.stats.ctimeNs : createdNs(copy.stats));
  return appearedAtMs + (mayBeSlowCopy(copy, log) ? COPY_TAKES_MS : COPY_WAIT_MS);
}

/** Whether `copytruncate` may still be writing or syncing a file that starts like the log. */
function mayBeSlowCopy({ name, stats }: Unknown, log: NamedFile): boolean {
  if (log.stats.size <= REPEAT_BYTES_MAX) return false;
  if (name.isAppended) return true;
  // `app2.log` may be another log, which has only a header so far, or gets all the same lines.
  return stats.size > REPEAT_BYTES_MAX && stats.size < log.stats.size;
}
