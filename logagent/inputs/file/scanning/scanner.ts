import type { Abortable } from "../../../../base/async/abort.ts";
import { TimeSlice } from "../../../../base/async/slice.ts";
import { invariant } from "../../../../base/invariant.ts";
import { isWrittenUnseen } from "../../../state/checkpoints/checkpoint.ts";
import type { SourceContext } from "../context/source-context.ts";
import { KERNEL_TICK_MS, msOf } from "../disk/kernel-tick.ts";
import type { HeldFiles } from "../held/held-files.ts";
import type { Generation } from "../lanes/generation.ts";
import type { Step } from "../lanes/plan.ts";
import { ABOUT_READ, aboutRead } from "../losses/read-trouble.ts";
import { writeOff } from "../losses/write-off.ts";
import { ABOUT_ENCODING } from "../reading/file-encodings.ts";
import { forgetFinished, noteScanResults } from "./bookkeeping.ts";
import { openPacked } from "./open-packed.ts";
import { openLeft, openPlain, openUnchanged } from "./open-plain.ts";
import { ABOUT_ROTATED, type Opening, type StepResult } from "./opening.ts";
import { type ScanPlan, Survey } from "./survey.ts";
import { reportUnclear } from "./unclear-files.ts";

/** Compressed files of one entry that are unpacked at a time. Each takes disk space until it is shipped. */
export const UNPACKED_MAX = 64;
/** One scan opens at most this many waiting files that have changed. It notes only the size of the others. */
const VISITS_MAX = 1_000;
/** A lane whose files keep changing their names is put off for at most this many scans in a row. */
const UNSURE_SCANS_MAX = 8;

/** Scans for the files of one entry: takes a survey, and carries out its plan. */
export class Scanner {
  readonly survey: Survey;
  readonly #context: SourceContext;
  readonly #held: HeldFiles;
  /** The number of unsure scans in a row, by lane. */
  #unsureScans: ReadonlyMap<string, number> = new Map();
  #visitsLeft = 0;
  /** The steps of a wide task's last scan that lacked only a descriptor. */
  readonly #turnedAway = new Set<Step>();
  #isMarked = false;
  /** When the last survey ended, in monotonic milliseconds. */
  #surveyedAtMs = 0;

  constructor(held: HeldFiles) {
    this.#context = held.context;
    this.#held = held;
    this.survey = new Survey(held);
  }

  /** Files changed their names during the last scan, so the next one is to come soon. */
  get isStale(): boolean {
    return this.#unsureScans.values().some((scans) => scans <= UNSURE_SCANS_MAX);
  }

  get mayOpenMore(): boolean {
    return this.#turnedAway.size > 0 && this.#context.deps.openFiles.free > 0;
  }

