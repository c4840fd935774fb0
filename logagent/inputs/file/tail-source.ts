import { dirname } from "node:path";
import { type Abortable, untilAborted } from "../../../base/async/abort.ts";
import { sleepUnlessAborted } from "../../../base/async/clock.ts";
import { TimeSlice } from "../../../base/async/slice.ts";
import { errorCode } from "../../../base/errors.ts";
import { isExactlyOnce } from "../../../conf/collect/inputs/file.ts";
import { folderMtimeNs } from "../../files/directory-cache.ts";
import { msOf } from "../../files/times.ts";
import { FINAL_FLUSH } from "../../pipeline/framing/types.ts";
import type { Checkpoint } from "../../state/checkpoints/checkpoint.ts";
import { type Barrier, NO_WATERMARK, type TaskWatermark } from "../barrier.ts";
import { linesOf } from "../missing-lines.ts";
import { type Backlog, UNKNOWN_BACKLOG } from "../stop-goal.ts";
import type { Hint } from "./discovery/hints.ts";
import { CatchUp } from "./reader/catch-up.ts";
import { closeFile } from "./reader/close.ts";
import { FileWatermark } from "./reader/file-watermark.ts";
import { Shipping } from "./reader/ship.ts";
import { Tailer } from "./reader/tailer.ts";
import type { OpenFile } from "./registry/open-file.ts";
import { nextPollMs } from "./registry/poll-schedule.ts";
import type { NameEvidence } from "./scan/name-evidence.ts";
import { Scanner } from "./scan/scanner.ts";
import { isWatchedByName, type Stream } from "./stream/stream.ts";
import type { SourceContext } from "./task/context.ts";
import { Streams } from "./task/streams.ts";
import type { TaskWatches } from "./task/watch-list.ts";

/** The task of a changed or removed entry waits this long for its last reads. */
const LAST_READ_MS = 500;
/** A stopping task waits this long for its last search. */
const LAST_SEARCH_MS = 2_000;

/**
 * Finds the files of one entry, holds them open, and ships their new lines. Only `poll()` starts work, and it never waits for a sink.
 * Shipments run in the background, at most one for each file.
 */
export class TailSource {
  readonly #context: SourceContext;
  readonly shipping: Shipping;
  readonly streams: Streams;
  readonly #scanner: Scanner;
  readonly #tailer: Tailer;
  readonly #watermark: FileWatermark;

  #newestBarrier: Barrier | undefined;
  /** The newest barrier when the last search for one began. */
  #searchedBarrier: Barrier | undefined;
  #withoutFilesSinceMs: number | undefined;
  #pollDuringScan: Promise<void> | undefined;
  #lastSearch: Promise<void> | undefined;
  /** Set when the files are closed. */
  #remainder: Backlog | undefined;
  /** The files without a backlog when the task stopped. */
  #fullyRead: readonly Pick<OpenFile, "checkpoint" | "cursor">[] | undefined;
  readonly #stopping = new AbortController();

  constructor(context: SourceContext, watches?: TaskWatches) {
    this.#context = context;
    this.streams = new Streams(context, watches);
    this.shipping = new Shipping(this.streams);
    this.#watermark = new FileWatermark(this.streams);
    this.#scanner = new Scanner(this.streams);
    this.#tailer = new Tailer(this.shipping, this.#stopping.signal);
  }

  get evidence(): NameEvidence {
    return this.#scanner.evidence;
  }

  get files(): Iterable<OpenFile> {
    return this.streams.files.values();
  }

  get openFiles(): number {
    return this.streams.files.size;
  }

  get archivesAtRest(): number {
    return this.#scanner.planner.archives?.atRest ?? 0;
  }

  /** The time since which scans have found no file, in monotonic milliseconds. Undefined: there is a file, or no scan has run yet. */
  get withoutFilesSinceMs(): number | undefined {
    return this.#withoutFilesSinceMs;
  }

