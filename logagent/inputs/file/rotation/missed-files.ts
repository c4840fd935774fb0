import { basename, dirname, extname, join, parse } from "node:path";
import { unlessSystemError } from "../../../../base/errors.ts";
import { statOpenFile } from "../../../../base/fs/file-stats.ts";
import { memoize } from "../../../../base/memoize.ts";
import {
  changingPartOf,
  hasAppendedCounter,
  isCompressedName,
  isDate,
  isNamedAfter,
  isOnlyDate,
  likelyActivePaths,
  parseCounter,
  parseRotatedName,
  unambiguousActiveNames,
  unambiguousActivePaths,
  uncompressedPath,
} from "../../../../base/patterns/rotated-names.ts";
import { toListedFile } from "../../../files/directory-cache.ts";
import { wasDeletedAt } from "../../../files/open.ts";
import { bytesAt } from "../../../files/probe.ts";
import { hasFile, statOf } from "../../../files/stat.ts";
import {
  createdNs,
  fileKeyOf,
  hasMtimeOf,
  isArchive,
  lastWriteNs,
  msOf,
  type NamedFile,
  showsRename,
  wasRenamed,
} from "../../../files/times.ts";
import { type Checkpoint, isDone, stableKeyOf } from "../../../state/checkpoints/checkpoint.ts";
import { SEARCH_MS } from "../discovery/scan-schedule.ts";
import { isFuture, isSince, lastAtPathMs, successorsOwedFromMs, wasAtPath } from "../stream/blind-window.ts";
import { isIdle, UNOBSERVED_MAX_MS } from "../stream/idle-rule.ts";
import type { CandidateSearch } from "./candidates.ts";
import { type Classification, isNear, mayBeUnrelated } from "./classify.ts";
import { hasStem, isNamedAfterNeighbor } from "./declared-files.ts";
import { isMovedLog, isOtherOutput, otherTypeOf } from "./file-types.ts";
import {
  type Candidate,
  headBeforeWindow,
  type IsInWindow,
  mayReuseInode,
  type PathFacts,
} from "./findings.ts";
import { type PlaceOrFd, pathOfPlace } from "./match-copy.ts";
import { NEW } from "./origins.ts";
import { findOverwrittenCopy } from "./overwritten-copy.ts";
import { copiedAtMs } from "./quick-search.ts";
import { type LinkSwitch, linkSwitchAfter } from "./switched-link.ts";

/** A search evaluates at most this many new files per directory. */
const NEW_FILES_MAX = 1_000;
/** A program that reopens its log on a signal does so this soon after the rotation. */
const REOPEN_MS = 1_000;
const PATH_BYTES_MAX = 4_096;
/** Unlike a log line, it has no spaces, quotes or brackets. */
const PLAIN_PATH = /^[\p{L}\p{N}_./:@+-]+$/u;
/** Services write such files when they start or rotate their log. Docker saves a container's config beside its log. */
const STATE_FILE = /\.(?:pid|lock|lck|state|rotationinfo)$|(?:config\.v2|hostconfig)\.json\d*$/;

const MAY_HAVE_BEEN_AT_PATH: Classification = {
  kind: "ambiguous",
  why: "the agent did not see it at the log's path, but its timestamps fit an unseen rotation or symlink switch",
};

const OVER_OLDER_COPY: Pick<Candidate, "origin" | "classification"> = {
  origin: { ...NEW, isOverOlder: true },
  classification: {
    kind: "rotated",
    why: "it was a copy of the log, and got new lines before the log was emptied",
  },
};

/** A time that one file certainly spent at the log's path, in milliseconds since the Unix epoch. */
interface Interval {
  readonly fromMs: number;
  readonly toMs: number;
}

/** What is known about the files that have been at one path. */
interface History extends PathFacts {
  /** See {@link lastKnownStream}. */
  readonly last: Checkpoint;
  /** The target, if the path is a symlink. */
  readonly target: string | undefined;
  /** A rotated file of the log is named after it. */
  readonly isNamingKnown: boolean;
  /** Those of the log and its rotated files. */
  readonly paths: readonly string[];
}

/**
 * Reports a possible loss if a path may have had lines that are not shipped, and names the files that may hold them. Such a file
 * may be another program's, so it is not shipped, unless it has held a copy of the log before.
 */
export class MissedFiles {
  readonly #search: CandidateSearch;
  /** By log path. */
  readonly #candidates: ReadonlyMap<string, readonly Candidate[]>;
  readonly #newFilesIn = memoize((folder: string) => this.#listNewFiles(folder));
  readonly #behindLinks = new Set<NamedFile>();
  /** The paths of the suspects that are taken for other logs' files. */
  #explained: ReadonlySet<string> = new Set();

