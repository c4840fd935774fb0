import { setImmediate as nextTurn } from "node:timers/promises";
import { TimeSlice } from "../../../../base/async/slice.ts";
import { FINAL_FLUSH, type Flush, NO_FLUSH } from "../../../pipeline/framing/types.ts";
import { flushDue, timeoutsOfFile } from "../../../pipeline/rules/flush-timeouts.ts";
import { topicOfFile } from "../../../pipeline/rules/path-variables.ts";
import type { SourceContext } from "../context/source-context.ts";
import type { HeldFiles } from "../held/held-files.ts";
import { LOOK_MS, nextLookMs } from "../held/look-times.ts";
import { type Shipment, TailedFile } from "../held/tailed-file.ts";
import { followContent, replaceContent, takeReplacement } from "../losses/content-change.ts";
import { lookFailed, readFailed, readWorked } from "../losses/read-trouble.ts";
import { rememberUnread } from "../losses/unread.ts";
import { type ShipOptions, shipFile } from "../reading/ship-file.ts";
import type { Shipping } from "../reading/shipping.ts";
import { closeFile, giveUp, stepAside } from "./closing.ts";
import { isOverdue, nextForRotated } from "./rotation.ts";

/** A task is crowded while one round of looks finds at least this many files with new bytes. */
export const CROWD_FILES_MIN = 16;

/** Follows the open files of a task: looks at them, ships their new lines, and closes them when they are done. */
export class Following {
  /** Monotonic milliseconds. */
  lookedAtMs = 0;
  /** Until this time an early look at one file gains little, and costs an extra batch. */
  crowdedUntilMs = 0;
  /** While a scan runs: the files that were looked at meanwhile. */
  #lookedDuringScan: Set<TailedFile> | undefined;
  readonly #context: SourceContext;
  readonly #held: HeldFiles;
  readonly #shipping: Shipping;
  /** The task stops. */
  readonly #signal: AbortSignal;
  readonly #seriesSlice: TimeSlice;
  /** The last shipment did not use this controller. A new one costs more than reading a few lines. */
  #spareAbort: AbortController | undefined;
  readonly #running = new Set<Promise<void>>();
  readonly #warnedLate = new WeakSet<TailedFile>();

  constructor(held: HeldFiles, shipping: Shipping, signal: AbortSignal) {
    this.#context = held.context;
    this.#held = held;
    this.#shipping = shipping;
    this.#signal = signal;
    this.#seriesSlice = new TimeSlice(held.context.deps.clock);
  }

  get isScanning(): boolean {
    return this.#lookedDuringScan !== undefined;
  }

  /** A scan compares open files, and adds to the lanes. Until it ends no file is closed, and only those are read whose order is settled. */
  scanBegins(): void {
    this.#lookedDuringScan = new Set();
  }

