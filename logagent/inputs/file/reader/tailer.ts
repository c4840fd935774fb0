import { setImmediate as nextTurn } from "node:timers/promises";
import { doubledMs } from "../../../../base/async/backoff.ts";
import { TimeSlice } from "../../../../base/async/slice.ts";
import { errorCode, errorMessage, unlessSystemError } from "../../../../base/errors.ts";
import { problem } from "../../../../conf/diagnostics/problems.ts";
import { isCompressed } from "../../../files/decompress.ts";
import { isOpenSystemBinary } from "../../../files/system-binaries.ts";
import { FINAL_FLUSH, type Flush, NO_FLUSH, STOP_FLUSH } from "../../../pipeline/framing/types.ts";
import { flushDue, timeoutsOfFile } from "../../../pipeline/rules/flush-timeouts.ts";
import { RULE_WORKER_FAILED } from "../../../pipeline/scheduling/rule-workers.ts";
import { wasCreatedOffline } from "../../../state/checkpoints/checkpoint.ts";
import { SMALL_CHUNK_BYTES } from "../../shared/chunk-pool.ts";
import { OpenFile } from "../registry/open-file.ts";
import { nextPollMs, POLL_IDLE_AFTER_MS, POLL_MS } from "../registry/poll-schedule.ts";
import { neverAtPathMs } from "../stream/blind-window.ts";
import { isIdle } from "../stream/idle-rule.ts";
import type { ShipmentState, Stream } from "../stream/stream.ts";
import type { SourceContext } from "../task/context.ts";
import { noteBacklog, reportDeselected } from "../task/deselected-backlog.ts";
import { giveUpOnMetadata, hasMetadataWaitExpired } from "../task/missing-metadata.ts";
import { IN_FULL_MS } from "../task/quiet-files.ts";
import type { Streams } from "../task/streams.ts";
import type { CatchUp } from "./catch-up.ts";
import { checkContent, observeEnd, ROTATE_QUIET_MS, replaceStream } from "./check-content.ts";
import {
  closeEvicted,
  closeFile,
  discardFile,
  evict,
  moveToBuffer,
  updateFinalFlushAtMs,
  yieldDescriptor,
} from "./close.ts";
import type { Shipment } from "./read-chunk.ts";
import { closeLeaving } from "./renamed-to-entry.ts";
import { hasUnsettledWrite } from "./same-size-write.ts";
import { type Shipping, shipFile } from "./ship.ts";

/** A rotated file that is unreadable, or keeps growing, delays its successor by at most this long. */
export const ROTATE_WAIT_MAX_MS = 60_000;
/** A rotated file stays open until it has not grown for this long. */
export const LINGER_MS = 60_000;
/** An unreadable file is retried after this delay, which doubles up to the maximum. */
export const READ_RETRY_MS = 1_000;
export const READ_RETRY_MAX_MS = 30_000;
/** A task is crowded while one round of polls finds new bytes in this many files that are read at once. */
export const CROWD_FILES_MIN = 16;
/** A job's output is kept in memory once its log has not grown for this long. A healthy sink normally acknowledges it sooner. */
const BACKLOG_AFTER_MS = 2_000;
/** The prefix of the subject of a read problem. */
export const ABOUT_READ = "read of ";

/** Polls the open files of a task, ships their new lines, and closes them when they are done. Times are monotonic. */
export class Tailer {
  polledAtMs = 0;
  /** Until this time, an early poll of one file gains little and costs an extra batch. */
  crowdedUntilMs = 0;
  /** Set when the agent is about to exit. */
  catchUp: CatchUp | undefined;
  /** Set when the task begins to stop. Only these files are shipped: a new config may have other rules for the rest. */
  lastFiles: ReadonlySet<OpenFile> | undefined;
  /** While a scan runs: the files that were polled meanwhile. */
  #polledDuringScan: Set<OpenFile> | undefined;
  readonly #context: SourceContext;
  readonly #streams: Streams;
  readonly #shipping: Shipping;
  /** Aborted when the task stops. */
  readonly #signal: AbortSignal;
  readonly #seriesSlice: TimeSlice;
  /** Reused, because a new controller costs more than reading a few lines. */
  #spareAbort: AbortController | undefined;
  readonly #running = new Set<Promise<void>>();
  readonly #warnedLate = new WeakSet<OpenFile>();

