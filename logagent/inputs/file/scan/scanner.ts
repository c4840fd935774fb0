import type { Abortable } from "../../../../base/async/abort.ts";
import { TimeSlice } from "../../../../base/async/slice.ts";
import { invariant } from "../../../../base/invariant.ts";
import { KERNEL_TICK_MS, msOf } from "../../../files/times.ts";
import { type Checkpoint, isWrittenUnseen } from "../../../state/checkpoints/checkpoint.ts";
import { ABOUT_ENCODING } from "../reader/encodings.ts";
import type { Doubt } from "../reader/search-coverage.ts";
import { ABOUT_READ, aboutRead } from "../reader/tailer.ts";
import { mayStillWrite } from "../registry/late-writes.ts";
import type { Stream } from "../stream/stream.ts";
import type { SourceContext } from "../task/context.ts";
import type { Streams } from "../task/streams.ts";
import { reportAmbiguous } from "./ambiguous-files.ts";
import { applySearched, forgetFinished } from "./apply.ts";
import { releaseHeldFiles, takeHeldFiles } from "./hand-over.ts";
import { NameEvidence } from "./name-evidence.ts";
import {
  ABOUT_ROTATED,
  adoptOrphan,
  type Opening,
  openArchive,
  openBuffered,
  openPlain,
  type StepResult,
} from "./open.ts";
import type { Step } from "./plan.ts";
import { type ScanPlan, ScanPlanner } from "./planner.ts";
import { clearSkippedArchives } from "./skipped-archives.ts";

/** A scan opens at most this many queued files that have changed. It notes only the size of the others. */
const VISITS_MAX = 1_000;
/** A path whose files keep being renamed during the search is postponed for at most this many scans in a row. */
const RACED_SCANS_MAX = 8;

/** Scans for the files of one entry, and carries out the resulting plan. */
export class Scanner {
  readonly planner: ScanPlanner;
  readonly evidence: NameEvidence;
  readonly #context: SourceContext;
  readonly #streams: Streams;
  /** The number of consecutive scans that raced with a change, by path. */
  #racedScans: ReadonlyMap<string, number> = new Map();
  #visitsLeft = 0;
  /** The steps of a wide task's last scan that lacked only a descriptor. */
  readonly #deferred = new Set<Step>();
  /** The archives of the last scan that had no slot to be decompressed, in the order of its plan. */
  readonly #waitingArchives = new Map<Opening, Checkpoint>();
  #isMarked = false;
  /** When the last plan was made, in monotonic milliseconds. */
  #plannedAtMs = 0;

  constructor(streams: Streams) {
    this.#context = streams.context;
    this.#streams = streams;
    this.planner = new ScanPlanner(streams, {
      onListed: (paths) => this.evidence.listed(paths),
      onHiddenFolderGone: (folder) => this.evidence.reportFolder(folder),
    });
    this.evidence = new NameEvidence(streams, this.planner.pattern);
  }