  /**
   * Continues the last plan while descriptors are free, because a scan of so many files takes long. The first changed file ends that
   * plan: the files after it may belong to its series.
   */
  async openMore({ signal }: Abortable): Promise<void> {
    const { deps, timing } = this.#context;
    const slice = new TimeSlice(deps.clock);
    for (const step of this.#turnedAway) {
      if (slice.isOver) await slice.yieldTurn();
      if (signal.aborted) return;
      if (!this.#askForTurn(step.generation, false)) continue;
      this.#turnedAway.delete(step);
      if (this.#openUnchanged(step)) continue;
      this.#turnedAway.clear();
      timing.searchSoon();
    }
    this.#held.series.link();
  }

  /** Rejects with the signal's reason. */
  async scan(options: Abortable): Promise<void> {
    const { entry, deps, timing, settling } = this.#context;
    timing.scans += 1;
    this.#turnedAway.clear();
    settling.dropSettled();
    for (const left of deps.leftFiles?.takeFor(entry.path) ?? []) openLeft(left, this.#held);
    const plan = await this.survey.take(options);
    this.#surveyedAtMs = deps.clock.monotonicMs();
    this.#clearProblems(plan);
    try {
      await this.#act(plan, options);
    } finally {
      deps.checkpoints.writeNewIds();
    }
    this.#held.series.link();
    const { unsureLanes } = plan.findings;
    // The next run takes this time as the start of each gap that has no record. So only a sure scan may move it on.
    if (!this.#isMarked && (unsureLanes.size === 0 || !deps.checkpoints.wasApplied(entry.path))) {
      deps.checkpoints.markApplied(entry.path, plan.atMs);
      this.#isMarked = true;
    }
    this.#unsureScans = new Map(
      unsureLanes.values().map((lane) => [lane, (this.#unsureScans.get(lane) ?? 0) + 1]),
    );
    if (unsureLanes.size > 0) timing.nextSearchMs = 0;
    if (!plan.hasSearched) return;
    reportUnclear(plan.findings, this.#held);
    noteScanResults(plan, this.#held);
    forgetFinished(plan, this.#held);
  }

  async #act({ steps, findings: { unsureLanes } }: ScanPlan, options: Abortable): Promise<void> {
    const { clock, openFiles } = this.#context.deps;
    const slice = new TimeSlice(clock);
    this.#visitsLeft = VISITS_MAX;
    for (const step of steps) {
      if (slice.isOver) await slice.yieldTurn(options);
      const { generation } = step;
      const isUnsure = unsureLanes.has(generation.lane);
      const isPutOff = isUnsure && (this.#unsureScans.get(generation.lane) ?? 0) < UNSURE_SCANS_MAX;
      // A new file may belong to another lane, so it gets no record yet.
      if (isPutOff && generation.record === undefined) continue;
      const [beganAtMs, isNew] = [clock.monotonicMs(), generation.record === undefined];
      const result = await this.#carryOut(step, { ...options, isUnsure, isPutOff });
      if (result === "open" || (isNew && result === "waiting"))
        this.#context.timing.leaveOut(clock.monotonicMs() - beganAtMs);
      if (result === "changed") unsureLanes.add(generation.lane);
      this.#enter(generation, result);
      if (
        result === "waiting" &&
        !isUnsure &&
        this.#held.isWide &&
        this.#held.lanes.of(generation).generations.length === 1
      )
        this.#turnedAway.add(step);
    }
    if (openFiles.takeFirstWait())
      this.#context.logger.warn(
        { limit: openFiles.limit },
        "open file limit reached, reading files in turns (logged once)",
      );
  }

  get #trustsStamp(): boolean {
    const sinceMs = this.#context.deps.clock.monotonicMs() - this.#surveyedAtMs;
    return this.survey.trustsFolders && sinceMs >= KERNEL_TICK_MS;
  }

  /** False: the file is not as the plan has it. */
  #openUnchanged({ generation, scanResult: { place } }: Step): boolean {
    if (place.kind !== "live" || this.#context.isForeign(generation.lane)) return false;
    const opening = {
      generation,
      file: place,
      hasTurn: true,
      isUnsure: false,
      trustsStamp: this.#trustsStamp,
    };
    const result = openUnchanged(opening, this.#held);
    if (result !== undefined) this.#enter(generation, result);
    return generation.isHeld;
  }

  #enter(generation: Generation, result: StepResult): void {
    const { clock, openFiles } = this.#context.deps;
    generation.become(result === "changed" ? "found" : result, clock.monotonicMs());
    if (result !== "waiting") openFiles.withdraw(generation.key);
  }

  async #carryOut(
    { action, generation, scanResult }: Step,
    options: Abortable & { readonly isUnsure: boolean; readonly isPutOff: boolean },
  ): Promise<StepResult> {
    const context = this.#context;
    const { place, record, isMatched } = scanResult;
    // A config may have come since the scan.
    const isOurs =
      isMatched || record === undefined ? !context.isForeign(generation.lane) : context.owns(record);
    if (!isOurs) return "found";
    switch (action) {
      case "leave":
        return "found";
      case "rest":
        return generation.state === "written off" ? "written off" : "closed";
      case "write off":
        invariant(record !== undefined, "a generation that is written off has a record");
        // A compressed file that is still being written may have its rest.
        if (options.isUnsure) return "found";
        writeOff(record, record.cutBy ?? "gone while nobody held it", context);
        context.deps.checkpoints.apply(record, { kind: "missing" });
        return "written off";
      case "open": {
        invariant("stats" in place, "a generation that is opened has a file");
        const isPacked = place.kind === "compressed" && record !== undefined;
        const opening = {
          generation,
          file: place,
          hasTurn: !options.isPutOff && this.#askForTurn(generation, isPacked),
          isUnsure: options.isUnsure,
          trustsStamp: this.#trustsStamp,
        };
        if (isPacked)
          return opening.hasTurn ? await openPacked(opening, record, this.#held, options) : "waiting";
        return opening.hasTurn || this.#needsVisit(opening) ? openPlain(opening, this.#held) : "waiting";
      }
      default:
        return action satisfies never;
    }
  }

  /** Asks for a descriptor only if nothing else keeps the generation waiting. */
  #askForTurn(generation: Generation, isPacked: boolean): boolean {
    const held = this.#held;
    const { clock, openFiles } = this.#context.deps;
    const { key, record } = generation;
    const isInFlight = record !== undefined && held.isInFlight(record);
    if (
      !isInFlight &&
      held.lanes.of(generation).mayOpen(generation) &&
      (!isPacked || held.unpacked < UNPACKED_MAX)
    )
      return openFiles.hasRoomFor(1) || openFiles.mayOpen(key, clock.monotonicMs());
    openFiles.withdraw(key);
    return false;
  }

  /** Has a waiting file changed in a way that its record does not know? */
  #needsVisit({ generation: { record }, file }: Opening): boolean {
    const size = Number(file.stats.size);
    if (record === undefined) return true;
    if (record.seen === size && !isWrittenUnseen(record, msOf(file.stats.mtimeNs))) return false;
    this.#visitsLeft -= 1;
    if (this.#visitsLeft < 0) this.#context.deps.checkpoints.raiseSeen(record, size);
    return this.#visitsLeft >= 0;
  }

  /** Clears the problems of files that are neither found nor open. */
  #clearProblems({ steps, hasSearched }: ScanPlan): void {
    const { problems } = this.#context;
    if (problems.list().length === 0) return;
    const paths = steps.flatMap(({ scanResult: { place } }) => ("path" in place ? place.path : []));
    const { files, lanes } = this.#held;
    const present = [...paths, ...files.keys().map(({ lane }) => lane)];
    problems.clearOthers("/", new Set(present));
    problems.clearOthers(ABOUT_ENCODING, new Set(present.map((path) => `${ABOUT_ENCODING}${path}`)));
    const mayFail = (one: Generation) => one.state === "waiting" || (files.get(one)?.failedReads ?? 0) > 0;
    problems.clearOthers(ABOUT_READ, new Set(lanes.generations.filter(mayFail).map(aboutRead)));
    if (hasSearched)
      problems.clearOthers(ABOUT_ROTATED, new Set(paths.map((path) => `${ABOUT_ROTATED}${path}`)));
  }
}