  constructor(shipping: Shipping, signal: AbortSignal) {
    this.#streams = shipping.streams;
    this.#context = shipping.context;
    this.#shipping = shipping;
    this.#signal = signal;
    this.#seriesSlice = new TimeSlice(shipping.context.deps.clock);
  }

  get isScanning(): boolean {
    return this.#polledDuringScan !== undefined;
  }

  /** A scan compares open files and adds streams. Until it ends, no file is closed, and only those in order are read. */
  scanStarted(): void {
    this.#polledDuringScan = new Set();
  }

  /** The scan may have found a file larger than a poll during it did, so those files are due again. */
  scanEnded(): void {
    const nowMs = this.#context.deps.clock.monotonicMs();
    for (const file of this.#polledDuringScan ?? []) file.pollAt(nowMs);
    this.#polledDuringScan = undefined;
  }

  /** Polls the files that are due, and touches no others: a task may have thousands. */
  async pollDue(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#shipping.pollsEnded = promise;
    try {
      await this.#pollDue();
    } finally {
      resolve();
    }
  }

  async #pollDue(): Promise<void> {
    const { clock, registry } = this.#context.deps;
    const { pacing } = this.#context;
    const { polls } = this.#streams;
    const slice = new TimeSlice(clock);
    let nowMs = clock.monotonicMs();
    this.polledAtMs = nowMs;
    if (this.#signal.aborted) return;
    registry.descriptors.makeRoom(nowMs);
    registry.overwrites.tick(nowMs);
    const evicted = this.isScanning ? undefined : this.#closeUnwanted(nowMs);
    let grown = 0;
    for (const file of polls.due(nowMs)) {
      if (this.#signal.aborted) return;
      if (this.#keepsLingering(file, nowMs)) continue;
      if (polls.isDue(file, nowMs) && evicted?.has(file) !== true) this.#follow(file, nowMs);
      if (file.grownAtMs === nowMs && (pacing.everyMs === undefined || pacing.mayBeTruncated(file, nowMs)))
        grown += 1;
      // Let the shipment run first, so that its chunk is free for the next file.
      if (file.stream.shipment !== undefined) await afterMicrotasks();
      if (!slice.isOver && !this.#waitsAloneForRules(file)) continue;
      await slice.yieldTurn();
      nowMs = clock.monotonicMs();
    }
    if (grown >= CROWD_FILES_MIN) this.crowdedUntilMs = nowMs + 2 * POLL_MS;
    this.#shipping.topicTurns.abortStuck(nowMs);
    // A truncated stream has no file to poll, but its delivery may still be waiting.
    for (const stream of this.#streams.draining) abortIfLeaving(stream);
    this.#streams.settle();
  }

  /**
   * Whether the rules have used up their time slice, and only this file waits for the next one. Each further file would hold a
   * chunk and wait for a turn of its own. Polls don't wait for a backlog, which has more or larger chunks.
   */
  #waitsAloneForRules({ stream: { shipment } }: OpenFile): boolean {
    const isRead = shipment !== undefined && shipment.chunkTo > 0 && shipment.deliveringSinceMs === undefined;
    return isRead && this.#shipping.chunkQuota.heldBytes === SMALL_CHUNK_BYTES;
  }

  /** Starts shipping a file to its end. `flush` says whether to include an unfinished last line or record. */
  ship(file: OpenFile, flush: Flush): void {
    if (this.#signal.aborted || this.lastFiles?.has(file) === false || file.usage === "copied over") return;
    if (!this.#shipping.topicTurns.mayShip(file)) return;
    const { stream, checkpoint, cursor } = file;
    if (stream.state === "lingering") this.#warnLate(file);
    if (checkpoint.writes !== "expected" && !file.isDecompressed)
      this.#streams.dispatch(checkpoint, { kind: "inUse" });
    const abort = this.#spareAbort ?? new AbortController();
    this.#spareAbort = undefined;
    const shipment = {
      file,
      stream,
      checkpoint,
      cursor,
      flush,
      abort,
      chunkTo: 0,
      deliveringSinceMs: undefined,
    };
    stream.shipment = shipment;
    const { settings, deps } = this.#context;
    // A file's lines are safe only while it is open or has a path, so they don't wait for optional metadata otherwise.
    const mayWait = !file.isDeleted && deps.registry.descriptors.hasRoomFor(1);
    settings.refresh(checkpoint, {
      offset: cursor.offset,
      hasLinesInFlight: !cursor.acks.isSettled,
      mayWait,
    });
    reportDeselected(file, this.#context);
    this.#shipping.topicTurns.began(shipment);
    const running = this.#shipToEnd(shipment).finally(() => this.#running.delete(running));
    this.#running.add(running);
  }

  /** Resolves when no shipment is running. */
  async idle(): Promise<void> {
    while (this.#running.size > 0) await Promise.all(this.#running);
  }

  /** A host with short-lived pods has hundreds of abandoned files. Their poll is one stat. */
  #keepsLingering(file: OpenFile, nowMs: number): boolean {
    const { sinceMs } = file.stream;
    if (!file.isDeleted || nowMs - sinceMs >= LINGER_MS || this.#streams.polls.isDue(file, 0)) return false;
    if (!file.isAbandoned || file.hasChanged()) return false;
    file.pollAt(this.#context.pacing.polled(file, nowMs));
    return true;
  }

  /** Handles a file, and then the files of its series that waited for it. */
  #follow(first: OpenFile, nowMs: number): void {
    for (let file: OpenFile | undefined = first; file !== undefined; file = this.#nextInSeries(file)) {
      if (this.isScanning && !this.#isInOrder(file)) {
        this.#postpone(file);
        return;
      }
      const isReadable = this.#poll(file, nowMs);
      const { shipment } = file.stream;
      if (shipment !== undefined) this.#interrupt(file, shipment);
      else if (mustYield(file) && (this.isScanning || yieldDescriptor(file, this.#streams))) return;
      else if (isReadable) this.#advance(file, nowMs);
      else if (isOverdue(file, nowMs)) this.#linger(file, nowMs);
      if (!file.stream.isOpen) return;
      const isRead = !file.hasUnread && file.stream.shipment === undefined;
      if (isReadable && file.showsChanges) this.#prepareForOverwrite(file, { isRead, nowMs });
      if (!isRead) return;
      this.#leaveToSweeps(file, nowMs);
    }
  }

  /** Whether it is an active file that stays with this task, and is behind no file that a scan has yet to open or link. */
  #isInOrder(file: OpenFile): boolean {
    const { stream } = file;
    if (!stream.isActive || stream.isLeaving || this.#streams.series.isWaiting(file)) return false;
    return !stream.path.hasOlder(stream, ({ state }) => state === "queued" || state === "pending");
  }

  /** A file that waits in its series is not due until the scan ends. Otherwise each round would visit thousands. */
  #postpone(file: OpenFile): void {
    if (!this.#streams.series.isWaiting(file)) return;
    file.pollAt(Number.POSITIVE_INFINITY);
    this.#polledDuringScan?.add(file);
  }

  /** Returns false if the file is unreadable. */
  #poll(file: OpenFile, nowMs: number): boolean {
    const streams = this.#streams;
    const { pacing } = this.#context;
    streams.quiet.delete(file);
    const hadUnread = file.hasUnread;
    try {
      const wasDeleted = file.stream.location === "unlinked";
      const wasSilent = pacing.isSilent(file, nowMs);
      const poll = file.poll(nowMs);
      if (wasDeleted && file.size > poll.sizeBefore)
        streams.dispatch(file.checkpoint, { kind: "lateWrite", atMs: file.mtimeMs });
      if (wasSilent && file.size !== poll.sizeBefore && this.#pollsReplaceWatch(file, nowMs))
        pacing.resumed(file, nowMs);
      streams.watched.polled(file, { atMs: nowMs, isWide: streams.isWide });
      file.pollAt(
        this.#pollsReplaceWatch(file, nowMs) ? nextPollMs(file, nowMs) : pacing.polled(file, nowMs),
      );
      if (file.size > poll.sizeBefore) streams.watched.grown(file, nowMs);
      this.#polledDuringScan?.add(file);
      // A write can show that the previous file of the series has ended.
      if (file.size !== poll.sizeBefore) streams.quiet.wake(streams.series.before(file));
      this.#context.deps.registry.polled(file);
      const hasWaited = poll.sizeBefore > file.cursor.readTo || !file.cursor.acks.isSettled;
      checkContent(file, poll, streams);
      if (poll.touched) this.#context.deps.registry.overwrites.unwatch(file);
      if (hasWaited) noteBacklog(file, streams);
    } catch (error) {
      // A bug says nothing about the file, so it changes no checkpoint.
      if (errorCode(error) === undefined) file.pollFailed();
      else streams.pollFailed(file);
      this.#failed(file, error);
      return false;
    }
    const isShipping = file.stream.shipment !== undefined;
    if (!isShipping && file.failedReads > 0 && !file.hasUnread) this.#recovered(file);
    // Such bytes may wait for a whole outage, as when another file retries their topic.
    const isHeldUp = hadUnread || (file.hasUnread && this.#waitsForTopic(file));
    if (isShipping || isHeldUp || mustYield(file)) this.#observeEnd(file);
    return true;
  }

  /** Whether the file got no watch, and is polled as with an interval of 0. A wide task may have thousands of idle ones. */
  #pollsReplaceWatch(file: OpenFile, nowMs: number): boolean {
    const { isWide, watched } = this.#streams;
    const isRecent = file.grownAtMs > file.openedAtMs && nowMs - file.grownAtMs <= POLL_IDLE_AFTER_MS;
    return (!isWide || isRecent) && watched.lacksWatch(file);
  }

  /** Aborts a shipment that blocks others. If its topic accepts lines, it stops by itself after its chunk. */
  #interrupt(file: OpenFile, { abort }: ShipmentState): void {
    abortIfLeaving(file.stream);
    if (this.#context.settings.isStale(file.checkpoint))
      abort.abort(new Error("the file's metadata has changed"));
    if (file.givesWaySinceMs !== undefined && this.#waitsForTopic(file))
      abort.abort(new Error("another file is waiting to be opened"));
  }

  /** A file that was empty when it was opened may turn out to be a binary, or an archive under a temporary name. */
  #hasNoLines({ stream, cursor, fd }: OpenFile): boolean {
    if (isOpenSystemBinary(stream.logPath, fd, this.#context.openLimits)) return true;
    return cursor.offset === 0 && unlessSystemError(() => isCompressed(fd)) === true;
  }

  #advance(file: OpenFile, nowMs: number): void {
    const streams = this.#streams;
    const { stream, cursor } = file;
    if (file.usage === "copied over" || (file.size > cursor.offset && this.#hasNoLines(file))) {
      if (cursor.acks.isSettled && !this.isScanning) discardFile(file, streams);
    } else if (stream.isLeaving) {
      // The next task must find the oldest file first.
      if (cursor.acks.isSettled && streams.filesAt(stream.logPath)[0] === file) closeLeaving(file, streams);
    } else if (file.size > cursor.offset && this.#context.settings.lacksMetadata(file.checkpoint)) {
      if (hasMetadataWaitExpired(file, streams, nowMs)) giveUpOnMetadata(file, streams);
      else this.#observeEnd(file);
    } else if (file.hasUnread) {
      if (isOverdue(file, nowMs)) this.#linger(file, nowMs);
      const hasTurn = mayRead(file, nowMs) && streams.series.mayRead(file, nowMs) && !cursor.isPaused(nowMs);
      // A file that was just reopened reads its unfinished end twice. A third read may come after its turn.
      const isReread = stream.isActive && cursor.caughtUpAtMs >= file.grownAtMs;
      if (!hasTurn) this.#observeEnd(file);
      else if ((isReread || this.catchUp?.isOverdue(file, nowMs)) && this.#dueFlush(file, nowMs))
        this.#flush(file, nowMs);
      else this.ship(file, NO_FLUSH);
    } else if (stream.isActive) this.#flush(file, nowMs);
    else if (stream.state === "lingering" || mayRead(file, nowMs)) this.#finishRotated(file, nowMs);
  }

  /** Ships the unfinished line or record at the end of an active file once its timeout has expired. */
  #flush(file: OpenFile, nowMs: number): void {
    const { cursor, grownAtMs } = file;
    const flush = this.#dueFlush(file, nowMs);
    if (flush === undefined || !mayRead(file, nowMs)) return;
    this.ship(file, flush);
    if (file.stream.shipment !== undefined) cursor.flushed = { grownAtMs, flush };
  }

  /** Undefined unless a timeout of the file's unfinished line or record has expired since it was last flushed. */
  #dueFlush(file: OpenFile, nowMs: number): Flush | undefined {
    const { size, cursor, checkpoint, grownAtMs, flushed } = file;
    if (size === cursor.offset) return undefined;
    if (this.catchUp?.endsRecordOf(file, nowMs)) return flushed.final ? undefined : STOP_FLUSH;
    const timeouts = timeoutsOfFile(this.#context.settings.rulesOf(checkpoint), checkpoint.path);
    if (timeouts.partialLineTimeoutMs === undefined && nowMs >= updateFinalFlushAtMs(file, this.#streams))
      return flushed.final ? undefined : STOP_FLUSH;
    const flush = flushDue(timeouts, nowMs - grownAtMs);
    return flush.partialLine === flushed.partialLine && flush.group === flushed.group ? undefined : flush;
  }

  #finishRotated(file: OpenFile, nowMs: number): void {
    const next = nextForRotated(file, nowMs, this.#streams);
    if (next === "flush") this.ship(file, FINAL_FLUSH);
    if (next === "linger") this.#linger(file, nowMs);
    // If it is deleted while no agent runs, the next run reports no loss.
    if (file.stream.state === "lingering" && file.checkpoint.writes === "expected")
      this.#streams.dispatch(file.checkpoint, { kind: "ended" });
    if (next === "close") closeFile(file, this.#streams, file.stamp());
  }

  /** Lets the next stream of the path proceed. */
  #linger(file: OpenFile, nowMs: number): void {
    const { stream } = file;
    if (stream.state !== "reading" || stream.isActive || !mayRead(file, nowMs)) return;
    stream.become("lingering", nowMs);
    // A deleted file stays open for late writes, so another poll would have nothing to do.
    for (const other of this.#streams.filesAt(stream.logPath))
      if (other !== file || !file.isDeleted) other.pollAt(0);
  }

  /** A job may start a log over that has stopped growing. Watches for that, and keeps the lines that wait for the sink. */
  #prepareForOverwrite(
    file: OpenFile,
    { isRead, nowMs }: { readonly isRead: boolean; readonly nowMs: number },
  ): void {
    const { pacing, deps } = this.#context;
    const { overwrites, buffer } = deps.registry;
    const { checkpoint, cursor } = file;
    if (!pacing.isPlainLog(file)) {
      overwrites.unwatch(file);
      buffer.ends.endBacklog(checkpoint);
      return;
    }
    const isShipped = isRead && cursor.acks.isSettled;
    const isAtRisk = !isShipped && this.#mayBeWaitingRun(file, nowMs);
    if (isRead || isAtRisk) overwrites.watch(file, { isIdle: isIdle(checkpoint, deps.clock.wallMs()) });
    if (isShipped) buffer.ends.endBacklog(checkpoint);
    else if (isAtRisk && buffer.isOn) buffer.ends.keepBacklog(file);
  }

  /** Any log may be a job's first run. But reading every file twice would slow down an agent that is only catching up. */
  #mayBeWaitingRun(file: OpenFile, nowMs: number): boolean {
    if (nowMs - file.grownAtMs < BACKLOG_AFTER_MS) return false;
    return file.checkpoint.followsTruncation === true || this.#waitsForTopic(file);
  }

  #waitsForTopic({ checkpoint }: OpenFile): boolean {
    const { settings, entry } = this.#context;
    return this.#shipping.topicTurns.isWaiting(settings.topicOf(checkpoint) ?? entry.topic);
  }

  /** A quiet file is polled only rarely if it has a watch, or if its task is wide and so has the cheaper sweeps. */
  #leaveToSweeps(file: OpenFile, nowMs: number): void {
    const { isWide, polls, series, quiet, watched } = this.#streams;
    if (this.#context.pacing.isSilent(file, nowMs) && !hasUnsettledWrite(file)) watched.verifyOnce(file);
    if (!file.isQuiet || polls.isDue(file, nowMs) || series.isWaiting(file)) return;
    if (!quiet.addWatched(file, nowMs)) {
      if (!isWide || this.#context.pacing.outpacesSweeps(file, nowMs) || this.#pollsReplaceWatch(file, nowMs))
        return;
      quiet.addPolled(file, nowMs);
    }
    const fullMs = Math.min(nextPollMs(file, nowMs) + IN_FULL_MS, watched.watchDueMs(file, nowMs));
    file.pollAt(fullMs);
  }

  #warnLate(file: OpenFile): void {
    const { checkpoint, stream } = file;
    if (this.#warnedLate.has(file) || this.#streams.filesAt(stream.logPath).at(-1) === file) return;
    this.#warnedLate.add(file);
    this.#context.logger.warn(
      { path: checkpoint.path, file: checkpoint.id },
      "rotated file is growing again; its lines may be out of order with those of the newer file",
    );
  }

  async #shipToEnd(shipment: Shipment): Promise<void> {
    const { clock } = this.#context.deps;
    const { file, stream, checkpoint, cursor } = shipment;
    const { offset } = cursor;
    try {
      const end = await shipFile(shipment, this.#shipping);
      if (file.stream === stream) {
        // A shipment may be stopped before its first read.
        if (end !== "stopped" || cursor.offset > offset) this.#recovered(file);
        if (end === "stopped") cursor.flushed = undefined;
        if (end === "at end") cursor.caughtUp(clock.monotonicMs());
        // A file that was reopened for its timeout must not wait for its next poll, which may come after its turn.
        if (end === "at end" && stream.isActive && this.#dueFlush(file, clock.monotonicMs())) file.pollAt(0);
        // The disk buffer may hold hundreds of a job's runs, and each waits for the one before it.
        const isFinal = shipment.flush.final || (file.isBuffered && cursor.offset === file.size);
        if (end === "at end" && isFinal) this.#linger(file, clock.monotonicMs());
        if (end === "replaced") replaceStream(file, "rewritten in place", this.#streams);
      }
    } catch (error) {
      if (file.stream === stream) this.#failed(file, error);
      else if (errorCode(error) === undefined) this.#reportFailure(file, error);
    } finally {
      stream.shipment = undefined;
      this.#shipping.topicTurns.ended(shipment);
      if (!shipment.abort.signal.aborted) this.#spareAbort = shipment.abort;
    }
    if (file.stream === stream) {
      if (!file.hasUnread) await this.#passTurn(file);
      return;
    }
    // The loss record left out the chunk in memory. Its unfinished line is lost too.
    if (stream.location === "done")
      this.#streams.dispatch(checkpoint, { kind: "searchEnded", sentTo: stream.sentTo });
    file.pollAt(0);
  }

  #nextInSeries(file: OpenFile): OpenFile | undefined {
    const { series, polls } = this.#streams;
    const nowMs = this.#context.deps.clock.monotonicMs();
    const end = series.endOf(file, nowMs);
    if (end !== undefined) this.#streams.dispatch(file.checkpoint, { kind: "ended", ...end });
    const next = series.reachedEnd(file, nowMs);
    // New files wait for the same poll, so that they share one write of their IDs.
    return next?.awaitsFirstPoll === true && !polls.isDue(next, nowMs) ? undefined : next;
  }

  #nextToRead(file: OpenFile): OpenFile | undefined {
    if (!this.#streams.polls.isDue(file, 0)) return this.#nextInSeries(file);
    // The file may have grown since it was read, and its next poll will tell. A stop has no time for a tick per flush.
    return this.catchUp && this.#dueFlush(file, this.#context.deps.clock.monotonicMs()) && file;
  }

  /** Thousands of files in a series may wait for each other, so the next one does not wait for its poll. */
  async #passTurn(file: OpenFile): Promise<void> {
    const next = this.#nextToRead(file);
    if (next === undefined) return;
    // With one file per turn of the event loop, polling the waiting files would take nearly all the time.
    if (!this.#streams.isWide) await nextTurn();
    else if (this.#seriesSlice.isOver) await this.#seriesSlice.yieldTurn();
    if (this.#streams.files.get(next.stream) === next && !this.#signal.aborted)
      this.#follow(next, this.#context.deps.clock.monotonicMs());
  }

  /**
   * Closes this task's deleted files that exceed the limit on disk space, or that are in the disk buffer and no longer
   * grow, and the files of volumes that are to be unmounted. Returns the files that must not ship again.
   */
  #closeUnwanted(nowMs: number): ReadonlySet<object> {
    const { deleted, buffer, evicted } = this.#context.deps.registry;
    const files = new Set<object>();
    const close = (file: OpenFile, how: typeof evict) => {
      if (this.#streams.files.get(file.stream) !== file) return;
      files.add(file);
      const { shipment } = file.stream;
      if (shipment === undefined) how(file, this.#streams);
      else shipment.abort.abort(new Error("the file has to be closed"));
    };
    for (const file of deleted.mustGo())
      if (file instanceof OpenFile && !buffer.requestCopy(file)) close(file, evict);
    for (const [file, sinceMs] of buffer.copied()) {
      const isQuiet = nowMs - Math.max(sinceMs, file.grownAtMs) >= LINGER_MS;
      if (isQuiet && !mayHaveMore(file)) close(file, moveToBuffer);
    }
    for (const file of [...evicted]) {
      const { eviction, stream } = file;
      if (this.#streams.files.get(stream) !== file) continue;
      if (eviction?.kind === "unmount") {
        this.#poll(file, nowMs);
        if (!file.isShipped && (nowMs < eviction.dueMs || this.#awaitsCopy(file))) {
          // The writer has exited, so its last line is complete.
          if (file.stream.shipment === undefined && file.size > file.cursor.offset && mayRead(file, nowMs))
            this.ship(file, FINAL_FLUSH);
          continue;
        }
      }
      close(file, closeEvicted);
    }
    return files;
  }

  /** Requests a copy of a file whose eviction is due. Returns true while that copy is still to come. */
  #awaitsCopy(file: OpenFile): boolean {
    const { buffer } = this.#context.deps.registry;
    file.sizeWhenDue ??= file.size;
    const savedTo = Math.max(file.checkpoint.offset, buffer.copies.endOf(file.checkpoint));
    return savedTo < file.sizeWhenDue && buffer.requestCopy(file);
  }

  #observeEnd(file: OpenFile): void {
    try {
      observeEnd(file.fd, file.size, file.checkpoint, this.#streams);
    } catch (error) {
      this.#failed(file, error);
    }
  }

  /** A poll, read or delivery failed. The file is retried at the same offset for as long as it takes, and blocks no other. */
  #failed(file: OpenFile, error: unknown): void {
    this.#reportFailure(file, error);
    const { cursor, failedReads, stream } = file;
    cursor.rewind();
    cursor.flushed = undefined;
    const nowMs = this.#context.deps.clock.monotonicMs();
    const retryMs = nowMs + doubledMs(failedReads, { baseMs: READ_RETRY_MS, maxMs: READ_RETRY_MAX_MS });
    const overdueMs = stream.movedAtMs === undefined ? retryMs : stream.movedAtMs + ROTATE_WAIT_MAX_MS;
    file.pollAt(overdueMs > nowMs ? Math.min(retryMs, overdueMs) : retryMs);
    file.failedReads += 1;
  }

  /** An error without a code is a bug, and is logged with its stack. */
  #reportFailure({ stream }: OpenFile, error: unknown): void {
    const { problems } = this.#context;
    const about = aboutRead(stream);
    const params = { path: stream.logPath, reason: errorMessage(error) };
    if (errorCode(error) === undefined) problems.set(about, problem("internal-error", params), error);
    else if (errorCode(error) === RULE_WORKER_FAILED)
      problems.set(about, problem("rule-worker-failed", params));
    else problems.set(about, problem("file-read-failed", { ...params, offset: stream.cursor?.offset ?? 0 }));
  }

  #recovered(file: OpenFile): void {
    const { problems } = this.#context;
    if (file.failedReads > 0) problems.clear(aboutRead(file.stream));
    file.failedReads = 0;
    // The path has a problem while its lines wait for a topic.
    problems.clear(file.stream.logPath);
  }
}

/** The subject of a read problem. Each file has its own, so a healthy file never clears the problem of another. */
export function aboutRead({ logPath, key }: Stream): string {
  return `${ABOUT_READ}${logPath} (${key})`;
}

/** Whether a deleted file may have lines that its copy in the disk buffer lacks. */
function mayHaveMore(file: OpenFile): boolean {
  const { checkpoint, failedReads } = file;
  // The next session may find that `from: end` should not have skipped its start.
  const maySkipLines = checkpoint.offset > 0 && wasCreatedOffline(checkpoint);
  return checkpoint.mayHaveWriter === true || failedReads > 0 || maySkipLines || file.hasGrown();
}

function mayRead({ stream }: OpenFile, nowMs: number): boolean {
  return stream.path.mayRead(stream, nowMs);
}

function mustYield({ stream, givesWaySinceMs }: OpenFile): boolean {
  return givesWaySinceMs !== undefined || stream.path.mustYield(stream);
}

/** The next step for a rotated file without unread bytes. Its unfinished last line is flushed once the file is quiet. */
function nextForRotated(
  file: OpenFile,
  nowMs: number,
  streams: Streams,
): "wait" | "flush" | "linger" | "close" {
  const { state, sinceMs, movedAtMs = nowMs } = file.stream;
  const { checkpoint, grownAtMs, isDecompressed } = file;
  const hasUnfinishedLine = file.size > file.cursor.offset;
  if (state === "lingering") {
    if (hasUnfinishedLine) return nowMs - grownAtMs >= ROTATE_QUIET_MS ? "flush" : "wait";
    // A search finds late writes to a copy, or to a file that was rotated unseen.
    const mayGrow = !isDecompressed && (file.isDeleted || checkpoint.leftAtMs !== neverAtPathMs(checkpoint));
    return file.isShipped && (!mayGrow || nowMs - Math.max(sinceMs, grownAtMs) >= LINGER_MS)
      ? "close"
      : "wait";
  }
  const isQuiet =
    isDecompressed || nowMs - Math.max(grownAtMs, movedAtMs) >= ROTATE_QUIET_MS || isLongQuiet(file, streams);
  if (!isQuiet && nowMs - Math.max(movedAtMs, sinceMs) < ROTATE_WAIT_MAX_MS) return "wait";
  return hasUnfinishedLine ? "flush" : "linger";
}

/** Whether the file times show that the writer moved on long ago, as after a restart. They all come from one clock. */
function isLongQuiet({ stream, mtimeMs, paddedTo }: OpenFile, { files }: Streams): boolean {
  const newer = stream.path.streams.slice(stream.path.streams.indexOf(stream) + 1);
  const leftByMs = newer.find(({ age }) => age.createdMs !== 0)?.age.createdMs;
  // Writes through mmap may not update the mtime.
  if (leftByMs === undefined || paddedTo !== undefined) return false;
  const quietMs = Math.max(mtimeMs, leftByMs) + ROTATE_QUIET_MS;
  return newer.some((one) => (files.get(one)?.mtimeMs ?? one.age.writtenMs) >= quietMs);
}

/** Whether a rotated file has delayed its successor too long, by growing or being unreadable. A backlog does not count. */
function isOverdue(
  { stream: { movedAtMs }, cursor, failedReads, grownAtMs, openedAtMs }: OpenFile,
  nowMs: number,
): boolean {
  if (movedAtMs === undefined || nowMs - movedAtMs < ROTATE_WAIT_MAX_MS) return false;
  if (failedReads > 0) return true;
  // Neither rereading an unfinished line nor opening a copy of the file is growth.
  const hasGrownAgain = grownAtMs > openedAtMs && grownAtMs >= cursor.caughtUpAtMs;
  return cursor.caughtUpAtMs >= movedAtMs && hasGrownAgain;
}

/** Node runs a tick only after the pending microtasks. */
function afterMicrotasks(): Promise<void> {
  return new Promise((resolve) => process.nextTick(resolve));
}

function abortIfLeaving({ isLeaving, shipment }: Stream): void {
  if (isLeaving) shipment?.abort.abort(new Error("another entry ships the file"));
}