  /** The folders that would show a new file as of the last scan, and then those that would show a copy. */
  get folders(): readonly ReadonlySet<string>[] {
    const usual = this.streams.watched.folders(this.#scanner.planner.folders);
    const renamedTo = this.streams.names.folders;
    return renamedTo.length === 0 ? usual : [...usual, new Set(renamedTo)];
  }

  /** The time of the next poll, in monotonic milliseconds. It is at most POLL_MS after the last one while lines are in flight. */
  get dueMs(): number {
    const mayOpen = this.#scanner.mayOpenMore || this.#scanner.mayOpenArchives;
    const isBusy = this.shipping.topicTurns.isShipping || this.streams.draining.size > 0 || mayOpen;
    const { polledAtMs } = this.#tailer;
    const busyMs = isBusy ? nextPollMs({ grownAtMs: polledAtMs }, polledAtMs) : Number.POSITIVE_INFINITY;
    return Math.min(
      this.#context.timing.nextMs,
      this.streams.polls.firstMs,
      this.streams.quiet.dueMs,
      busyMs,
    );
  }

  /** Whether inotify reports the changes of all its directories, as of the last scan. Otherwise the task is polled. */
  get isWatched(): boolean {
    return this.#scanner.planner.isWatched;
  }

  /** Whether all lines are acknowledged, and an event would report the next write, new file or rotation. */
  get isIdle(): boolean {
    const { quiet, files, draining, polls } = this.streams;
    if (this.#tailer.catchUp !== undefined || draining.size > 0 || quiet.watched.size < files.size)
      return false;
    return polls.firstMs > 0 && !this.#context.timing.isHurried && this.#scanner.planner.waitsForEvents;
  }

  /** Takes a hint about a folder or a file. Returns true if a poll is now due. */
  hint(hint: Hint): boolean {
    const { deps, pacing } = this.#context;
    const nowMs = deps.clock.monotonicMs();
    this.#scanner.evidence.add(hint);
    this.streams.neighbors.add(hint);
    switch (hint.kind) {
      case "content": {
        const files = this.streams.filesAt(hint.path).filter((file) => pacing.written(file, nowMs));
        // A write does not hurry a crowded task, because its next poll is near.
        return pollNow(files) && nowMs >= this.#tailer.crowdedUntilMs;
      }
      case "name": {
        const files = this.streams.filesAt(hint.path);
        const mayBeCopied = pacing.mayBeCopy(hint, files) ? this.#warnOfCopy(dirname(hint.path), nowMs) : [];
        const isPolled = pollNow([...files, ...mayBeCopied]);
        // A program that starts may create the target of a link that exists already.
        const mayBeLog =
          files.length > 0 ||
          this.#withoutFilesSinceMs !== undefined ||
          this.#scanner.planner.pattern.mayMatch(hint.path, hint.isFolder) ||
          (hint.isFolder === true && this.#scanner.planner.folders.has(hint.path));
        return (mayBeLog && this.#hurryScanOf(hint.path, dirname(hint.path))) || isPolled;
      }
      case "overflow":
        this.#context.timing.searchSoon();
        return true;
      case "names": {
        const isPolled = pollNow(this.#warnOfCopy(hint.path, nowMs));
        return this.#hurryScanOf(hint.path, hint.path) || isPolled;
      }
    }
  }

  /** Whether a hint is only about a name that is no log, such as a pod's directory. Its files follow in a moment, and can share its scan. */
  expectsMoreAfter(hint: Hint): boolean {
    const isPollDue = this.streams.polls.firstMs <= this.#context.deps.clock.monotonicMs();
    return hint.kind === "name" && !isPollDue && !this.#scanner.planner.pattern.matches(hint.path);
  }

  /** Updates the folders that logs may be copied to, when the task has its turn. Polls go on meanwhile. Never rejects. */
  async refreshCopyFolders(): Promise<void> {
    const { signal } = this.#stopping;
    try {
      await this.#context.deps.scans.run(() => this.streams.watched.refresh({ signal }), { signal });
    } catch (error) {
      if (!signal.aborted) this.#context.scanFailed("task", error);
    }
  }

  /** Runs the scan and the polls that are due, and starts to ship new lines. */
  async poll(): Promise<void> {
    using _reading = this.#context.flush.reading();
    const { timing, deps } = this.#context;
    const { catchUp } = this.#tailer;
    timing.skipPeriodic(deps.clock.monotonicMs(), () => this.#scanner.planner.waitsForEvents);
    const isScanDue = deps.clock.monotonicMs() >= timing.nextMs;
    if (isScanDue && catchUp?.hasTargets === false) return await this.#findTargets(catchUp);
    const isSearchDue = isScanDue && deps.clock.monotonicMs() >= timing.nextSearchMs;
    try {
      if (isSearchDue && this.#newestBarrier !== this.#watermark.scanned) await this.#findEnds();
      else if (isScanDue) await this.#scan();
      else if (this.#scanner.mayOpenMore) await this.#scanner.openMore(this.#stopping);
      else if (this.#scanner.mayOpenArchives)
        await this.#runAsScan((options) => this.#scanner.openArchives(options));
    } finally {
      // Open files are still read if the scan fails.
      await this.#pollFiles();
    }
  }

  /** Polls the active files during a scan, which may take minutes because it decompresses files. Never rejects. */
  pollDuringScan(): Promise<void> {
    if (!this.#tailer.isScanning) return Promise.resolve();
    this.#pollDuringScan ??= this.#pollFiles()
      .catch((error: unknown) => this.#context.scanFailed("scan", error))
      .finally(() => {
        this.#pollDuringScan = undefined;
      });
    return this.#pollDuringScan;
  }

  /** Resolves when all shipments have ended. All lines that the last poll saw are then delivered. */
  idle(): Promise<void> {
    return this.#tailer.idle();
  }

  /** Ships a file to its end, including an unfinished line or record. */
  shipWhole(file: OpenFile): Promise<void> {
    this.#tailer.ship(file, FINAL_FLUSH);
    return this.idle();
  }

  /** See `InputTask`. The caller polls. */
  catchUp(): Backlog {
    const { deps, timing, flush } = this.#context;
    const goal = deps.stopGoal?.();
    if (goal === undefined || this.#stopping.signal.aborted) return this.#remainder ?? UNKNOWN_BACKLOG;
    if (this.#tailer.catchUp?.goal !== goal) {
      this.#tailer.catchUp = new CatchUp(goal, this.shipping);
      this.#tailer.catchUp.begin();
    }
    if (!this.#tailer.catchUp.hasTargets) timing.hurry();
    flush.hurry();
    return this.#tailer.catchUp.check();
  }

  /** See `InputTask`. The caller polls. */
  watermark(newest: Barrier): TaskWatermark {
    const { timing, flush, deps } = this.#context;
    if (this.#stopping.signal.aborted) return NO_WATERMARK;
    if (newest.isUrgent && newest !== this.#searchedBarrier) timing.searchEarly(deps.clock.monotonicMs());
    this.#newestBarrier = newest;
    const lags = this.#watermark.lags();
    if (newest.isUrgent && lags.length > 0) flush.hurry();
    const { scanned, obstacle } = this.#watermark;
    return { scanned, obstacle, lags, topics: this.shipping.topicTurns.names };
  }

  /**
   * Ships the lines that wait in their files for the flush interval, because no other task may read them. A backlog or a
   * blocked sink delays this only briefly.
   */
  async readWaitingLines({ signal }: Abortable): Promise<void> {
    if (this.#context.pacing.everyMs === undefined || this.#tailer.catchUp !== undefined) return;
    await this.#pollChanged();
    await this.#waitAtMost(LAST_READ_MS, this.idle(), signal);
  }

  /**
   * Searches once more, after `lastPoll`. If that takes too long, `stop()` aborts it. The end of the drain does not, because
   * the search needs no sink, and a stop without it raises a false alarm.
   */
  async searchBeforeStop(lastPoll: Promise<unknown> | undefined): Promise<void> {
    this.#lastSearch = Promise.resolve(lastPoll)
      .then(() => this.#scan())
      .catch((error: unknown) => this.#context.scanFailed("task", error));
    await this.#waitAtMost(LAST_SEARCH_MS, this.#lastSearch);
  }

  /**
   * Saves what inotify has revealed since the last scan. Files that a scan opens from now on only get their checkpoints. Call this
   * before the task gives up its watches, or keeps them for the next one.
   */
  beginStop(): void {
    this.#tailer.lastFiles = new Set(this.streams.files.values());
    this.#scanner.evidence.beforeStop();
  }

  /** Aborts waiting deliveries, and stops reading. Files stay open. */
  async stop(): Promise<void> {
    this.#fullyRead ??= [...this.files]
      .filter((file) => this.#watermark.hasSentAllRecords(file))
      .map(({ checkpoint, cursor }) => ({ checkpoint, cursor }));
    const reason = new Error("the task is stopping");
    this.#stopping.abort(reason);
    for (const { shipment } of this.streams.all) shipment?.abort.abort(reason);
    await this.idle();
    await this.#lastSearch;
  }

  /** Resolves when everything delivered is acknowledged; rejects with the signal's reason. */
  async settled(options: { readonly signal: AbortSignal }): Promise<void> {
    this.#context.flush.hurry();
    const acks = this.streams.all.flatMap(({ cursor }) =>
      cursor === undefined ? [] : [cursor.acks.whenSettled()],
    );
    await untilAborted(Promise.all(acks), options);
  }

  /** Closes every file. Call this after `stop()`. Later acknowledgements move no checkpoint. */
  close(): void {
    const archived = new Set(this.streams.all.filter(hasAllInArchive).map(({ checkpoint }) => checkpoint));
    for (const file of [...this.streams.files.values()]) closeFile(file, this.streams);
    this.#scanner.evidence.afterStop();
    this.#reportUnselectedEnds();
    this.streams.settle();
    this.#remainder ??= this.#tailer.catchUp?.remainder();
    const { entry, deps } = this.#context;
    // The sink keeps lines that are in no file, if an entry still ships their path and the next task won't save them in the disk
    // buffer. With exactly-once delivery it keeps none: their commit would move no checkpoint, and the next task could find the
    // same lines in a copy.
    const { buffer } = deps.registry;
    const isInNoFile = (one: Checkpoint) =>
      one.truncatedBy !== undefined && !archived.has(one) && buffer.copies.endOf(one) < one.seen;
    const isSavedByNextTask = (one: Checkpoint) => buffer.maySaveEnd(one) && buffer.hasRoomForEnd(one);
    const isKept = (one: Checkpoint) =>
      !isExactlyOnce(entry) && isInNoFile(one) && !isSavedByNextTask(one) && deps.owners.selects(one.path);
    const inFlight = [...this.streams.draining].flatMap(({ cursor }) => cursor?.acks ?? []);
    deps.sink.abandon?.({
      topics: this.shipping.topicTurns.names,
      files: inFlight.filter(({ checkpoint }) => !isKept(checkpoint)),
    });
    this.streams.clear();
  }

  async #waitAtMost(ms: number, work: Promise<void>, ...signals: readonly AbortSignal[]): Promise<void> {
    const done = new AbortController();
    const limit = sleepUnlessAborted(this.#context.deps.clock, ms, {
      signal: AbortSignal.any([...signals, done.signal]),
    });
    await Promise.race([work, limit]);
    done.abort(null);
  }

  /** A removed entry owes neither an unfinished line, nor what was written after its last read. */
  #reportUnselectedEnds(): void {
    const { owners, onMissing } = this.#context.deps;
    for (const { checkpoint, cursor } of this.#fullyRead ?? []) {
      const { offset, seen } = checkpoint;
      if (seen <= offset || !cursor.acks.isSettled || owners.shipperOf(checkpoint) !== undefined) continue;
      const cause = "no record yet when its entry was removed";
      onMissing?.({
        ...linesOf(checkpoint),
        fate: "unfinished",
        closesBy: "return",
        ranges: [[offset, seen]],
        cause,
      });
    }
  }

  /** Returns the files that may just have been copied to this folder. A new watch also sends a hint, so the mtime tells when. */
  #warnOfCopy(changed: string, nowMs: number): readonly OpenFile[] {
    const { pacing, deps } = this.#context;
    if (pacing.everyMs === undefined) return [];
    const atMs = nowMs - Math.max(0, deps.clock.wallMs() - msOf(folderMtimeNs(changed) ?? 0n));
    const folders = [changed, ...this.streams.watched.logFoldersOf(changed)];
    return folders.flatMap((folder) => pacing.warn({ folder, atMs }, this.files, nowMs));
  }

  /** Returns false, and does nothing, if the folder is watched only for copies. */
  #hurryScanOf(changed: string, folder: string): boolean {
    if (this.streams.watched.warnsOfCopies(folder) && !this.#scanner.planner.folders.has(folder))
      return false;
    if (this.#withoutFilesSinceMs === undefined || this.isWatched) this.#context.timing.hinted(changed);
    else this.#context.timing.hurry();
    return true;
  }

  /** Call this when a search is due. The first poll lets it see a truncation, and the second compares the files that it has opened. */
  async #findEnds(): Promise<void> {
    const barrier = this.#newestBarrier;
    this.#searchedBarrier = barrier;
    await this.#pollChanged();
    await this.#scan();
    pollNow([...this.files].filter((file) => !file.showsChanges));
    await this.#tailer.pollDue();
    if (barrier !== undefined) this.#watermark.noteEnds(barrier, this.#scanner.doubts);
  }

  async #findTargets(catchUp: CatchUp): Promise<void> {
    this.#context.timing.nextSearchMs = 0;
    await this.#findEnds();
    await this.#pollChanged();
    if (catchUp.goal.kind === "once")
      for (const file of this.files) this.shipping.encodings.checkShipped(file);
    if (this.#stopping.signal.aborted) return;
    catchUp.fixTargets(catchUp.goal.kind === "restart" ? this.#scanner.stalePaths : this.#scanner.doubts);
  }

  async #pollChanged(): Promise<void> {
    const slice = new TimeSlice(this.#context.deps.clock);
    for (const file of this.files) {
      if (file.hasUnread || !file.showsChanges || file.hasChanged()) pollNow([file]);
      if (slice.isOver) await slice.yieldTurn();
    }
    await this.#tailer.pollDue();
  }

  async #pollFiles(): Promise<void> {
    if (this.#context.deps.clock.monotonicMs() >= this.streams.quiet.dueMs)
      await this.streams.quiet.sweepDue();
    await this.#tailer.pollDue();
  }

  async #scan(): Promise<void> {
    const { clock } = this.#context.deps;
    await this.#runAsScan(async (options) => {
      const [beganAtMs, cpuBeforeMs = 0] = [clock.monotonicMs(), clock.cpuMs?.()];
      try {
        await this.#scanner.scan(options);
      } finally {
        const endedAtMs = clock.monotonicMs();
        const cpuMs = clock.cpuMs && clock.cpuMs() - cpuBeforeMs;
        const isStale = this.#scanner.stalePaths.length > 0;
        this.#context.timing.scanned({ beganAtMs, endedAtMs, cpuMs, isStale });
      }
      this.#context.problems.clear("scan");
    });
  }

  /** Runs `work` when the task has its turn, and polls the active files meanwhile. Does nothing if the task stops first. */
  async #runAsScan(work: (options: Abortable) => Promise<void>): Promise<void> {
    const { clock, scans } = this.#context.deps;
    const { signal } = this.#stopping;
    this.#tailer.scanStarted();
    try {
      await scans.run(() => work({ signal }), { signal, isLarge: this.#scanner.planner.isLarge });
    } catch (error) {
      if (signal.aborted) return;
      if (errorCode(error) === undefined) throw error;
      this.#context.scanFailed("scan", error);
    } finally {
      while (this.#pollDuringScan !== undefined) await this.#pollDuringScan;
      this.#tailer.scanEnded();
    }
    this.#context.refusedLines.clearIfOver();
    const hasFiles = this.openFiles > 0 || this.streams.all.some(isWatchedByName) || this.archivesAtRest > 0;
    this.#withoutFilesSinceMs = hasFiles ? undefined : (this.#withoutFilesSinceMs ?? clock.monotonicMs());
  }
}

function hasAllInArchive({ checkpoint, location, hasSentPastArchive }: Stream): boolean {
  return location === "archived" && checkpoint?.archiveKey !== undefined && !hasSentPastArchive;
}

/** Makes the files due, except those that wait to retry a read. Returns whether any is due. */
function pollNow(files: readonly OpenFile[]): boolean {
  const readable = files.filter((file) => file.failedReads === 0);
  for (const file of readable) file.pollAt(0);
  return readable.length > 0;
}