  /** The scan may have found a file larger than a look during it did. So that file is due again. */
  scanEnds(): void {
    const nowMs = this.#context.deps.clock.monotonicMs();
    for (const file of this.#lookedDuringScan ?? []) file.lookAt(nowMs);
    this.#lookedDuringScan = undefined;
  }

  /** Looks at the files that are due, and touches no others: a task may hold thousands. */
  async look(): Promise<void> {
    const { clock, openFiles } = this.#context.deps;
    const { looks } = this.#held;
    const slice = new TimeSlice(clock);
    let nowMs = clock.monotonicMs();
    this.lookedAtMs = nowMs;
    if (this.#signal.aborted) return;
    openFiles.makeRoom(nowMs);
    const givenUp = this.isScanning ? undefined : this.#freeDisk();
    let grown = 0;
    for (const file of looks.due(nowMs)) {
      if (this.#signal.aborted) return;
      if (looks.isDue(file, nowMs) && givenUp?.has(file) !== true) this.#follow(file, nowMs);
      if (file.grownAtMs === nowMs) grown += 1;
      // A shipment that has begun goes on first, so that its chunk is free for the next file.
      if (file.shipment !== undefined) await untilAllWait();
      if (!slice.isOver) continue;
      await slice.yieldTurn();
      nowMs = clock.monotonicMs();
    }
    if (grown >= CROWD_FILES_MIN) this.crowdedUntilMs = nowMs + 2 * LOOK_MS;
    this.#shipping.topicTurns.abortStuck(nowMs);
    this.#context.settling.dropSettled();
  }

  /** Starts to ship a file to its end. `flush` says whether an unfinished last line or record goes too. */
  ship(file: TailedFile, flush: Flush): void {
    if (this.#signal.aborted || !this.#shipping.topicTurns.mayShip(file)) return;
    if (file.generation.state === "drained") this.#warnLate(file);
    this.#context.deps.checkpoints.apply(file.record, { kind: "in use" });
    const abort = this.#spareAbort ?? new AbortController();
    this.#spareAbort = undefined;
    const shipment = { abort, chunkTo: 0, deliveringSinceMs: undefined };
    file.shipment = shipment;
    this.#shipping.topicTurns.began(file);
    const running = this.#shipToEnd(file, { shipment, flush }).finally(() => this.#running.delete(running));
    this.#running.add(running);
  }

  /** Resolves when no file ships any more. */
  async idle(): Promise<void> {
    while (this.#running.size > 0) await Promise.all(this.#running);
  }

  /** Follows a file, and then the files of its series that have waited for it. */
  #follow(first: TailedFile | undefined, nowMs: number): void {
    for (let file = first; file !== undefined; file = this.#nextInSeries(file)) {
      if (this.isScanning && !this.#held.isInOrder(file)) {
        this.#putOff(file);
        return;
      }
      const isReadable = this.#lookAt(file, nowMs);
      if (file.shipment !== undefined) this.#interrupt(file, file.shipment);
      else if (mustStepAside(file) && (this.isScanning || stepAside(file, this.#held))) return;
      else if (isReadable) this.#moveOn(file, nowMs);
      else if (isOverdue(file, nowMs)) this.#drain(file, nowMs);
      if (file.hasUnread || file.shipment !== undefined) return;
      this.#held.leaveToSweeps(file, nowMs);
    }
  }

  /** A file that waits in its series is not due until the scan ends. Else each round of looks would go through thousands of them. */
  #putOff(file: TailedFile): void {
    if (!this.#held.series.isWaiting(file)) return;
    file.lookAt(Number.POSITIVE_INFINITY);
    this.#lookedDuringScan?.add(file);
  }

  /** False: the file can't be read. */
  #lookAt(file: TailedFile, nowMs: number): boolean {
    const context = this.#context;
    this.#held.quiet.delete(file);
    try {
      const look = file.look(nowMs);
      file.lookAt(nextLookMs(file, nowMs));
      this.#lookedDuringScan?.add(file);
      // A write may tell that the file before it has ended.
      if (file.size !== look.sizeBefore) this.#held.quiet.wake(this.#held.series.before(file));
      context.deps.deletedFiles.note(file);
      followContent(file, look, context);
    } catch (error) {
      file.doubt();
      lookFailed(file, error, context);
      return false;
    }
    if (file.shipment === undefined) takeReplacement(file, this.#held);
    if (file.shipment === undefined && file.failedReads > 0 && !file.hasUnread) readWorked(file, context);
    if (file.shipment !== undefined || mustStepAside(file)) rememberUnread(file, context);
    return true;
  }

  /** Aborts a shipment that blocks others. If its topic accepts lines, it stops by itself after its chunk. */
  #interrupt(file: TailedFile, { abort }: Shipment): void {
    const { entry, deps } = this.#context;
    if (file.generation.isLeaving) abort.abort(new Error("another entry ships the file"));
    if (file.givesWaySinceMs === undefined) return;
    if (deps.sink.topic(topicOfFile(entry, file.record.path)).kind === "waiting")
      abort.abort(new Error("another file is waiting to be opened"));
  }

  #moveOn(file: TailedFile, nowMs: number): void {
    const held = this.#held;
    const { generation, cursor } = file;
    if (generation.isLeaving) {
      // The next task has to find the oldest file first.
      if (cursor.ledger.isSettled && held.at(generation.lane)[0] === file) closeFile(file, held);
    } else if (file.hasUnread) {
      if (isOverdue(file, nowMs)) this.#drain(file, nowMs);
      if (held.mayShip(file, nowMs) && held.series.mayRead(file) && cursor.mayReadOn(nowMs))
        this.ship(file, NO_FLUSH);
      else rememberUnread(file, this.#context);
    } else if (generation.isLive) this.#flush(file, nowMs);
    else if (generation.state === "drained" || held.mayShip(file, nowMs)) this.#retire(file, nowMs);
  }

  /** Ships the unfinished line or record at the end of a live file when it has waited long enough. */
  #flush(file: TailedFile, nowMs: number): void {
    const { cursor, grownAtMs, flushed } = file;
    if (file.size === cursor.offset || !this.#held.mayShip(file, nowMs)) return;
    const flush = flushDue(timeoutsOfFile(this.#context.entry, file.record.path), nowMs - grownAtMs);
    if (flush.partialLine === flushed.partialLine && flush.group === flushed.group) return;
    this.ship(file, flush);
    if (file.shipment !== undefined) cursor.flushed = { grownAtMs, flush };
  }

  #retire(file: TailedFile, nowMs: number): void {
    const next = nextForRotated(file, nowMs);
    if (next === "finish") this.ship(file, FINAL_FLUSH);
    if (next === "drain") this.#drain(file, nowMs);
    // If it is deleted while no agent runs, the next run reports no loss.
    if (file.generation.state === "drained")
      this.#context.deps.checkpoints.apply(file.record, { kind: "ended" });
    if (next === "close") closeFile(file, this.#held, file.stamp());
  }

  /** Gives the turn to the next generation. */
  #drain(file: TailedFile, nowMs: number): void {
    const { generation } = file;
    if (generation.state !== "open" || generation.isLive || !this.#held.mayShip(file, nowMs)) return;
    generation.become("drained", nowMs);
    for (const other of this.#held.at(generation.lane)) other.lookAt(0);
  }

  #warnLate(file: TailedFile): void {
    const { record, generation } = file;
    if (this.#warnedLate.has(file) || this.#held.at(generation.lane).at(-1) === file) return;
    this.#warnedLate.add(file);
    this.#context.logger.warn(
      { path: record.path, file: record.id },
      "rotated file is growing again; its lines may be out of order with those of the newer file",
    );
  }

  async #shipToEnd(file: TailedFile, options: ShipOptions): Promise<void> {
    const context = this.#context;
    const { clock } = context.deps;
    const { cursor } = file;
    const { offset } = cursor;
    try {
      const end = await shipFile(file, this.#shipping, options);
      // A shipment may be stopped before its first read.
      if (end !== "stopped" || cursor.offset > offset) readWorked(file, context);
      if (end === "stopped") cursor.flushed = undefined;
      if (end === "at end") cursor.caughtUp(clock.monotonicMs());
      if (end === "at end" && options.flush.final) this.#drain(file, clock.monotonicMs());
      if (end === "replaced" && file.replacement === undefined)
        replaceContent(file, "rewritten in place", context);
      takeReplacement(file, this.#held);
    } catch (error) {
      readFailed(file, error, context);
    } finally {
      file.shipment = undefined;
      this.#shipping.topicTurns.ended(file);
      if (!options.shipment.abort.signal.aborted) this.#spareAbort = options.shipment.abort;
    }
    if (!file.hasUnread) await this.#passTurn(file);
  }

  #nextInSeries(file: TailedFile): TailedFile | undefined {
    const { series } = this.#held;
    const end = series.endOf(file);
    if (end !== undefined) this.#context.deps.checkpoints.apply(file.record, { kind: end });
    return series.reachedEnd(file);
  }

  /** Thousands of files of a series may wait for each other, so the next one is not left to its next look. */
  async #passTurn(file: TailedFile): Promise<void> {
    // The file may have grown since it was read. Its next look tells.
    if (this.#held.looks.isDue(file, 0)) return;
    const next = this.#nextInSeries(file);
    if (next === undefined) return;
    // With one file for each turn of the event loop, the looks at those that wait would take nearly all the time.
    if (!this.#held.isWide) await nextTurn();
    else if (this.#seriesSlice.isOver) await this.#seriesSlice.yieldTurn();
    const isHeld = this.#held.files.get(next.generation) === next;
    if (isHeld && !this.#signal.aborted) this.#follow(next, this.#context.deps.clock.monotonicMs());
  }

  /** Gives up the deleted files of this task that are over the limit of held disk space. They must not begin to ship again. */
  #freeDisk(): ReadonlySet<object> {
    const files = new Set(this.#context.deps.deletedFiles.mustGo());
    for (const file of files) {
      if (!(file instanceof TailedFile) || this.#held.files.get(file.generation) !== file) continue;
      if (file.shipment === undefined) giveUp(file, this.#held);
      else file.shipment.abort.abort(new Error("releasing the deleted file to free disk space"));
    }
    return files;
  }
}

/** Resolves when all other promises wait. Node runs a tick only after the pending microtasks. */
function untilAllWait(): Promise<void> {
  return new Promise((resolve) => process.nextTick(resolve));
}

function mustStepAside({ givesWaySinceMs, isBehindCopies }: TailedFile): boolean {
  return givesWaySinceMs !== undefined || isBehindCopies;
}