  /** Files of these paths were renamed during the last scan, so the next one should follow soon. */
  get stalePaths(): readonly string[] {
    return [...this.#racedScans].flatMap(([path, scans]) => (scans <= RACED_SCANS_MAX ? path : []));
  }

  /** Where the last scan may have missed files, however long that has lasted. An archive that is still being written counts too. */
  get doubts(): readonly Doubt[] {
    return [...this.#racedScans.keys(), ...this.evidence.doubts];
  }

  get mayOpenMore(): boolean {
    return this.#deferred.size > 0 && this.#context.deps.registry.descriptors.free > 0;
  }

  /**
   * Continues the last plan while descriptors are free, because scanning so many files takes long. The first changed file
   * ends that plan: the files after it may belong to its series.
   */
  async openMore({ signal }: Abortable): Promise<void> {
    const { deps, timing } = this.#context;
    const slice = new TimeSlice(deps.clock);
    for (const step of this.#deferred) {
      if (slice.isOver) await slice.yieldTurn();
      if (signal.aborted) return;
      if (!this.#askForTurn(step.stream)) continue;
      this.#deferred.delete(step);
      if (this.#openUnchanged(step)) continue;
      this.#deferred.clear();
      timing.searchSoon();
    }
    this.#streams.series.link();
  }

  get mayOpenArchives(): boolean {
    const [next] = this.#waitingArchives.keys();
    return next !== undefined && this.#streams.hasSlotFor(next.stream, "decompressed");
  }

  /** Continues the last plan while slots are free, because a search visits every waiting archive. Rejects with the signal's reason. */
  async openArchives(options: Abortable): Promise<void> {
    for (const [opening, checkpoint] of this.#waitingArchives) {
      const { stream } = opening;
      if (!this.mayOpenArchives) break;
      this.#waitingArchives.delete(opening);
      const isWaiting = this.#streams.of(checkpoint) === stream && stream.state === "queued";
      const result =
        isWaiting && this.#context.owns(checkpoint)
          ? await this.#openCopy(opening, checkpoint, options)
          : undefined;
      if (result !== undefined && result.state !== "changed") this.#enter(result);
      // Only a search can tell what has happened, and newer archives must not overtake this one.
      if (result?.state !== "reading") this.#waitingArchives.clear();
    }
    this.#streams.series.link();
  }

  /** Rejects with the signal's reason. */
  async scan(options: Abortable): Promise<void> {
    const streams = this.#streams;
    const { entry, deps, timing } = this.#context;
    this.evidence.beforeScan();
    const names = timing.begin(deps.clock.monotonicMs());
    streams.settle();
    const orphans = deps.registry.takeOrphans(entry.path);
    for (const orphan of orphans) adoptOrphan(orphan, streams);
    if (deps.held !== undefined) takeHeldFiles(deps.held, streams);
    const hasLeftovers = orphans.length + this.#deferred.size + this.#racedScans.size > 0;
    this.#deferred.clear();
    this.#waitingArchives.clear();
    let scanPlan = names && !hasLeftovers ? await this.planner.planWithin(names, options) : undefined;
    if (scanPlan === undefined) {
      scanPlan = await this.planner.plan(options);
      this.#clearProblems(scanPlan);
    } else timing.isPartial = true;
    const { findings, steps, atMs } = scanPlan;
    this.#plannedAtMs = deps.clock.monotonicMs();
    this.evidence.planned(findings, this.planner.folders);
    try {
      await this.#act(scanPlan, options);
      this.evidence.afterScan(findings, scanPlan);
    } finally {
      deps.checkpoints.writeNewIds();
    }

    const { racedPaths } = findings;
    if (deps.held !== undefined) releaseHeldFiles(deps.held, streams, racedPaths);
    // The next run starts the blind window of each unknown path at that time, so only a sure scan may advance it.
    const isSure = scanPlan.hasSearched && racedPaths.size === 0 && !this.planner.isAtLimit;
    if (!this.#isMarked && (isSure || !deps.checkpoints.wasApplied(entry.path))) {
      deps.checkpoints.markApplied(entry.path, atMs);
      this.#isMarked = true;
    }
    for (const name of this.#racedScans.keys()) {
      const path = racedPaths.has(name) ? undefined : streams.path(name);
      if (path !== undefined) path.unsureSinceMs = undefined;
    }
    this.#racedScans = new Map(
      racedPaths.values().map((path) => [path, (this.#racedScans.get(path) ?? 0) + 1]),
    );
    for (const [path, scans] of this.#racedScans) if (scans > RACED_SCANS_MAX) this.#stopWaiting(path);
    if (racedPaths.size > 0) timing.nextSearchMs = 0;
    streams.series.setPostponed(this.stalePaths);
    streams.series.link();
    if (!scanPlan.hasSearched) return;
    reportAmbiguous(findings, streams);
    applySearched(findings, atMs, streams);
    forgetFinished(findings, steps, streams);
  }

  async #act({ steps, findings: { racedPaths } }: ScanPlan, options: Abortable): Promise<void> {
    const { deps, timing, logger } = this.#context;
    const { clock, registry } = deps;
    const slice = new TimeSlice(clock);
    this.#visitsLeft = VISITS_MAX;
    registry.descriptors.review(this.#streams);
    let opensLeft = steps.filter(({ action }) => action === "open").length;
    for (const step of steps) {
      const wanted = opensLeft;
      if (step.action === "open") opensLeft -= 1;
      if (slice.isOver) await slice.yieldTurn(options);
      // An earlier step may have found this stream in another file.
      if (!this.#streams.has(step.stream)) continue;
      const { logPath, checkpoint } = step.stream;
      if (checkpoint?.mayHaveWriter === true && step.scanResult.place.kind !== "taken")
        this.#checkWriter(checkpoint);
      const isRaced = racedPaths.has(logPath);
      if (checkpoint !== undefined && !isRaced) this.#watchWriters(step, checkpoint);
      const isPostponed = isRaced && (this.#racedScans.get(logPath) ?? 0) < RACED_SCANS_MAX;
      // A new file may belong to another path, so it gets no checkpoint yet.
      if (isPostponed && checkpoint === undefined) continue;
      const startedAtMs = clock.monotonicMs();
      const result = await this.#carryOut(step, { ...options, isRaced, isPostponed, wanted });
      const { stream, state } = result;
      if (state === "reading" || (checkpoint === undefined && state === "queued"))
        timing.excludeFromPause(clock.monotonicMs() - startedAtMs);
      if (state === "changed") racedPaths.add(logPath);
      this.#enter(result);
      if (state === "queued" && !isRaced && this.#streams.isWide && stream.path.streams.length === 1)
        this.#deferred.add({ ...step, stream });
    }
    if (steps.some(({ stream }) => stream.lacks === "descriptor") && registry.descriptors.takeFirstWait())
      logger.warn(
        { limit: registry.descriptors.limit },
        "open file limit reached, reading files in turns (logged once)",
      );
  }

  async #carryOut(
    { action, stream, scanResult }: Step,
    options: Abortable & {
      readonly isRaced: boolean;
      readonly isPostponed: boolean;
      readonly wanted: number;
    },
  ): Promise<StepResult> {
    const context = this.#context;
    const { place, checkpoint, isMatched } = scanResult;
    const { isRaced, isPostponed, wanted } = options;
    // The config may have changed since the scan.
    const isOurs =
      isMatched || checkpoint === undefined ? !context.isForeign(stream.logPath) : context.owns(checkpoint);
    switch (isOurs ? action : "leave") {
      case "leave":
        // An active file is left only for its age.
        if (isOurs && place.kind === "live") stream.ignoredAs = place.stats;
        return { stream, state: "pending" };
      case "rest":
        return { stream, state: "closed" };
      case "write off":
        invariant(checkpoint !== undefined, "a stream that is written off has a checkpoint");
        // An archive that is still being written may have its rest, and so may the standby.
        if (isRaced || context.deps.held?.has(checkpoint) === true) return { stream, state: "pending" };
        this.#streams.writeOff(checkpoint);
        return { stream, state: "closed" };
      case "open": {
        invariant("stats" in place, "a stream that is opened has a file");
        const opening = { stream, file: place, isRaced, trustsStamp: this.#trustsStamp };
        if (place.kind === "compressed" && checkpoint !== undefined)
          return await this.#openCopy({ ...opening, hasTurn: !isPostponed }, checkpoint, options);
        const hasTurn = !isPostponed && this.#askForTurn(stream, wanted);
        return hasTurn || this.#needsVisit(opening)
          ? openPlain({ ...opening, hasTurn }, this.#streams)
          : { stream, state: "queued" };
      }
    }
  }

  /** Opens an archive or a copy in the disk buffer, if the stream gets a slot and a descriptor. */
  async #openCopy(opening: Opening, checkpoint: Checkpoint, options: Abortable): Promise<StepResult> {
    const streams = this.#streams;
    const { stream, file } = opening;
    const isBuffered = file.path === this.#context.deps.registry.buffer.copies.pathOf(checkpoint);
    // Only its decompressed content can go into the disk buffer.
    const isDeleted = file.path === streams.archives.of(stream)?.path;
    const hasSlot = isDeleted || streams.hasSlotFor(stream, isBuffered ? "buffered" : "decompressed");
    if (hasSlot && opening.hasTurn && this.#askForTurn(stream))
      return await (isBuffered ? openBuffered : openArchive)(opening, checkpoint, streams, options);
    if (!hasSlot) stream.lacks = "slot";
    if (!hasSlot && !isBuffered && !opening.isRaced) this.#waitingArchives.set(opening, checkpoint);
    if (!isBuffered) streams.archives.hold(stream, file);
    return { stream, state: "queued" };
  }

  #watchWriters({ action, scanResult: { place } }: Step, checkpoint: Checkpoint): void {
    const { rotated } = this.#context.deps.registry.lateWrites;
    if (place.kind === "moved" && action === "rest") rotated.found(checkpoint, place.path);
    if (place.kind === "gone" || place.kind === "compressed") rotated.gone(checkpoint);
  }

  /** A program had the stream's deleted file open when the last run ended. Nothing can find that file again. */
  #checkWriter(checkpoint: Checkpoint): void {
    const { registry, held, scans, clock } = this.#context.deps;
    const { lateWrites } = registry;
    if (lateWrites.isWatching(checkpoint)) return;
    if (held?.freed.delete(checkpoint.id) !== true) {
      if (mayStillWrite(checkpoint, clock, scans.mounts)) {
        lateWrites.suspect(checkpoint);
        return;
      }
      if (!lateWrites.endSuspicion(checkpoint)) this.#streams.dispatch(checkpoint, { kind: "writesMissed" });
    }
    this.#streams.dispatch(checkpoint, { kind: "writerGone" });
  }

  get #trustsStamp(): boolean {
    const sinceMs = this.#context.deps.clock.monotonicMs() - this.#plannedAtMs;
    return this.planner.trustsFolders && sinceMs >= KERNEL_TICK_MS;
  }

  /** Returns false if the file is no longer as planned. */
  #openUnchanged({ stream, scanResult: { place } }: Step): boolean {
    if (place.kind !== "live" || this.#context.isForeign(stream.logPath)) return false;
    if (!this.#streams.has(stream)) return false;
    const opening = { stream, file: place, hasTurn: true, isRaced: false, onlyIfUnchanged: true };
    const result = openPlain({ ...opening, trustsStamp: this.#trustsStamp }, this.#streams);
    if (result.state !== "changed") this.#enter(result);
    return result.state === "reading";
  }

  #enter({ stream, state }: StepResult): void {
    const { clock, registry } = this.#context.deps;
    stream.become(state === "changed" ? "pending" : state, clock.monotonicMs());
    if (state !== "queued" || stream.lacks === "slot") registry.descriptors.withdraw(stream.key);
    if (state === "closed") this.#streams.archives.release(stream);
  }

  /** Asks for a descriptor only if nothing else keeps the stream waiting. `wanted` also counts the files that follow it in the plan. */
  #askForTurn(stream: Stream, wanted = 1): boolean {
    const { clock, registry, volumes } = this.#context.deps;
    const { descriptors } = registry;
    // The copy of a truncated file does not wait for acknowledgments: during an outage, rotation would delete it first.
    // Neither does a file in a pod's volume, which may be unmounted first.
    const mayVanish = !stream.isActive || volumes !== undefined;
    const mayResume = !stream.isInFlight || (mayVanish && descriptors.hasRoomFor(1));
    const isNext = mayResume && stream.path.mayOpen(stream);
    if (!isNext) descriptors.withdraw(stream.key);
    const hasTurn =
      isNext &&
      (descriptors.admits(this.#streams, wanted) || descriptors.mayOpen(stream.key, clock.monotonicMs()));
    stream.lacks = isNext && !hasTurn ? "descriptor" : undefined;
    return hasTurn;
  }

  /** Whether a queued file has changed in a way that its checkpoint does not know. */
  #needsVisit({ stream: { checkpoint }, file }: Pick<Opening, "stream" | "file">): boolean {
    const size = Number(file.stats.size);
    if (checkpoint === undefined) return true;
    if (checkpoint.seen === size && !isWrittenUnseen(checkpoint, msOf(file.stats.mtimeNs))) return false;
    this.#visitsLeft -= 1;
    if (this.#visitsLeft < 0) this.#streams.dispatch(checkpoint, { kind: "observed", size });
    return this.#visitsLeft >= 0;
  }

  /** No search of this path may ever be sure, so its open files proceed without one. */
  #stopWaiting(logPath: string): void {
    const path = this.#streams.path(logPath);
    if (path !== undefined) path.unsureSinceMs ??= this.#context.deps.clock.monotonicMs();
    for (const { stream } of this.#streams.filesAt(logPath))
      stream.pendingSearch &&= { ...stream.pendingSearch, waitsUntilMs: undefined };
  }

  /** Clears the problems of files that are neither found nor open. */
  #clearProblems({ steps, hasSearched }: ScanPlan): void {
    const { problems } = this.#context;
    if (problems.list().length === 0) return;
    const paths = steps.flatMap(({ scanResult: { place } }) => ("path" in place ? place.path : []));
    const { files, all } = this.#streams;
    const present = [...paths, ...files.keys().map(({ logPath }) => logPath)];
    problems.clearOthers("/", new Set(present));
    clearSkippedArchives(this.#context);
    problems.clearOthers(ABOUT_ENCODING, new Set(present.map((path) => `${ABOUT_ENCODING}${path}`)));
    const mayFail = (one: Stream) => one.state === "queued" || (files.get(one)?.failedReads ?? 0) > 0;
    problems.clearOthers(ABOUT_READ, new Set(all.filter(mayFail).map(aboutRead)));
    if (hasSearched)
      problems.clearOthers(ABOUT_ROTATED, new Set(paths.map((path) => `${ABOUT_ROTATED}${path}`)));
  }
}
