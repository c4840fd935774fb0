import { dirname } from "node:path";
import type { Abortable } from "../../../../base/async/abort.ts";
import { TimeSlice } from "../../../../base/async/slice.ts";
import { hasChangedSince } from "../../../files/directory-cache.ts";
import { PathSet } from "../../../files/path-set.ts";
import { foldersStamp } from "../../../files/stat.ts";
import type { Subtrees } from "../../../files/subtrees.ts";
import { KERNEL_TICK_MS, msOf, type NamedFile } from "../../../files/times.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import type { MissedFolder } from "../discovery/new-folders.ts";
import { REST_MAX_MS, SCAN_MS, SEARCH_MS } from "../discovery/scan-schedule.ts";
import { whyPolled } from "../discovery/watch-mode.ts";
import { yieldToEarlierEntry } from "../reader/renamed-to-entry.ts";
import type {
  BlindWindowRule,
  Findings,
  MatchedFile,
  PathFacts,
  SearchOptions,
} from "../rotation/findings.ts";
import { updateIdentities } from "../rotation/renumbering.ts";
import { scanResultOf, search } from "../rotation/search.ts";
import {
  blindSinceMs,
  isCreatedSince,
  mayBeArchiveOf,
  mayHideTruncation,
  wasAtPath,
} from "../stream/blind-window.ts";
import type { Stream } from "../stream/stream.ts";
import type { SourceContext } from "../task/context.ts";
import { IN_FULL_MS } from "../task/quiet-files.ts";
import type { Streams } from "../task/streams.ts";
import { applyCandidates, applyLocations, applyUnshippedEnds, forgetBinaries } from "./apply.ts";
import { CoveredSince } from "./covered-since.ts";
import { HiddenPaths } from "./hidden-paths.ts";
import { mayHaveRotatedFiles, needsSearch } from "./isolated-changes.ts";
import { moveToMatchedPaths, OwnFileLinks, updateOtherLinks, updateOwnLinks } from "./linked-paths.ts";
import { GlobMatcher, type GlobMatches, type MatchOptions } from "./matches.ts";
import { plan, type Step } from "./plan.ts";
import { moveRenamedLogs } from "./renamed-logs.ts";
import { SelectedArchives } from "./selected-archives.ts";

/** The last search before a task stops is at most this old, even if scans pause for as long as they can. */
const SEARCH_BEFORE_STOP_MS = REST_MAX_MS;

/** A partial scan handles this many files without yielding to the event loop. */
const PARTIAL_FILES_MAX = 1_000;
/** A task with this many directories and files is large. */
const LARGE_TASK_MIN = 1_000;

/** The findings of a scan, and the steps that follow from them. */
export interface ScanPlan {
  readonly findings: Findings;
  /** Path by path, oldest stream first. */
  readonly steps: readonly Step[];
  /** The scan went beyond the pattern. */
  readonly hasSearched: boolean;
  /** When the scan began, in milliseconds since the Unix epoch. */
  readonly atMs: number;
}

interface PlanListeners extends Pick<MatchOptions, "onListed"> {
  /** Gets a directory that was deleted while it was unreadable. */
  readonly onHiddenFolderGone?: (folder: MissedFolder) => void;
}

/** The first half of a scan: it finds the files, records the findings, and plans. It opens no stream. */
export class ScanPlanner {
  readonly pattern: GlobMatcher;
  /** Undefined unless the entry has `archives`. */
  readonly archives: SelectedArchives | undefined;
  /** Is the task wide, and do these folders show every change of its files? */
  trustsFolders = false;
  readonly #sameNames: SameNames;
  readonly #listeners: Pick<MatchOptions, "onFolder" | "onListed" | "onLinks">;
  readonly #context: SourceContext;
  readonly #streams: Streams;
  readonly #coveredSince: CoveredSince;
  readonly #hidden: HiddenPaths;
  readonly #onHiddenFolderGone: PlanListeners["onHiddenFolderGone"];
  /** The version of the owners at the last search. */
  #ownersVersion = -1;
  #searchedAtMs: number | undefined;
  #isFirstSearch = true;
  /** A log waits for another path. */
  #hasWaitingMoves = false;
  /** Those of the last search. The scanner adds the paths that change while it opens their files. */
  #racedPaths: ReadonlySet<string> = new Set();
  #uncheckedPaths: ReadonlySet<string> = new Set();
  #matchedPaths = new PathSet();
  #folders = new PathSet();
  /** Watches report every change of the names in `folders`, and the files have no other names. See ADR 16. */
  isWatched = false;

