// Accounts for each file that inotify has reported at a matching path. It ships nothing by itself:
//
//   the file is                               result
//   at a matching path                        the scan opens it, or skips it on purpose
//   under another name                        it gets a checkpoint, by which the search finds it as a rotated file
//   under a name of another entry             that entry ships it, from the checkpoint if there is one
//   closed, and outside `allow`               a loss record for its backlog
//   moved out of sight, or maybe compressed   a possible loss, unless the search finds a new rotated file of its log
//   deleted                                   a possible loss
//
// A directory of the glob that is deleted before a scan has entered it is a possible loss too.

import type { BigIntStats } from "node:fs";
import { basename, dirname } from "node:path";
import { matchesAny } from "../../../../base/patterns/glob.ts";
import {
  activePathsOf,
  archivePathsOf,
  isCompressedName,
  isDate,
  parseCounter,
  parseRotatedName,
  unambiguousActiveNames,
} from "../../../../base/patterns/rotated-names.ts";
import { describeLossReason } from "../../../../conf/diagnostics/loss-reasons.ts";
import { isText } from "../../../files/formats.ts";
import { hashHead } from "../../../files/hash.ts";
import { openProblem } from "../../../files/open.ts";
import { hasFile, mayExist, realPathOf, statOf } from "../../../files/stat.ts";
import { fileKeyOf, hasMtimeOf, isArchive, msOf, type NamedFile } from "../../../files/times.ts";
import { topicOfFile } from "../../../pipeline/rules/path-variables.ts";
import { type Checkpoint, NO_BYTES } from "../../../state/checkpoints/checkpoint.ts";
import type { NameEvents } from "../discovery/hint-relays.ts";
import type { Hint } from "../discovery/hints.ts";
import { type NameLog, TRACKED_FILES_MAX, type TrackedFile } from "../discovery/name-log.ts";
import { type MissedFolder, NewFolders } from "../discovery/new-folders.ts";
import { EXCLUDED } from "../discovery/owners.ts";
import type { Doubt } from "../reader/search-coverage.ts";
import type { Candidate, Findings } from "../rotation/findings.ts";
import { byAge } from "../stream/age.ts";
import { isCreatedSince } from "../stream/blind-window.ts";
import type { SourceContext } from "../task/context.ts";
import { createUnseen } from "../task/new-checkpoints.ts";
import type { Streams } from "../task/streams.ts";
import type { GlobMatcher } from "./matches.ts";
import { MissedContainers } from "./missed-containers.ts";
import { hasStream } from "./skipped-archives.ts";

/** An entry gets at most one loss record in this time for the files that inotify has reported. */
const LOSS_EVERY_MS = 60_000;
/** A file that is renamed during each pass is left to the task's last search. */
const FOLLOW_PASSES = 3;
const REASON = "gone before it was opened";
/** The suffix that rotatelogs appends by default. */
const UNIX_TIME = /^\d{10}$/;
const NO_FILE = { dev: 0n, ino: 0n, birthtimeNs: 0n, size: 0n, mtimeNs: 0n, ctimeNs: 0n } as const;

type FoundFile = NamedFile & Pick<Candidate, "logPath">;

export class NameEvidence {
  readonly #newFolders: NewFolders;
  readonly #pattern: GlobMatcher;
  readonly #streams: Streams;
  readonly #context: SourceContext;
  readonly #log: NameLog;
  readonly #containers: MissedContainers;
  /** The number of the last event before the current or last scan. */
  #scannedEvents = 0;
  /** The new rotated files of this scan that no event has led to. */
  #foundBySearch: readonly FoundFile[] = [];
  #missedFiles = 0;
  /** The number of the last event before the task began to stop. Later files are left to the next task. */
  #lastOwnEvent = Number.POSITIVE_INFINITY;
  /** Monotonic. */
  #nextLossMs = Number.NEGATIVE_INFINITY;