  /** Create it after all other searches. */
  constructor(search: CandidateSearch) {
    this.#search = search;
    this.#candidates = Map.groupBy(search.findings.candidates, ({ logPath }) => logPath);
  }

  async find(facts: PathFacts, isInWindow: IsInWindow): Promise<void> {
    const { findings, context, origins, options } = this.#search;
    const { path, checkpoints } = facts;
    const last = lastKnownStream(facts);
    if (last === undefined || findings.racedPaths.has(path)) return;
    const candidates = this.#candidates.get(path) ?? [];
    const history = this.#historyOf(facts, last, candidates);
    const fitting = (await this.#suspects(history)).filter(
      (file) =>
        isInWindow(file) &&
        context.deps.own?.whatIs(file.path, file.stats) === undefined &&
        // An event starts a scan in the middle of a rotation, so a link may have led to the file since.
        !hasFile(path, file.stats),
    );
    const suspects: NamedFile[] = [];
    for (const file of fitting) if (!(await this.#claimArchive(file, facts))) suspects.push(file);
    // The checkpoint of a log that was renamed to this path has another path.
    const isUnreported = (file: NamedFile) =>
      ![last, ...checkpoints].some(({ unclear }) => unclear?.includes(file.path));
    // Each rotation may give its copy or archive the same name.
    const needsReport = (file: NamedFile) =>
      isUnreported(file) || copiedAtMs(file.stats) >= options.searchedAtMs(path);
    const doubtful = candidates
      .filter(
        (file) =>
          file.classification?.isLikely ||
          isUntraceable(file) ||
          (isInWindow(file) && mayBeRepeated(file, facts)),
      )
      .filter(needsReport);
    const newSuspects = suspects.filter(isUnreported);
    const files = [...doubtful, ...newSuspects];
    for (const file of files)
      findings.candidates.push({
        ...file,
        logPath: path,
        origin: NEW,
        classification: MAY_HAVE_BEEN_AT_PATH,
      });
    const sinceMs = Math.max(searchedUntilMs(facts, options.searchedAtMs(path)), successorsOwedFromMs(last));
    const overwritten = await findOverwrittenCopy(this.#search, facts, { sinceMs, isInWindow });
    // Even if it is shipped, earlier copies may have been overwritten unseen.
    if (overwritten?.action === "ship")
      findings.candidates.push({ ...overwritten, ...OVER_OLDER_COPY, logPath: path });
    else if (overwritten !== undefined && isUnreported(overwritten)) files.push(overwritten);
    const mayHaveMissed =
      doubtful.length > 0 ||
      (overwritten !== undefined && needsReport(overwritten)) ||
      !this.#explainByMoves(newSuspects, history) ||
      (await this.#wasOverrun(facts, candidates));
    // The loss record of a missing file already covers what came after it, up to the next file that the agent saw.
    const isMissing =
      origins.orphansAt(path).includes(last) && context.deps.registry.buffer.copies.endOf(last) === 0;
    const hasSuccessor = checkpoints.some((one) => wasAtPath(one) && lastAtPathMs(one) > lastAtPathMs(last));
    const getsLossRecord = last.writes === "expected" && !isIdle(last, context.deps.clock.wallMs());
    const isCovered = getsLossRecord && isMissing && !hasSuccessor;
    const paths = files.map((file) => file.path);
    if (mayHaveMissed && !isCovered) findings.missed.set(last, paths);
  }

  /** The new files that may have lines of the path, or of another log behind the same directory symlink. */
  async #suspects(history: History): Promise<readonly NamedFile[]> {
    const { path, last, target } = history;
    const switched = target === undefined ? linkSwitchAfter(last, path) : undefined;
    const lastPath = pathOfPlace(this.#search.places.get(last));
    // If the last file has kept its name in the link's former target, no other file has had that name.
    const isRuledOut = (file: NamedFile) =>
      dirname(file.path) === switched?.former && lastPath === join(switched.former, basename(path));
    const ofPath: NamedFile[] = [];
    for (const file of await this.#unknownFiles(history)) {
      const fits =
        this.#mayBeCopy(file, history) || (!isRuledOut(file) && this.#mayHaveBeenAtPath(file, history));
      if (fits && !(await this.#isOwnLog(file, history))) ofPath.push(file);
    }
    return switched === undefined
      ? ofPath
      : [...new Set([...ofPath, ...(await this.#leftBehind(switched, path))])];
  }

  /**
   * A known file may be renamed to any name and compressed, and no other search reads that archive unless a stream is missing.
   * Returns whether the file is such an archive, and then adds it to the findings. Equal bytes alone may be a job's next run.
   */
  async #claimArchive(file: NamedFile, { path: logPath, checkpoints }: PathFacts): Promise<boolean> {
    const search = this.#search;
    const hasArchiveMtime = (checkpoint: Checkpoint) => this.#hasMtimeOfStream(file, checkpoint);
    if (!isArchive(file) || !checkpoints.some(hasArchiveMtime)) return false;
    // Another archive, or a file with the next number, may be the log's next file, even if its times don't show that.
    const { template } = changingPartOf(file.path);
    const isSibling = (other: NamedFile) =>
      other.path !== file.path && (isArchive(other) || changingPartOf(other.path).template === template);
    if ((await this.#newFilesIn(dirname(file.path))).some(isSibling)) return false;
    const origin = await search.origins.of({ ...file, logPath, mayBeNew: true, mayBeUnrelated: true });
    if (origin.kind !== "copy" || !hasArchiveMtime(origin.checkpoint)) return false;
    search.add({ ...file, logPath, origin, classification: undefined });
    return true;
  }

  /** The archive of a file that is open and shipped is not read, so only its mtime tells. */
  #isArchiveOf(file: Candidate, checkpoint: Checkpoint): boolean {
    const { origin } = file;
    if (!isArchive(file)) return false;
    return origin.kind === "copy"
      ? origin.checkpoint === checkpoint
      : this.#hasMtimeOfStream(file, checkpoint);
  }

  #hasMtimeOfStream(archive: NamedFile, checkpoint: Checkpoint): boolean {
    // The checkpoint of an open file may not know of its last write yet.
    const original = fileOfPlace(this.#search.places.get(checkpoint));
    const writtenAtMs = original ? Math.ceil(msOf(original.stats.mtimeNs)) : checkpoint.writtenAtMs;
    return writtenAtMs !== undefined && hasMtimeOf(archive.stats, { writtenAtMs });
  }

  /** The new logs that were beside the path until a link was switched. Returns each only once, and none that events will report. */
  async #leftBehind({ former, atMs }: LinkSwitch, path: string): Promise<readonly NamedFile[]> {
    const created = (await this.#newFilesIn(former)).filter(
      (file) => file.stats.size > 0n && msOf(file.stats.birthtimeNs) <= atMs && !this.#behindLinks.has(file),
    );
    const tracked = new Set([...this.#search.names().files].map(({ logPath }) => logPath));
    // A file behind the new link would be taken for the one in the events.
    const isReportedByEvents = (log: string) => tracked.has(log) && statOf(log) === undefined;
    const isMissed = (log: string) => this.#search.context.matches(log) && !isReportedByEvents(log);
    const files = created.filter((file) => isMissed(join(dirname(path), basename(file.path))));
    for (const file of files) this.#behindLinks.add(file);
    return files;
  }

  /**
   * An unopened file that events show to have left another log's path gets its own possible loss, and explains one suspect.
   * Returns false if a suspect is left.
   */
  #explainByMoves(suspects: readonly NamedFile[], history: History): boolean {
    if (suspects.length === 0) return true;
    // No event shows the targets of a symlink.
    if (history.target !== undefined || suspects.some((file) => isNamedAlike(file, history))) return false;
    const vacated = this.#search.options.wasUnobserved(history.path)
      ? this.#reportedByLastTask(suspects)
      : this.#vacatedPaths();
    const moved = vacated.filter(
      (path) => path !== history.path && !this.#candidates.get(path)?.some(isRotated),
    );
    const explained = this.#explained.union(new Set(suspects.map(({ path }) => path)));
    if (explained.size > moved.length) return false;
    this.#explained = explained;
    return true;
  }

  #vacatedPaths(): readonly string[] {
    return [...this.#search.names().files]
      .filter(({ state, path, logPath }) => state === "moved" || (state === "unsure" && path !== logPath))
      .filter(({ arrival }) => arrival !== "earlier")
      .map(({ logPath }) => logPath)
      .filter((path) => !this.#search.isRotatedName(path));
  }

  /** The paths of the unopened files that were reported right after these files were created. */
  #reportedByLastTask(files: readonly NamedFile[]): readonly string[] {
    const { entry, deps } = this.#search.context;
    const createdMs = files.map(({ stats }) => msOf(stats.birthtimeNs));
    return deps.checkpoints.newestLosses
      .filter((loss) => loss.entry === entry.path && loss.reason === "gone before it was opened")
      .filter(({ noticedAtMs }) => createdMs.every((ms) => ms <= noticedAtMs && noticedAtMs - ms < SEARCH_MS))
      .map(({ path }) => path);
  }

  #historyOf(facts: PathFacts, last: Checkpoint, candidates: readonly Candidate[]): History {
    const { context, places } = this.#search;
    const { path, active } = facts;
    const lastPath = pathOfPlace(places.get(last));
    const target = context.deps.scans.mounts.linkTarget(path);
    const isDangling = active === undefined && target !== undefined;
    const rotated = candidates.filter(
      (one) => isRotated(one) || one.origin.kind === "copy" || this.#isArchiveOf(one, last),
    );
    const names = [lastPath ?? [], rotated.map((one) => one.path)].flat();
    return {
      ...facts,
      last,
      target: isDangling ? (lastPath ?? target) : target,
      isNamingKnown: names.some((one) => isNamedAfter(one, { log: path })),
      paths: [path, ...names],
    };
  }

  /** Whether rotation has replaced all known rotated files with new ones. It may then have deleted new ones too. */
  async #wasOverrun(facts: PathFacts, candidates: readonly Candidate[]): Promise<boolean> {
    const { path, checkpoints } = facts;
    const { places, origins, view, options } = this.#search;
    const newer = candidates.flatMap((file) =>
      file.origin.kind === "new" && isRotated(file) && !this.#isCopyOfEmptyLog(file, facts)
        ? file.origin
        : [],
    );
    // A search that raced with a rotation has given the new archives their checkpoints, and has not checked this.
    const newArchives = options.uncheckedPaths.has(path)
      ? checkpoints.filter(
          ({ isCompressed, foundAtMs = 0 }) => isCompressed && foundAtMs >= options.searchedAtMs(path),
        )
      : [];
    // A file that was empty can't be matched to its archive, so it is evidence for neither.
    const known = checkpoints.filter(
      (one) =>
        places.get(one)?.kind !== "live" &&
        !newArchives.includes(one) &&
        !newer.some(({ emptyOrphan }) => emptyOrphan === one),
    );
    // An archive that is too old to hold a new stream is neither read nor classified, so only its mtime can tell.
    const unread = candidates.filter((file) => file.classification === undefined && isArchive(file));
    const isDeleted = (one: Checkpoint) => {
      const place = places.get(one);
      const isUnlinked = place?.kind === "open" && place.isDeleted && one.archiveKey === undefined;
      const hasCopy = origins.hasCopy(one) || unread.some(({ stats }) => hasMtimeOf(stats, one));
      return (place?.kind === "gone" || isUnlinked) && !hasCopy;
    };
    if (newer.length + newArchives.length === 0 || known.length === 0 || !known.every(isDeleted))
      return false;
    // After `link` and `unlink`, the kernel shows an open file as deleted although it has another name.
    for (const one of known.filter((one) => places.get(one)?.kind === "open")) {
      const found = await view.locate(one);
      if (found !== "gone" && found !== "unknown") return false;
    }
    return true;
  }

  /** `copytruncate` also copies a log that got no lines. The copy is that of the known file if the agent has seen that file just before. */
  #isCopyOfEmptyLog({ stats }: NamedFile, { active }: PathFacts): boolean {
    if (stats.size > 0n || active?.checkpoint === undefined || headBeforeWindow(active).length > 0)
      return false;
    return Math.abs(msOf(createdNs(stats)) - lastAtPathMs(active.checkpoint)) < UNOBSERVED_MAX_MS;
  }

  /** Whether it has new lines, and a name from logrotate's `extension`: `app.1.log` or `app-20270101.log`. */
  #hasExtensionName(file: NamedFile, { path }: History): boolean {
    const origin = this.#candidates.get(path)?.find((one) => one.path === file.path)?.origin;
    if (origin?.kind !== "new" || (isArchive(file) && origin.head.length === 0)) return false;
    return parseRotatedName(file.path).some(
      (name) => !name.isAppended && !mayBeUnrelated({ name, isCompressed: false }, []),
    );
  }

  /** Whether a file may be a copy that was made before a truncation that no poll saw. */
  #mayBeCopy(file: NamedFile, history: History): boolean {
    const { active, isNamingKnown } = history;
    if (file.stats.size === 0n) return false;
    const head = active && headBeforeWindow(active);
    const { foundAtMs = 0, followsTruncation } = active?.checkpoint ?? {};
    const precedesStream =
      !this.#search.options.wasUnobserved(history.path) && copiedAtMs(file.stats) <= foundAtMs;
    // A poll has seen the truncation after this copy, and has reported a loss unless inotify ruled that out.
    if (precedesStream && followsTruncation === true) return false;
    const hasCopyName =
      hasGeneratedName(file, history) ||
      this.#hasExtensionName(file, history) ||
      (!precedesStream && head?.length === 0 && isInDatedFolder(file.path, history.path));
    if (!hasCopyName) return false;
    if (active !== undefined && active.place.stats.mtimeNs < file.stats.mtimeNs) return false;
    return head === undefined || head.length === 0
      ? !isNamingKnown && !hasOtherType(file, history)
      : this.#search.context.startsWith(file, head) === true;
  }

  /** Whether a file was created and renamed while no known file was at the path. */
  #mayHaveBeenAtPath(file: NamedFile, history: History): boolean {
    const { path, stats } = file;
    const { last, active, target, isNamingKnown } = history;
    const { context, places, options } = this.#search;
    if (last === active?.checkpoint || (target !== undefined && dirname(path) !== dirname(target)))
      return false;
    if (target === undefined && this.#search.eventsCover(history.path)) return false;
    if (this.#isVacatedCounter(history, file) && !isNamedAlike(file, history)) return false;
    // A person may rename a log to any name.
    if (hasOtherType(file, history) && (isCompressedName(path) || !wasRenamed(stats))) return false;
    // A late write hides a rename, and the targets of a symlink keep their names.
    const mayHideRename =
      isCompressedName(path) ||
      target !== undefined ||
      hasVacatedName(file, history) ||
      (!isNamingKnown && hasGeneratedName(file, history));
    if (!mayHideRename && !showsRename(stats) && this.#wasCompressedAtRotation(history)) return false;
    const isMoved = mayHideRename || wasRenamed(stats);
    // Another program may have started its own log just now.
    if (!isMoved && (stats.size === 0n || extname(path) === extname(history.path))) return false;
    const lastFile = fileOfPlace(places.get(last));
    const lastLeftByMs = lastFile === undefined ? last.seenAtMs : msOf(lastFile.stats.ctimeNs);
    // A rename in the kernel tick of the last write leaves no trace. Then only the times of the other files can suggest one.
    const fitsBetween = active !== undefined || msOf(createdNs(stats)) === lastLeftByMs;
    if (!isMoved && !(wasAtPath(last) && fitsBetween)) return false;
    const hasUsableTimes =
      last.birthtimeNs !== 0n && !isFuture(lastAtPathMs(last), context.deps.clock.wallMs());
    if (!hasUsableTimes) return isMoved || msOf(stats.ctimeNs) <= lastLeftByMs;
    const { fromMs, toMs } = isMoved
      ? intervalOfFile(file, history.path)
      : between(stats.birthtimeNs, stats.ctimeNs);
    // Nothing shows that the log existed before its first known file.
    const precedesLog = !wasAtPath(last) && stats.birthtimeNs < last.birthtimeNs;
    if (precedesLog && !isNamedAlike(file, history)) return false;
    // Programs save their state by renaming too, and a running agent has seen whether the path stayed empty.
    const reopenedByMs = lastLeftByMs + REOPEN_MS;
    const wasSeenEmpty = last.leftAtMs !== undefined && last.seenAtMs >= reopenedByMs;
    const isUnwatched = options.wasUnobserved(history.path) && !isDone(last) && !wasSeenEmpty;
    if (!isUnwatched && fromMs > reopenedByMs && !isNamedAlike(file, history)) return false;
    return !this.#knownIntervals(history).some((known) => known.fromMs < toMs && fromMs < known.toMs);
  }

  /**
   * Whether the last known file was compressed when the active one was created, as in one run of logrotate. Its archive doesn't show
   * when it left the path, so every file that was created before then would seem to fit in between.
   */
  #wasCompressedAtRotation({ path, last, active }: History): boolean {
    const archive = this.#candidates.get(path)?.find((file) => this.#isArchiveOf(file, last));
    return (
      archive !== undefined &&
      active !== undefined &&
      isNear(archive.stats.birthtimeNs, active.place.stats.birthtimeNs)
    );
  }

  /** Whether the path has no file, and is named like a rotated file of another log. A dated name may be a log of its own. */
  #isVacatedCounter({ path, active }: History, suspect: NamedFile): boolean {
    const { stem, extension } = parseCounter(path) ?? {};
    if (stem === undefined || active !== undefined || !this.#search.isRotatedName(path)) return false;
    // `app.1.log` may be a worker's log, so only the rotated files of `app.log` are ruled out.
    return extension === "" || isNamedAfter(suspect.path, { log: stem + extension });
  }

  #knownIntervals({ path, checkpoints, active }: PathFacts): readonly Interval[] {
    const { places } = this.#search;
    const intervals = checkpoints.filter(wasAtPath).map((checkpoint) => {
      const place = places.get(checkpoint);
      const file = fileOfPlace(place);
      // If it was deleted without a rotation, its ctime is when it left the path.
      const wasRemoved = place?.kind === "open" && wasDeletedAt(place.fd, path);
      if (file !== undefined) return intervalOfFile(wasRemoved ? { ...file, path } : file, path);
      return { fromMs: msOf(checkpoint.birthtimeNs), toMs: lastAtPathMs(checkpoint) };
    });
    const unseen = [
      ...(this.#candidates.get(path) ?? []).filter(isRotated),
      ...checkpoints.flatMap((one) => (wasAtPath(one) ? [] : (fileOfPlace(places.get(one)) ?? []))),
    ];
    // A copy was never at the path.
    for (const file of unseen)
      if (wasRenamed(file.stats) || isArchive(file)) intervals.push(intervalOfFile(file, path));
    if (active !== undefined)
      intervals.push({ fromMs: msOf(active.place.stats.birthtimeNs), toMs: Number.POSITIVE_INFINITY });
    return intervals;
  }

  /** The new files near the log that nothing accounts for. With `rotated`, they must match it or be named like the log. */
  async #unknownFiles(history: History): Promise<readonly NamedFile[]> {
    const { view, context, findings } = this.#search;
    const { path, checkpoints, target, active } = history;
    const folders = new Set([...(await view.foldersFor(path, checkpoints)), dirname(target ?? path)]);
    const declared = (await view.declared.matches(path)).paths;
    const mayBeOfLog = (file: NamedFile) => {
      if (!declared.has(file.path)) return context.entry.rotated === undefined || isNamedAlike(file, history);
      const owner = view.declared.ownerOf(file.path, path);
      return context.isExcluded(file.path) ? owner === "own" : owner !== "other";
    };
    const files: NamedFile[] = [];
    for (const folder of folders) files.push(...(await this.#newFilesIn(folder)));
    return files.filter(
      (file) =>
        // Such a file has its own possible loss. It must not be one of each finished job too.
        !(active === undefined && findings.missedJobs.has(file.path)) &&
        !this.#isOfOtherLog(file, history) &&
        !checkpoints.some((one) => isArchiveOfMoved(file, one)) &&
        mayBeOfLog(file) &&
        !this.#listsRotatedFiles(file, path),
    );
  }

  /** `syslog` is a log of its own if it has never been renamed, and a `syslog.1` is beside it. */
  async #isOwnLog(file: NamedFile, history: History): Promise<boolean> {
    const { path, stats } = file;
    if (history.target !== undefined || wasRenamed(stats) || isCompressedName(path)) return false;
    if (hasVacatedName(file, history)) return false;
    const rotated = (await this.#search.view.names(dirname(path))).byLog.get(basename(path)) ?? [];
    return rotated.some(({ name }) => name.isAppended && name.suffix !== "") && !isNamedAlike(file, history);
  }

  /** rotating-file-stream lists the rotated files of `app.log` in `app.log.txt`. People rename logs to that name too. */
  #listsRotatedFiles(file: NamedFile, log: string): boolean {
    if (file.path !== `${log}.txt`) return false;
    const head = this.#search.context.peek(file, ({ fd }) => bytesAt(fd, 0, PATH_BYTES_MAX).toString());
    // The list is empty while it is rewritten.
    if (head === "") return true;
    const listed = head?.split("\n", 1)[0]?.replace(dirname(log), "") ?? "";
    return PLAIN_PATH.test(listed) && hasStem(listed, log) && hasOwnDigits(listed, log);
  }

  /** Whether a file has the name of another log, or is another log's dated file beside the target of a symlink. */
  #isOfOtherLog({ path }: NamedFile, history: History): boolean {
    const { path: logPath, target, last, active } = history;
    if (this.#search.context.entry.rotated === undefined && isArchiveOfOtherLog(path, history)) return true;
    const beside = join(dirname(logPath), basename(uncompressedPath(path)));
    // `web-7c9e6679.txt` may be a rotated `web.log`.
    const logsOf = (one: string) => [
      one.replace(/-[^-/]+$/, extname(logPath)),
      // A file with the log's own name is no rotated `app.log`, even if that name is `app.1.log`.
      ...(beside === logPath ? unambiguousActivePaths(one) : likelyActivePaths(one)),
    ];
    const logs = [beside, ...logsOf(beside), ...logsOf(path)];
    if (logs.some((log) => log !== logPath && this.#search.paths.has(log))) return true;
    if (target === undefined && isNamedAfterNeighbor(path, logPath, this.#search.context)) return true;
    // The path of a short-lived job stays empty. A later job's file is named after a path of its own.
    const isOfLaterJob = active === undefined && !wasAtPath(last) && !hasStem(path, logPath);
    const mayBeOfUnknownLog = isOfLaterJob || differsOnlyInStem(path, history);
    if (mayBeOfUnknownLog && logs.some((log) => this.#search.context.matches(log))) return true;
    const { suffix, template } = changingPartOf(path);
    return target !== undefined && isDate(suffix) && template !== changingPartOf(target).template;
  }

  /** The files created since the last search that belong to no known log. */
  async #listNewFiles(folder: string): Promise<readonly NamedFile[]> {
    const { view, context, findings } = this.#search;
    const searchedAtMs = this.#search.options.searchedAtMs(folder);
    const nowMs = context.deps.clock.wallMs();
    const isOfOtherEntry = (log: string) => context.isForeign(log) && context.deps.checkpoints.hasPath(log);
    // An exclusion may only be meant to keep `path` from matching the rotated files.
    const mayBeOwn = (path: string) =>
      !context.isForeign(path) ||
      (context.isExcluded(path) && context.deps.owners.rotatingTo(path).includes(context.entry.path));
    const isNamedAfterOtherLog = (path: string) =>
      unambiguousActivePaths(path).some(
        (log) =>
          (statOf(log) !== undefined || (isCompressedName(path) && isOfOtherEntry(log))) &&
          !this.#candidates.get(log)?.some((one) => one.path === path),
      );
    return (
      (await view.list(folder)).files
        .entries()
        .filter(
          ([, { birthtimeNs }]) => birthtimeNs === 0n || isSince(msOf(birthtimeNs), searchedAtMs, nowMs),
        )
        .map(toListedFile)
        .filter((file) => !this.#search.isKnown(file) && !findings.scanResults.has(fileKeyOf(file.identity)))
        // The file was created after this scan matched the glob, and the next one ships it.
        .filter(({ path }) => !context.matches(path))
        .filter(({ path }) => !STATE_FILE.test(path) && mayBeOwn(path) && !isNamedAfterOtherLog(path))
        .take(NEW_FILES_MAX)
        .flatMap((file) => [view.stat(file) ?? []].flat())
        .toArray()
    );
  }
}

/**
 * The time up to which searches have covered a path. After a stall, one may have passed over the open log just before a poll found
 * it truncated.
 */
function searchedUntilMs({ active }: PathFacts, searchedAtMs: number): number {
  const checkpoint = active?.checkpoint;
  const hasWindow = checkpoint?.leftAtMs !== undefined && wasAtPath(checkpoint);
  return hasWindow ? Math.min(searchedAtMs, lastAtPathMs(checkpoint)) : searchedAtMs;
}

/** The stream that a missed file would follow. One that was seen at the path is the best evidence, but any rotated file will do. */
function lastKnownStream({ checkpoints, active }: PathFacts): Checkpoint | undefined {
  const activeKey = active && stableKeyOf(active.place.stats);
  const plain = checkpoints.filter((one) => one.isCompressed !== true);
  const rotated = plain.filter((one) => stableKeyOf(one) !== activeKey && wasAtPath(one));
  return lastAtPath(rotated) ?? active?.checkpoint ?? lastAtPath(plain);
}

/** A truncated stream and its successor were last seen at the same time. */
function lastAtPath(checkpoints: readonly Checkpoint[]): Checkpoint | undefined {
  return checkpoints
    .toSorted((a, b) => lastAtPathMs(a) - lastAtPathMs(b) || (a.foundAtMs ?? 0) - (b.foundAtMs ?? 0))
    .at(-1);
}

function isRotated({ classification }: Candidate): boolean {
  return classification?.kind === "rotated";
}

/** Without creation times, no archive can be given a checkpoint. */
function isUntraceable({ path, stats, classification }: Candidate): boolean {
  return classification?.kind === "ambiguous" && mayReuseInode(path, stats);
}

/** A log that was truncated after this copy, and then got its old lines again, looks like one with a backup. */
function mayBeRepeated(copy: Candidate, { active, path: logPath }: PathFacts): boolean {
  const { origin, path, stats } = copy;
  if (origin.kind !== "duplicate" || origin.isOfActive !== true || active === undefined) return false;
  // The truncation follows a plain copy's last write. An archive may be written after the truncation.
  const copiedNs = isArchive(copy) ? lastWriteNs(stats) : stats.mtimeNs;
  return active.place.stats.mtimeNs >= copiedNs && hasOwnDigits(path, logPath);
}

/** Whether a log that was moved under its own name has been compressed there. The search skips the names of another entry. */
function isArchiveOfMoved({ path, stats }: NamedFile, checkpoint: Checkpoint): boolean {
  const { folder, path: log } = checkpoint;
  if (folder === undefined || !isCompressedName(path)) return false;
  return uncompressedPath(path) === join(folder, basename(log)) && hasMtimeOf(stats, checkpoint);
}

/** The rotated file of a stream. The path of a deleted one is empty. */
function fileOfPlace(place: PlaceOrFd | undefined): NamedFile | undefined {
  if (place?.kind !== "open") return place?.kind === "moved" ? place : undefined;
  const stats = unlessSystemError(() => statOpenFile(place.fd));
  return stats && { path: uncompressedPath(pathOfPlace(place) ?? ""), stats };
}

function intervalOfFile(file: NamedFile, log: string): Interval {
  const { path, stats } = file;
  // An archive is created after the rotation, and usually keeps the mtime of the original.
  if (isArchive(file)) return between(lastWriteNs(stats), lastWriteNs(stats));
  // A late write overwrites the time of the rotation. So does a deletion, or a rename from `.1` to `.2`.
  if (!wasRenamed(stats)) return between(stats.birthtimeNs, stats.birthtimeNs);
  return between(stats.birthtimeNs, path === "" || isShifted(path, log) ? stats.mtimeNs : stats.ctimeNs);
}

/** Whether a rotated file was probably renamed more than once: `app.log.2`, `app.2.log`, or `previous.log.1` beside `previous.log`. */
function isShifted(path: string, log: string): boolean {
  const { stem = "", count = 0, extension } = parseCounter(path) ?? {};
  return count > 1 || (extension === "" && basename(stem) !== basename(log) && statOf(stem) !== undefined);
}

function between(fromNs: bigint, toNs: bigint): Interval {
  return { fromMs: msOf(fromNs), toMs: msOf(toNs) };
}

/** A tool that rotates `app.log` to `app.log.1` does not also rotate it to `syslog.1.gz` or `old/web.log-20270101.gz`. */
function isArchiveOfOtherLog(path: string, { path: logPath, target, isNamingKnown }: History): boolean {
  if (!isNamingKnown || target !== undefined || !isCompressedName(path)) return false;
  if (isNamedAfter(path, { log: logPath })) return false;
  if (dirname(path) === dirname(logPath))
    return hasAppendedCounter(uncompressedPath(path)) && !hasStem(path, logPath);
  // Someone may have saved this log as `incident-20270101.log`.
  return unambiguousActiveNames(basename(uncompressedPath(path))).some((log) =>
    basename(path).startsWith(log),
  );
}

/** A tool that rotates `app.log` to `app-5f3e11d0.txt` does not also rotate it to `web-7c9e6679.txt`. */
function differsOnlyInStem(path: string, { path: logPath, paths }: History): boolean {
  // An operator may save a log under another name with the usual date, but not with a random ID.
  const formOf = (one: string) =>
    /-(?=\d*[a-f])[\da-f]{8,}(?:\.\w+)?$/.exec(one)?.[0].replaceAll(/[\da-f]/g, "0");
  const form = formOf(path);
  if (form === undefined || hasStem(path, logPath)) return false;
  return paths.some((one) => one !== logPath && hasStem(one, logPath) && formOf(one) === form);
}

/** Whether a file's name contains the log's, or differs from that of the symlink's target only in its suffix. */
function isNamedAlike({ path }: NamedFile, { path: logPath, target }: History): boolean {
  return (
    hasStem(path, logPath) ||
    (target !== undefined && changingPartOf(path).template === changingPartOf(target).template)
  );
}

/** Whether a file of the log has made way for it, as `previous.log.1` does for `previous.log`. */
function hasVacatedName({ path }: NamedFile, { path: log, paths }: History): boolean {
  return basename(path) !== basename(log) && paths.includes(`${path}.1`);
}

/** Whether it is another kind of file than the log: `report-20270101.csv` or `report.log.1.md5` beside `report.log`. */
function hasOtherType({ path }: NamedFile, { path: log, paths, target }: History): boolean {
  const type = otherTypeOf(path, paths);
  if (type === undefined || target !== undefined) return false;
  return isOtherOutput(type, { isMoved: paths.some((one) => isMovedLog(one, log)) });
}

/** Rotation tools add a number or a date. People add `.bak`. */
function hasOwnDigits(path: string, logPath: string): boolean {
  return /\d/.test(basename(path).replace(parse(logPath).name, ""));
}

/** True for `20270101/app.log` beside `app.log`. */
function isInDatedFolder(path: string, log: string): boolean {
  const folder = basename(dirname(path));
  return isOnlyDate(folder) && path === join(dirname(log), folder, basename(log));
}

/** Whether it is named like the log, with digits that no name rule explains. `app.pid` has none. */
function hasGeneratedName(file: NamedFile, history: History): boolean {
  return (
    hasOwnDigits(file.path, history.path) &&
    isNamedAlike(file, history) &&
    !isNamedAfter(file.path, { log: history.path })
  );
}