  constructor(streams: Streams, { onListed, onHiddenFolderGone }: PlanListeners = {}) {
    const links = new OwnFileLinks(streams.context);
    const onLinks: MatchOptions["onLinks"] = (paths, { isPartial }) =>
      links.update(paths, { rereadsAll: !isPartial && this.#isSearchDue });
    this.#listeners = { onFolder: streams.watches?.enter, onListed, onLinks };
    this.#context = streams.context;
    this.#streams = streams;
    this.#sameNames = new SameNames(streams);
    this.pattern = new GlobMatcher(streams.context);
    this.archives = streams.context.entry.archives === true ? new SelectedArchives(streams) : undefined;
    this.#coveredSince = new CoveredSince(streams.context);
    this.#hidden = new HiddenPaths(streams.context);
    this.#onHiddenFolderGone = onHiddenFolderGone;
  }

  /** The folders that would show a new file. A full scan replaces the set, and a partial one changes it. */
  get folders(): ReadonlySet<string> {
    return this.#folders.all;
  }

  /** Whether the last full scan has stopped at a limit, and so may have missed any file. */
  get isAtLimit(): boolean {
    return this.#hidden.isAtLimit;
  }

  /** Whether a full scan can take seconds. */
  get isLarge(): boolean {
    return this.folders.size + this.#matchedPaths.all.size >= LARGE_TASK_MIN;
  }

  /** Whether only a scan after an inotify event can find something new. Closed files have no watch, so scans poll them. */
  get waitsForEvents(): boolean {
    if (!this.isWatched || this.#needsFullScan || this.#context.deps.registry.hasOrphans) return false;
    return (this.archives?.atRest ?? 0) === 0 && this.#streams.all.every(needsNoScan);
  }

  /** `blindWindowOf` replaces the agent's rule for blind windows. Rejects with the signal's reason. */
  async plan(options: {
    readonly signal: AbortSignal;
    readonly blindWindowOf?: BlindWindowRule;
  }): Promise<ScanPlan> {
    const streams = this.#streams;
    const { timing, entry } = this.#context;
    const { clock, checkpoints } = this.#context.deps;
    const atMs = clock.wallMs();
    const startedAtMs = clock.monotonicMs();
    const findings = noFindings();
    const nothingNew = { findings, steps: [], hasSearched: false, atMs };
    if (this.#isSearchDue) await updateOtherLinks(this.#context, options);
    const stamp = this.trustsFolders ? this.#sameNames.stampOf(this.folders) : undefined;
    if (this.#sameNames.holds(stamp) && (await this.#skipSearch(atMs))) return nothingNew;
    this.#sameNames.remember(undefined);
    const { present, isComplete, patternFolders, literalPaths } = await this.#matchPattern(atMs, options);
    forgetBinaries(streams);
    const isSteady = this.#isSteady(present);
    if (isSteady && !this.#isSearchDue) {
      this.#sameNames.remember(stamp);
      return nothingNew;
    }
    if (this.#isSearchDue || this.#hasWaitingMoves) {
      const isFirst = this.#isFirstSearch;
      const hasWaitingLinks = await moveToMatchedPaths(streams, { ...options, isFirst });
      const hasWaitingNames =
        (isFirst || this.#hasWaitingMoves) && moveRenamedLogs(present.values(), streams);
      this.#hasWaitingMoves = hasWaitingLinks || hasWaitingNames;
    }
    await updateIdentities(present, streams, options);
    const slice = new TimeSlice(clock);
    const isNewEntry = !checkpoints.wasApplied(entry.path);
    const isCreatedSinceListing = ({ stats }: Pick<NamedFile, "stats">) => {
      const createdMs = Math.floor(msOf(stats.birthtimeNs));
      return createdMs > atMs && createdMs <= clock.wallMs();
    };
    for (const [key, file] of present) {
      const open = streams.context.deps.registry.fileOf(file.stats);
      if (open !== undefined && open.mtimeMs !== msOf(file.stats.mtimeNs)) {
        if (Number(file.stats.size) === open.size) open.noteTimes();
        streams.quiet.check(open);
      }
      const result = scanResultOf(key, file, streams);
      findings.scanResults.set(key, result);
      // A file that is newer than the scan may have replaced the listed one. Only later scans search for where that has gone.
      if (isNewEntry && isCreatedSinceListing(file)) findings.racedPaths.add(result.logPath);
      if (slice.isOver) await slice.yieldTurn(options);
    }
    await streams.neighbors.listWanted(present);
    // A watched entry matches its whole glob only for the search.
    const beganAtMs = this.isWatched ? startedAtMs : clock.monotonicMs();
    const isPeriodic = this.#isSearchDue && timing.nextSearchMs > 0;
    const hasSearched = this.#isSearchDue || (await this.#needsSearch([...streams.all], findings));
    if (hasSearched) {
      // The directory that an open file was rotated to may have newer rotated files. That of a symlink's target may be renamed.
      for (const file of streams.files.values()) {
        const isLive = findings.scanResults.get(file.key)?.place.kind === "live";
        if (file.checkpoint.folder !== undefined || !isLive)
          streams.noteDirectory(file.checkpoint, file.path);
        if (!isLive) yieldToEarlierEntry(file, streams);
      }
      await this.#search(findings, {
        atMs,
        patternFolders: patternFolders(),
        literalPaths,
        blindWindowOf: (facts) => this.#blindWindowOf(facts),
        ...options,
      });
    }
    const closed = await applyLocations(findings, streams, { ...options, hasSearched, isComplete });
    if (isPeriodic) timing.searchedPeriodically({ beganAtMs, endedAtMs: clock.monotonicMs() });
    streams.quiet.review();
    if (isSteady && closed.size === 0) this.#sameNames.remember(stamp);
    return { findings, steps: this.#stepsFor(closed), hasSearched, atMs };
  }

  /**
   * Plans only for the names that inotify has reported. Undefined if that takes a full scan: anything but an isolated new or
   * deleted file does. Rejects with the signal's reason.
   */
  async planWithin(within: Subtrees, options: Abortable): Promise<ScanPlan | undefined> {
    const streams = this.#streams;
    const { deps } = this.#context;
    if (this.archives !== undefined || this.#needsFullScan) return undefined;
    const inside = this.#matchedPaths.in(within);
    // A full scan may still have to follow, so this one must be much smaller.
    const otherNames = this.#matchedPaths.all.size - inside.length + (this.isLarge ? this.folders.size : 0);
    if (inside.length > Math.min(otherNames, PARTIAL_FILES_MAX)) return undefined;
    const atMs = deps.clock.wallMs();
    const found = await this.pattern.match({ ...options, within, ...this.#listeners });
    const { present, folders, isComplete, hasNoLinks } = found;
    if (!isComplete || present.size > PARTIAL_FILES_MAX || (await this.#hasNewRotatedFiles(found)))
      return undefined;
    const findings = noFindings();
    for (const [key, file] of present) {
      const result = scanResultOf(key, file, streams);
      const isNewOrOpen = result.checkpoint === undefined || streams.openAs(key) !== undefined;
      if (!isNewOrOpen || result.place.kind !== "live") return undefined;
      // A symlink may lead to a matching path whose streams this scan doesn't cover.
      if (!file.paths.every((path) => within.has(path))) return undefined;
      findings.scanResults.set(key, result);
    }
    const covered = inside.flatMap((path) => streams.path(path)?.streams ?? []);
    if (await this.#needsSearch(covered, findings)) return undefined;
    this.#sameNames.remember(undefined);
    this.#matchedPaths.replace(within, pathsOf(present));
    this.trustsFolders &&= hasNoLinks && folders.every((one) => this.folders.has(one));
    const removed = this.#folders.replace(within, folders);
    for (const folder of [...folders, ...removed]) streams.watches?.recheck(folder);
    this.#setWatched(this.isWatched && hasNoLinks, folders);
    const closed = await applyLocations(findings, streams, {
      ...options,
      hasSearched: false,
      isComplete,
      covered,
    });
    for (const stream of covered) if (!stream.isActive) streams.quiet.wake(streams.files.get(stream));
    return { findings, steps: this.#stepsFor(closed), hasSearched: false, atMs };
  }

  async #needsSearch(covered: readonly Stream[], { scanResults: matches }: Findings): Promise<boolean> {
    const searchedAtMs = this.#unsearchedSinceMs;
    try {
      return await needsSearch({ matches, searchedAtMs }, covered, this.#streams);
    } finally {
      this.#streams.neighbors.prune();
    }
  }

  #stepsFor(closed: Parameters<typeof plan>[0]): readonly Step[] {
    const { clock } = this.#context.deps;
    const isTooOld = (stats: NamedFile["stats"]) => this.#context.isTooOld(stats);
    return plan(closed, { isTooOld, monotonicMs: clock.monotonicMs(), wallMs: clock.wallMs() });
  }

  /**
   * Whether a new directory without a log may have a rotated one. It may be gone before the periodic search. The neighbors of a
   * new log are left to `needsSearch`.
   */
  async #hasNewRotatedFiles({ folders, present }: GlobMatches): Promise<boolean> {
    const added = new Set(folders.filter((one) => !this.folders.has(one)));
    if (added.size === 0) return false;
    for (const path of pathsOf(present)) added.delete(dirname(path));
    return await mayHaveRotatedFiles(
      [...added].filter((folder) => this.pattern.mayHaveLogsIn(folder)),
      this.#streams,
    );
  }

  async #matchPattern(atMs: number, options: Abortable): Promise<GlobMatches> {
    const { mounts } = this.#context.deps.scans;
    const found = await this.pattern.match({ ...options, ...this.#listeners });
    const searchedAtMs = this.#searchedAtMs ?? this.#lastSearchMs() ?? atMs;
    const gone = this.#hidden.update({
      problems: found.hidingProblems,
      folders: found.folders,
      searchedAtMs,
    });
    for (const folder of gone) this.#onHiddenFolderGone?.(folder);
    if (!this.#isSearchDue && (await this.#hasNewRotatedFiles(found))) this.#context.timing.nextSearchMs = 0;
    const { present, folders, hasNoLinks } = found;
    if (this.#isSearchDue || this.#context.deps.owners.entryCount > 1) updateOwnLinks(this.#context, folders);
    this.#folders = new PathSet(folders);
    this.#matchedPaths = new PathSet(pathsOf(present));
    this.trustsFolders =
      hasNoLinks &&
      // An archive is not open, so only a scan sees it change.
      this.archives === undefined &&
      !found.hasSkipped &&
      this.#streams.isWideWith(present.size) &&
      folders.length <= STAMPED_FOLDERS_MAX &&
      folders.every((folder) => mounts.showsChangesIn(folder));
    this.#setWatched(hasNoLinks, folders);
    this.#streams.names.setCompleteFolders(this.isWatched ? folders : [], this.#context.deps.clock.wallMs());
    return { ...found, present: (await this.archives?.take(present, options)) ?? present };
  }

  #setWatched(mayBeWatched: boolean, folders: readonly string[]): void {
    const { watches, watched, quiet, neighbors } = this.#streams;
    const whyUnwatched = (folder: string) =>
      watches?.covers([folder]) ? undefined : "has no complete watch";
    this.isWatched =
      mayBeWatched && watches !== undefined && whyPolled({ folders }, whyUnwatched) === undefined;
    watched.isTrusted = this.isWatched || this.trustsFolders;
    if (!watched.isTrusted) quiet.unwatchAll();
    neighbors.setWatched(this.isWatched ? this.folders : undefined);
  }

  /** Call this while the names are unchanged. Returns false if a search is needed. Only a periodic search can be skipped. */
  async #skipSearch(atMs: number): Promise<boolean> {
    const { timing, deps } = this.#context;
    if (!this.#isSearchDue) return true;
    const beganAtMs = deps.clock.monotonicMs();
    if (timing.nextSearchMs === 0 || this.#hidden.needsSearch) return false;
    // A scan without a search misses the rotated file of a log that has come and gone.
    if (this.folders.values().some((folder) => hasChangedSince(folder, this.#unsearchedSinceMs)))
      return false;
    if (!(await this.#sameNames.sweepInPlaceOfSearch(atMs))) return false;
    // The next search is due just before the periodic sweep, and so replaces it. Else each file would be asked twice.
    timing.nextSearchMs = beganAtMs + SEARCH_MS - SCAN_MS / 2;
    this.#searchedAtMs = atMs;
    return true;
  }

  /** Whatever the events say. Only a full scan can tell that a problem is gone. */
  get #needsFullScan(): boolean {
    const { deps, problems } = this.#context;
    return this.#isSearchDue || deps.volumes !== undefined || problems.list().length > 0;
  }

  /** The earliest file time that the last search may have missed. */
  get #unsearchedSinceMs(): number {
    return (this.#searchedAtMs ?? 0) - KERNEL_TICK_MS;
  }

  get #isSearchDue(): boolean {
    const { timing, deps, entry } = this.#context;
    return (
      deps.clock.monotonicMs() >= timing.nextSearchMs ||
      deps.owners.versionFor(entry.path) !== this.#ownersVersion ||
      this.#hidden.needsSearch
    );
  }

  /**
   * The usual case: the pattern matches just the open live files, any other open file is already known to be rotated, and no
   * file waits. Then there is nothing to plan.
   */
  #isSteady(present: ReadonlyMap<string, MatchedFile>): boolean {
    const { files, all } = this.#streams;
    let live = 0;
    for (const { stream, failedReads } of files.values()) {
      const isAsKnown = stream.isActive
        ? present.get(stream.key)?.paths[0] === stream.logPath
        : !stream.isMatched;
      if (failedReads > 0 || !isAsKnown) return false;
      if (stream.isActive) live += 1;
    }
    if (live !== present.size) return false;
    return all.every(needsNoScan);
  }

  async #search(
    findings: Findings,
    options: Omit<
      SearchOptions,
      "searchedAtMs" | "coveredSinceMs" | "isFirst" | "wasUnobserved" | "postponedPaths" | "uncheckedPaths"
    > & {
      readonly atMs: number;
    },
  ): Promise<void> {
    const { timing, deps, entry } = this.#context;
    const version = deps.owners.versionFor(entry.path);
    // If the search fails, the next scan repeats it.
    this.#ownersVersion = -1;
    timing.nextSearchMs = deps.clock.monotonicMs() + SEARCH_MS;
    this.#searchedAtMs ??= this.#lastSearchMs() ?? options.atMs;
    const coveredSinceMs = (path: string) => this.#coveredSinceMs(path) ?? options.atMs;
    await search(findings, this.#streams, {
      ...options,
      postponedPaths: this.#racedPaths,
      uncheckedPaths: this.#uncheckedPaths,
      isFirst: this.#isFirstSearch,
      wasUnobserved: (path) => this.#isFirstSearch || this.#hidden.revealedSinceMs(path) !== undefined,
      searchedAtMs: (path) =>
        Math.min(
          this.#unsearchedSinceMs,
          (this.#hidden.revealedSinceMs(path) ?? Number.POSITIVE_INFINITY) - KERNEL_TICK_MS,
        ),
      coveredSinceMs:
        this.#inheritedMs === undefined && !this.#hidden.needsSearch ? undefined : coveredSinceMs,
    });
    options.signal.throwIfAborted();
    this.#uncheckedPaths = new Set(findings.racedPaths);
    const { archives } = this;
    if (archives !== undefined)
      findings.candidates = findings.candidates.filter((one) => archives.leavesToSearch(one));
    applyCandidates(findings, this.#streams);
    await applyUnshippedEnds(findings, this.#context, options);
    await archives?.apply(findings, options);
    if (findings.racedPaths.size === 0) {
      this.#searchedAtMs = this.#coveredUntilMs(findings, this.#searchedAtMs, options.atMs);
      this.#isFirstSearch = false;
      this.#hidden.forgetRevealed();
    }
    this.#racedPaths = findings.racedPaths;
    this.#ownersVersion = version;
  }

  /** When an earlier task last searched. A new entry continues that search if it has taken over checkpoints. */
  #lastSearchMs(): number | undefined {
    const { entry, deps } = this.#context;
    const searched = [...deps.checkpoints.ofEntry(entry.path)].filter(showsSearch);
    const appliedMs =
      deps.checkpoints.appliedAtMs(entry.path) ?? (searched.length > 0 ? this.#inheritedMs : undefined);
    if (appliedMs === undefined) return undefined;
    // A file is also seen when its task stops, without a search.
    return searched.reduce((ms, { seenAtMs }) => Math.max(ms, seenAtMs - SEARCH_BEFORE_STOP_MS), appliedMs);
  }

  get #inheritedMs(): number | undefined {
    return this.#isFirstSearch ? this.#coveredSince.inheritedMs : undefined;
  }

  /** No checkpoint can have expired for a file that was hidden, so its time has no lower limit. */
  #coveredSinceMs(path: string): number | undefined {
    const coveredMs = this.#coveredSince.at(path);
    const hiddenMs = this.#hidden.owedSinceMs(path);
    return hiddenMs === undefined ? coveredMs : Math.min(hiddenMs, coveredMs ?? hiddenMs);
  }

  /** A new file may leave its path before it is opened, so the next search must cover its creation again. */
  #coveredUntilMs({ scanResults }: Findings, sinceMs: number, atMs: number): number {
    let untilMs = atMs;
    for (const { key, checkpoint, place } of scanResults.values()) {
      const isUnopened = checkpoint === undefined && this.#streams.find(key, undefined) === undefined;
      if (place.kind !== "live" || !isUnopened) continue;
      const createdMs = msOf(place.stats.birthtimeNs);
      if (createdMs >= sinceMs - KERNEL_TICK_MS) untilMs = Math.min(untilMs, createdMs);
    }
    return untilMs;
  }

  #blindWindowOf({ path, checkpoints, active }: PathFacts): ReturnType<BlindWindowRule> {
    const stream = active && this.#streams.find(active.key, active.checkpoint);
    const nowMs = this.#context.deps.clock.wallMs();
    const isWrittenUnwatched =
      stream?.pendingSearch !== undefined ||
      (active?.checkpoint !== undefined &&
        mayHideTruncation(active.checkpoint, active.place, { isOpen: stream?.isOpen === true, nowMs }));
    const sinceMs = blindSinceMs({
      checkpoints,
      active: active?.checkpoint,
      isWrittenUnwatched,
      coveredSinceMs: () => this.#coveredSinceMs(path),
      nowMs,
    });
    if (sinceMs === undefined) return undefined;
    // The first file of a path may be older than its entry, and have been hidden by an unreadable directory.
    // A copy with just the size of an ignored file has no new lines.
    if (checkpoints.length === 0)
      return (file) =>
        file.stats.size !== stream?.ignoredAs?.size &&
        (isCreatedSince(file, sinceMs, nowMs) || msOf(file.stats.mtimeNs) > sinceMs + KERNEL_TICK_MS);
    const mayBeOfActive = (file: NamedFile) =>
      active?.checkpoint !== undefined &&
      msOf(file.stats.birthtimeNs) >= sinceMs &&
      mayBeArchiveOf(file, active.checkpoint, active.place);
    return (file) => isCreatedSince(file, sinceMs, nowMs) || mayBeOfActive(file);
  }
}

/** An inotify event or a hand-over gives a file its checkpoint without a search, even before a task's first one. */
function showsSearch(checkpoint: Checkpoint): boolean {
  return wasAtPath(checkpoint) || checkpoint.seenAtMs > (checkpoint.foundAtMs ?? 0);
}

function needsNoScan({ isOpen, isMatched, state }: Stream): boolean {
  return isOpen || (!isMatched && state !== "queued");
}

function pathsOf(present: GlobMatches["present"]): readonly string[] {
  return [...present.values()].flatMap(({ paths }) => paths);
}

function noFindings(): Findings {
  return {
    scanResults: new Map(),
    candidates: [],
    missed: new Map(),
    missedJobs: new Map(),
    racedPaths: new Set(),
    overwrittenArchives: new Set(),
    appendedArchives: new Set(),
    archivedPaths: new Set(),
  };
}

/** One turn of the event loop stamps at most this many folders. A pattern with more is always scanned in full. */
const STAMPED_FOLDERS_MAX = 2_000;

/** Tells a wide task that a scan would find what the last one found. It goes by the times of folders and files, not by events. */
export class SameNames {
  readonly #streams: Streams;
  #known: { readonly stamp: string; readonly atMs: number } | undefined;

  constructor(streams: Streams) {
    this.#streams = streams;
  }

  /** Returns a stamp of all inputs of a scan. Take it before the scan. Undefined: the scan can't be skipped. */
  stampOf(folders: Iterable<string>): string | undefined {
    const { changes, context } = this.#streams;
    const { clock, own, owners, scans } = context.deps;
    if (context.problems.list().length > 0) return undefined;
    const stamp = foldersStamp(folders, clock.wallMs());
    return stamp === undefined
      ? undefined
      : `${changes} ${own?.version} ${owners.versionFor(context.entry.path)} ${scans.mounts.version} ${stamp}`;
  }

  /** Remembers the stamp of a scan that found only the open live files. Pass undefined if it found anything else. */
  remember(stamp: string | undefined): void {
    this.#known =
      stamp === undefined ? undefined : { stamp, atMs: this.#streams.context.deps.clock.monotonicMs() };
  }

  holds(stamp: string | undefined): boolean {
    const nowMs = this.#streams.context.deps.clock.monotonicMs();
    return stamp !== undefined && stamp === this.#known?.stamp && nowMs - this.#known.atMs < IN_FULL_MS;
  }

  /**
   * Replaces a search while the stamp holds. Each checkpoint must belong to an open, unchanged file without a gap. A search would then
   * only mark them as seen. Returns false if a search is needed.
   */
  async sweepInPlaceOfSearch(atMs: number): Promise<boolean> {
    const { quiet, files, context } = this.#streams;
    const { checkpoints } = context.deps;
    if (quiet.size !== files.size) return false;
    await quiet.sweepAll();
    const known = [...checkpoints.ofEntry(context.entry.path)];
    if (quiet.size !== files.size || known.length !== files.size) return false;
    if (known.some(({ leftAtMs }) => leftAtMs !== undefined)) return false;
    if (files.keys().some(({ pendingSearch }) => pendingSearch !== undefined)) return false;
    for (const checkpoint of known)
      this.#streams.dispatch(checkpoint, { kind: "searched", isAtPath: true, atMs });
    return true;
  }
}