  constructor(streams: Streams, pattern: GlobMatcher) {
    const mayHaveLogs = (folder: string) => pattern.logsIn(folder, { anyDepth: true }).length > 0;
    this.#newFolders = streams.watches?.inherited?.newFolders ?? new NewFolders(mayHaveLogs);
    this.#newFolders.mayHaveLogs = mayHaveLogs;
    this.#pattern = pattern;
    this.#streams = streams;
    this.#context = streams.context;
    this.#log = streams.names;
    this.#containers = new MissedContainers(streams);
  }

  get events(): NameEvents {
    return { names: this.#log, newFolders: this.#newFolders };
  }

  /** The files from before the last scan that are not accounted for: by path, and by their object, which a rename does not change. */
  get doubts(): readonly Doubt[] {
    const files = [...this.#log.files]
      .filter((file) => file.firstEvent <= this.#scannedEvents && !this.#waitsAsCopy(file))
      .flatMap((file) => [file, file.logPath]);
    return this.#containers.isWaiting ? [this.#containers, ...files] : files;
  }

  add(hint: Hint): void {
    this.#log.add(hint);
    this.#newFolders.add(hint, { event: this.#log.events, atMs: this.#context.deps.clock.monotonicMs() });
  }

  beforeScan(): void {
    this.#drain();
    this.#scannedEvents = this.#log.events;
    for (const file of [...this.#log.files]) {
      if (!needsSearch(file)) continue;
      this.#context.timing.nextSearchMs = 0;
      if (file.state === "named") this.#follow(file);
    }
  }

  /** No event has shown the first logs of a new directory, and a long scan may end after they are deleted. */
  listed(paths: readonly string[]): void {
    if (paths.length === 0) return;
    this.#drain();
    // A known log may have been moved there.
    const isKnown = (path: string) => this.#hasCheckpoint(path) || this.#isKnownFile(path);
    const unknown = this.#newFolders
      .belowNew(paths)
      .slice(0, TRACKED_FILES_MAX)
      .filter((path) => !isKnown(path));
    this.#log.listed(unknown, (path) =>
      mayExist(path) ? "named" : mayExist(dirname(path)) ? "moved" : "deleted",
    );
  }

  /** Call this after the scan's last stat, and before it opens a file. */
  planned({ candidates, scanResults, racedPaths, missedJobs }: Findings, folders: ReadonlySet<string>): void {
    for (const path of missedJobs.values()) this.#report(path);
    this.#containers.examine(folders);
    for (const path of this.#containers.take({ mayWait: true })) this.#recordLoss(path);
    if (this.#containers.isWaiting) this.#context.timing.searchSoon();
    this.#drain();
    this.#reportMissedFolders(folders);
    // Otherwise a new directory's log of the same name would be taken for the tracked file.
    for (const file of this.#log.files) if (this.#isInReplacedFolder(file)) this.#log.loseTrack(file);
    this.#foundBySearch = [];
    if (!this.#log.files.values().some(needsSearch)) return;
    // A file that was rotated during this scan must be shipped before its successor. If the scan has missed it, the path is postponed.
    for (const file of this.#log.files) {
      if (!needsSearch(file) || file.arrival === "earlier" || file.lastEvent <= this.#scannedEvents) continue;
      const stats = this.#statOf(file.path);
      if (stats === undefined || !scanResults.has(fileKeyOf(stats))) racedPaths.add(file.logPath);
    }
    // A glob that matches a rotated name may ship the file as a log of its own.
    const matched = [...scanResults.values()].flatMap(({ place, checkpoint }) =>
      place.kind === "live" && checkpoint === undefined
        ? activePathsOf(place.path).map((logPath) => ({ ...place, logPath }))
        : [],
    );
    // A file that the search has attributed to a log must not stand for a second file under its matched name.
    const rotated = candidates.filter(isNewRotated);
    const attributed = new Set(rotated.map(({ path }) => path));
    const found = [...rotated, ...matched.filter(({ path }) => !attributed.has(path))];
    this.#foundBySearch = found.filter(({ path }) => !mayBeNewFile(this.#log.at(path)));
  }

  afterScan({ racedPaths }: Findings, { hasSearched }: { readonly hasSearched: boolean }): void {
    const log = this.#log;
    const isCovered = ({ lastEvent, logPath, path }: TrackedFile) =>
      lastEvent <= this.#scannedEvents && !racedPaths.has(logPath) && !racedPaths.has(path);
    for (const file of [...log.files])
      if (isCovered(file) && log.at(file.path) === file) this.#checkUnopened(file);
    for (const [logPath, found] of Map.groupBy(this.#foundBySearch, (one) => one.logPath))
      this.#accountFor(logPath, found);
    this.#foundBySearch = [];
    // A covered file that is still "named" waits as a possible copy.
    const isNotFound = (file: TrackedFile) => hasSearched && isCovered(file) && file.state !== "named";
    this.#reportMissed((file) => file.state === "deleted" || isNotFound(file));
    log.prune(this.#scannedEvents);
    if (log.files.values().some(needsSearch)) this.#context.timing.searchSoon();
  }

  /** Reports a directory that is gone, and whose logs no scan has listed. */
  reportFolder({ path, wasOverdue }: MissedFolder): void {
    // `**` matches every lock and scratch directory too, and most of those are gone in a moment.
    const pattern = this.#pattern
      .logsIn(path, { anyDepth: wasOverdue })
      .find((one) => this.#maySelectSome(one));
    if (pattern !== undefined) this.#report(pattern);
  }

  /** Call this while the task still has its watches. The next run has only the checkpoints. */
  beforeStop(): void {
    this.#drain();
    this.#lastOwnEvent = this.#log.events;
    // A rotation that is under way may rename a file again while it is followed.
    for (let pass = 0; pass < FOLLOW_PASSES; pass += 1)
      for (const file of [...this.#log.files]) if (file.state === "named") this.#follow(file);
    this.#reportMissed(({ state }) => state === "deleted");
  }

  /** Whether only a search can account for some file. */
  get awaitsSearch(): boolean {
    return this.#log.files.values().some((file) => file.arrival !== "earlier" && needsSearch(file));
  }

  /** Call this after the task's last scan. It reports the files from before the stop that are left. */
  afterStop(): void {
    for (const path of this.#containers.take({ mayWait: false })) this.#recordLoss(path);
    this.#reportMissedFolders();
    this.#reportMissed(
      ({ state, path, logPath, firstEvent }) =>
        firstEvent <= this.#lastOwnEvent && (state !== "unsure" || path !== logPath || !mayExist(path)),
    );
  }

  /** A directory that is older than the watch may be the same one: it was moved back, or a symlink still leads to it. */
  #isInReplacedFolder({ state, path, folderWatchedAtMs }: TrackedFile): boolean {
    if (state !== "unsure" || folderWatchedAtMs === undefined) return false;
    const folderCreatedNs = this.#statOf(dirname(path))?.birthtimeNs ?? 0n;
    // A file that is older than its directory was moved there, and so may be the tracked one.
    const wasMovedIn = (this.#statOf(path)?.birthtimeNs ?? folderCreatedNs) < folderCreatedNs;
    return msOf(folderCreatedNs) > folderWatchedAtMs && !wasMovedIn;
  }

  /** Saves in a checkpoint where the events have led. */
  #follow(file: TrackedFile): void {
    const { path, lastEvent } = file;
    const { registry } = this.#context.deps;
    const stats = this.#statOf(path);
    this.#drain();
    if (file.lastEvent !== lastEvent || file.state !== "named") return;
    const known = stats && registry.checkpointsOf(stats).at(-1);
    if (known !== undefined) this.#moveKnown(known, path);
    const isAccountedFor =
      known !== undefined ||
      this.#isLeftToOtherEntry(file) ||
      (stats !== undefined && (!stats.isFile() || this.#adopt(file, { path, stats })));
    this.#streams.noteArrival(stats && registry.checkpointsOf(stats).at(-1), file.firstEvent);
    if (isAccountedFor) this.#log.remove(file);
    else if (stats !== undefined && path === file.logPath) this.#log.leaveToScan(file);
    else this.#log.loseTrack(file);
    if (stats !== undefined) this.#checkAllowed({ path, stats });
  }

  /** An open file is read to its end under any name. A closed one can't be opened outside `allow`. */
  #checkAllowed({ path, stats }: NamedFile): void {
    const context = this.#context;
    const checkpoint = context.deps.registry.checkpointsOf(stats).at(-1);
    if (checkpoint === undefined || !context.owns(checkpoint) || this.#streams.isInFlight(checkpoint)) return;
    const size = Number(stats.size);
    if (size > checkpoint.offset && openProblem(path, context.openLimits)?.code === "path-not-allowed")
      this.#streams.dispatch(checkpoint, { kind: "disallowed", size });
  }

  #moveKnown(checkpoint: Checkpoint, path: string): void {
    const { owners } = this.#context.deps;
    if (!this.#context.owns(checkpoint)) return;
    this.#streams.noteDirectory(checkpoint, realPathOf(path));
    const entry = owners.known(owners.ownerOf(path) ?? EXCLUDED);
    if (entry !== undefined && this.#isLeftToOtherEntry({ path, logPath: checkpoint.path }))
      this.#streams.dispatch(checkpoint, { kind: "reassigned", owner: { entry, topic: checkpoint.topic } });
  }

  /** Neither a rotated name nor a catch-all entry, which matches both names, may take the end of a log past its own entry's redaction. */
  #isLeftToOtherEntry({ path, logPath }: Pick<TrackedFile, "path" | "logPath">): boolean {
    const { owners } = this.#context.deps;
    const owner = owners.ownerOf(path);
    if (owner === undefined || owner === this.#context.entry.path) return false;
    if (unambiguousActiveNames(basename(path)).includes(basename(logPath))) return false;
    const isOfOtherSink = (entry: string) =>
      owners.known(entry) === undefined && matchesAny(owners.globsOf(entry), path);
    const other = owner === EXCLUDED ? owners.entries.find(isOfOtherSink) : owner;
    return other !== undefined && !owners.matchesAnyAlias(other, logPath);
  }

  /** Gives a renamed file a checkpoint, unless the entry skips it. Returns false if only a search can identify it. */
  #adopt(file: TrackedFile, { path, stats }: NamedFile): boolean {
    const context = this.#context;
    const { deps } = context;
    const { logPath } = file;
    // On overlayfs, a rename can give a known file another identity.
    if (file.arrival === "earlier" && this.#hasCheckpoint(logPath)) return true;
    if (!this.#isOwed(file) || deps.own?.whatIs(path, stats) !== undefined) return true;
    if (context.isTooOld(stats)) return true;
    const renamed = { path, stats, logPath };
    const head = context.peek(renamed, ({ fd }) => (isText(fd) ? hashHead(fd) : undefined));
    const fingerprint = head ?? NO_BYTES;
    // Only a hash links a file to its archive once `shred` has overwritten it.
    const needsHash = stats.birthtimeNs === 0n || file.hasArchive;
    if (isCompressedName(path) || (needsHash && fingerprint.length === 0)) return false;
    const newOwner = this.#newOwnerOf(logPath);
    // That entry's scan finds a file that is still at its path.
    if (newOwner !== undefined && path === logPath) return true;
    if (path === logPath && mayBeNewestCopy(path) && this.#log.rules.mayBeRotated(path)) return false;
    const checkpoint = createUnseen(renamed, { fingerprint, seen: fingerprint.length }, context);
    if (newOwner !== undefined)
      this.#streams.dispatch(checkpoint, {
        kind: "reassigned",
        owner: { entry: newOwner, topic: checkpoint.topic },
      });
    return true;
  }

  /** A matching file that a scan does not open is open already, is ignored, or is no regular file. */
  #checkUnopened(file: TrackedFile): void {
    const { path, lastEvent } = file;
    if (this.#waitsAsCopy(file) && file.arrival === "created" && this.#isOwed(file)) return;
    // A link may have given the path to another entry, whose scan finds the file.
    const isSkipped = (this.#context.matches(path) || this.#newOwnerOf(path) !== undefined) && mayExist(path);
    const isOpenedElsewhere =
      !isSkipped && this.#log.pathsAfterRenames(path).some((one) => this.#isKnownFile(one));
    this.#drain();
    if (file.lastEvent !== lastEvent) return;
    if (isSkipped || isOpenedElsewhere) this.#log.remove(file);
    else this.#log.loseTrack(file);
  }

  /** Such a file stays tracked only so that its deletion is reported. Its stream holds the watermark. */
  #waitsAsCopy({ state, path }: TrackedFile): boolean {
    return state === "named" && this.#streams.path(path)?.streams.some((one) => one.waitsAsCopy) === true;
  }

  /** Each new rotated file of a log stands for one file that the events have lost track of. */
  #accountFor(logPath: string, ofLog: readonly FoundFile[]): void {
    if (this.#log.files.size === 0) return;
    const checkpointOf = ({ stats }: FoundFile) => this.#context.deps.registry.checkpointsOf(stats).at(-1);
    const found = ofLog.filter(checkpointOf).sort(byAge);
    const lost = [...this.#log.files]
      .filter((file) => file.arrival !== "earlier" && (file.logPath === logPath || file.path === logPath))
      .filter(({ state }) => state !== "named" && state !== "deleted");
    // The order decides which line is masked after a missed file. An archive's age may be that of its compression, so it
    // gives the order only if the files were also lost track of in the order of their creation.
    const isInOrder = (file: TrackedFile, at: number) =>
      this.#mayBe(found[at]!, file) && file.lastEvent > (lost[at - 1]?.lastEvent ?? 0);
    const isOneToOne = found.length === lost.length && lost.every(isInOrder);
    for (const one of found) {
      const fitting = lost.filter((file) => this.#log.files.has(file) && this.#mayBe(one, file));
      const sure =
        fitting.find(({ ownArchive }) => ownArchive === one.path) ?? (isOneToOne ? fitting[0] : undefined);
      const file = sure ?? fitting.findLast(({ state }) => state === "archived") ?? fitting.at(-1);
      if (file !== undefined) this.#log.remove(file);
      // A rotated file that was there when a log left the directory is older than that log.
      const departed = lost.find((other) => this.#log.hasLeft(other, dirname(one.path)));
      this.#streams.noteArrival(checkpointOf(one), sure?.firstEvent ?? (departed && departed.firstEvent - 1));
    }
  }

  #mayBe(found: FoundFile, file: TrackedFile): boolean {
    // The first search also finds files from before the events.
    const nowMs = this.#context.deps.clock.wallMs();
    if (file.arrival === "created" && !isCreatedSince(found, this.#log.startedAtMs, nowMs)) return false;
    if (file.state !== "moved") return file.state === "unsure" || isArchive(found);
    if (this.#log.hasLeft(file, dirname(found.path))) return false;
    // A plain file that was created after the active file is a copy of it, and so was never at the log's path.
    const { birthtimeNs } = found.stats;
    return isArchive(found) || birthtimeNs <= (this.#statOf(found.logPath)?.birthtimeNs ?? birthtimeNs);
  }

  #reportMissed(isMissed: (file: TrackedFile) => boolean): void {
    const { deps, metadata } = this.#context;
    const gone = [...this.#log.files].filter(isMissed);
    for (const file of gone) this.#log.remove(file);
    // The search looks for the earlier targets of a symlink.
    const owed = gone
      .filter((file) => file.arrival !== "earlier" && this.#isOwed(file) && !this.#isInKnownArchive(file))
      .filter((file) => !this.#isLinkToKnown(file))
      .filter(({ logPath }) => metadata?.lookUp(logPath, true) !== "excluded")
      .filter(({ logPath }) => deps.scans.mounts.linkTarget(logPath) === undefined);
    for (const { logPath: path, firstEvent } of owed) {
      this.#streams.noteMissedFile(path, firstEvent);
      this.#containers.noteReported(path);
      this.#report(path);
    }
  }

  #reportMissedFolders(entered: ReadonlySet<string> = new Set()): void {
    for (const folder of this.#newFolders.takeMissed(entered, this.#scannedEvents)) this.reportFolder(folder);
  }

  /** Other entries, `excludePaths` and the selection of pods decide by a log's path, so two unlike examples stand for all. */
  #maySelectSome(pattern: string): boolean {
    const context = this.#context;
    const examples = ["0", "z"].map((letter) => exampleOf(pattern, letter));
    if (examples.some((path) => context.metadata?.lookUp(path, true) === "excluded")) return false;
    return examples.some((path) => !this.#pattern.matches(path) || !context.isForeign(path));
  }

  #report(path: string): void {
    const { entry, deps } = this.#context;
    const topic = topicOfFile(entry, path);
    const cause = `possible loss (${describeLossReason(REASON)})`;
    // Without a loss record, the watermark still needs a gap. Each file gets its own, which a hand-over may close.
    const file = `unopened ${deps.clock.wallMs()} ${this.#missedFiles++}`;
    if (deps.clock.monotonicMs() < this.#nextLossMs)
      deps.onMissing?.({ fate: "possibly-lost", entry: entry.path, topic, path, file, cause });
    else this.#recordLoss(path);
  }

  /** Whether a stream accounts for a deleted file's own archive. That may be under another log, as for logrotate's copy. */
  #isInKnownArchive(file: TrackedFile): boolean {
    return possibleArchivesOf(file).some((path) => {
      const stats = this.#statOf(path);
      if (stats === undefined) return false;
      // Another entry's log was moved here, and not written again.
      const before = [...this.#context.deps.checkpoints.ofPath(file.renamedFrom)];
      return (
        before.some((one) => one.seen > 0 && hasMtimeOf(stats, one)) ||
        hasStream({ path, stats }, this.#context)
      );
    });
  }

  /**
   * `rotatelogs -L` creates a dated file, and then replaces the log with a hard link to it. A copy of the previous log raises the
   * same events, so the file that is at the path now must be such a link, to another date or time.
   */
  #isLinkToKnown(file: TrackedFile): boolean {
    const newest = this.#log.newestOf(file.logPath);
    // The newest file may have been renamed to another log since.
    if (file.state !== "deleted" || newest?.logPath !== file.logPath) return false;
    const [target, newestTarget] = [datedTargetOf(file), datedTargetOf(newest)];
    if (target === undefined || newestTarget === undefined || target === newestTarget) return false;
    const active = this.#statOf(file.logPath);
    return active !== undefined && hasFile(newestTarget, active) && this.#isKnownFile(target);
  }

  /** A loss record needs a stream, so the file gets one that ends at once. */
  #recordLoss(path: string): void {
    const file = { path, logPath: path, stats: NO_FILE };
    const checkpoint = createUnseen(file, { fingerprint: NO_BYTES, seen: 0 }, this.#context);
    this.#streams.dispatch(checkpoint, { kind: "streamsMissed", reason: REASON });
    this.#streams.dispatch(checkpoint, { kind: "forgotten" });
    this.#nextLossMs = this.#context.deps.clock.monotonicMs() + LOSS_EVERY_MS;
  }

  /** A file that appears under a rotated name of a log is that log's copy or backup. The search compares its bytes. */
  #isOwed({ logPath, state }: TrackedFile): boolean {
    const { owners } = this.#context.deps;
    // `app-2027-01-01.log` may be a log of its own beside `app.log`, and a deleted file can't be compared.
    // rotating-file-stream creates and deletes `20270101-1200-01-app.log` before each rotation.
    const hasWholeName = (log: string) => basename(logPath).includes(basename(log));
    const isLog = (log: string) =>
      (state !== "deleted" || hasWholeName(log)) &&
      (owners.pathsOf(log).some((one) => this.#hasCheckpoint(one)) ||
        (this.#context.matches(log) && statOf(log) !== undefined));
    // A new config may have given the path to an entry that never got the events.
    const isSelected = !this.#context.isForeign(logPath) || this.#newOwnerOf(logPath) !== undefined;
    return isSelected && !activePathsOf(logPath).some(isLog);
  }

  #newOwnerOf(path: string): string | undefined {
    const { entry, deps } = this.#context;
    return deps.owners.known(deps.owners.newOwnerOf({ path, entry: entry.path }) ?? EXCLUDED);
  }

  #hasCheckpoint(path: string): boolean {
    return this.#context.deps.checkpoints.hasPath(path);
  }

  #isKnownFile(path: string): boolean {
    const stats = this.#statOf(path);
    return stats !== undefined && this.#context.deps.registry.checkpointsOf(stats).length > 0;
  }

  #statOf(path: string): BigIntStats | undefined {
    return this.#context.deps.scans.mounts.refusalBehind(path) === undefined ? statOf(path) : undefined;
  }

  #drain(): void {
    this.#streams.watches?.drain();
  }
}

/** Fills a pattern's wildcards with a letter, and its character classes with their first member. It may not match a negated class. */
function exampleOf(pattern: string, letter: string): string {
  return pattern.replace(/\[([^\]])[^\]]*\]|\?|\*+/g, (wild, first = letter) =>
    wild.startsWith("*") ? letter + letter : first,
  );
}

/**
 * The file that the log may be a hard link to, if it has the log's name and a date or a Unix time. A name with a counter is not
 * returned, because its writer reuses it, and no event shows that truncation.
 */
function datedTargetOf({ logPath, possibleTarget }: TrackedFile): string | undefined {
  if (possibleTarget === undefined || dirname(possibleTarget) !== dirname(logPath)) return undefined;
  const names = parseRotatedName(possibleTarget);
  const isTime = (suffix: string) => isDate(suffix) || UNIX_TIME.test(suffix);
  const isDated = names.some(({ original, suffix }) => original === basename(logPath) && isTime(suffix));
  return isDated ? possibleTarget : undefined;
}

function possibleArchivesOf({ state, path, logPath, ownArchive, wasListed }: TrackedFile): readonly string[] {
  if (state === "archived" && ownArchive !== undefined) return [ownArchive];
  return wasListed === true && state === "moved" && path === logPath ? archivePathsOf(path) : [];
}

function needsSearch({ state, path, logPath }: TrackedFile): boolean {
  return (state !== "named" && state !== "deleted") || path !== logPath;
}

/** After an overflow, a known file may have left its last name to a new one. */
function mayBeNewFile(file: TrackedFile | undefined): boolean {
  return file !== undefined && (file.state !== "unsure" || file.arrival !== "earlier");
}

function isNewRotated({ origin, classification }: Candidate): boolean {
  const isOfKnownStream = origin.kind === "new" && origin.emptyOrphan !== undefined;
  return classification?.kind === "rotated" && origin.kind !== "copy" && !isOfKnownStream;
}

/** Where logrotate's `copytruncate` and `extension` put a copy. A new file with any other number is more likely a worker's log. */
function mayBeNewestCopy(path: string): boolean {
  const { count = 0, extension = "" } = parseCounter(path) ?? {};
  return count <= 1 && extension !== "";
}
