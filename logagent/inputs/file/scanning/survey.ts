import { TimeSlice } from "../../../../base/async/slice.ts";
import { isWrittenUnseen } from "../../../state/checkpoints/checkpoint.ts";
import { SCAN_MS, SEARCH_MS } from "../context/scan-timing.ts";
import type { SourceContext } from "../context/source-context.ts";
import { KERNEL_TICK_MS, msOf } from "../disk/kernel-tick.ts";
import type { Findings, GapRule, PathFacts } from "../finding/findings.ts";
import { sightMatch } from "../finding/known-files.ts";
import { LookingSince } from "../finding/looking-since.ts";
import { renewIdentities } from "../finding/renumbered.ts";
import { type SearchOptions, search } from "../finding/search.ts";
import type { HeldFiles } from "../held/held-files.ts";
import { gapSinceMs, isBornSince } from "../lanes/gap.ts";
import type { Generation } from "../lanes/generation.ts";
import { type Circumstances, planLane, type Step } from "../lanes/plan.ts";
import type { ScanResult } from "../lanes/scan-result.ts";
import { type FoundByPattern, PatternFiles, type Present } from "../matching/pattern-files.ts";
import { enterRelatives } from "./enter-relatives.ts";
import { enterScanResults } from "./enter-scan-results.ts";
import { SameNames, STAMPED_FOLDERS_MAX } from "./same-names.ts";

/** The findings of a scan, and the steps that follow from them. */
export interface ScanPlan {
  readonly findings: Findings;
  /** Lane by lane, the oldest generation first. */
  readonly steps: readonly Step[];
  /** The scan went beyond the pattern. */
  readonly hasSearched: boolean;
  /** When the scan began, in milliseconds since the Unix epoch. */
  readonly atMs: number;
}

/** The first half of a scan: it finds the files, records the findings, and plans. It opens no generation. */
export class Survey {
  readonly pattern: PatternFiles;
  /** The folders that would show a new file, as of the last scan. */
  folders: readonly string[] = [];
  /** Is the task wide, and do these folders show every change of its files? */
  trustsFolders = false;
  readonly #sameNames: SameNames;
  readonly #context: SourceContext;
  readonly #held: HeldFiles;
  readonly #lookingSince: LookingSince;
  /** The version of the claims at the last search. */
  #claimsVersion = -1;
  #searchedAtMs: number | undefined;

  constructor(held: HeldFiles) {
    this.#context = held.context;
    this.#held = held;
    this.#sameNames = new SameNames(held);
    this.pattern = new PatternFiles(held.context);
    this.#lookingSince = new LookingSince(held.context);
  }

  /** `gapOf` replaces the agent's rule for gaps. Rejects with the signal's reason. */
  async take(options: { readonly signal: AbortSignal; readonly gapOf?: GapRule }): Promise<ScanPlan> {
    const held = this.#held;
    const { clock } = this.#context.deps;
    const atMs = clock.wallMs();
    const findings: Findings = {
      scanResults: new Map(),
      relatives: [],
      unsureLanes: new Set(),
      overrunLanes: new Set(),
      packedLanes: new Set(),
    };
    const nothingNew = { findings, steps: [], hasSearched: false, atMs };
    const stamp = this.trustsFolders ? this.#sameNames.stampOf(this.folders) : undefined;
    if (this.#sameNames.holds(stamp) && (await this.#skipSearch(atMs))) return nothingNew;
    this.#sameNames.remember(undefined);
    const { present, isComplete, patternFolders } = await this.#matchPattern(options);
    const isSteady = this.#isSteady(present);
    if (isSteady && !this.#isSearchDue) {
      this.#sameNames.remember(stamp);
      return nothingNew;
    }
    await renewIdentities(present, held, options);
    const slice = new TimeSlice(clock);
    for (const [key, file] of present) {
      findings.scanResults.set(key, sightMatch(key, file, held));
      if (slice.isOver) await slice.yieldTurn(options);
    }
    const hasSearched = this.#isSearchDue || this.#differsFromLanes(findings);
    if (hasSearched)
      await this.#search(findings, {
        atMs,
        patternFolders: patternFolders(),
        gapOf: (facts) => this.#gapOf(facts),
        ...options,
      });
    const lanes = await enterScanResults(findings, held, { ...options, hasSearched, isComplete });
    held.quiet.review();
    if (isSteady && lanes.size === 0) this.#sameNames.remember(stamp);
    const circumstances: Circumstances = {
      entry: this.#context.entry,
      monotonicMs: clock.monotonicMs(),
      wallMs: clock.wallMs(),
      isInFlight: (record) => held.isInFlight(record),
    };
    return {
      findings,
      steps: [...lanes].flatMap((lane) => planLane(lane, findings.scanResults, circumstances)),
      hasSearched,
      atMs,
    };
  }

  async #matchPattern(options: { readonly signal: AbortSignal }): Promise<FoundByPattern> {
    const { mounts } = this.#context.deps.scans;
    const found = await this.pattern.match(options);
    const { present, folders, hasNoLinks } = found;
    this.folders = folders;
    this.trustsFolders =
      hasNoLinks &&
      this.#held.isWideWith(present.size) &&
      folders.length <= STAMPED_FOLDERS_MAX &&
      folders.every((folder) => mounts.showsChangesIn(folder));
    return found;
  }

  /** Call this while the names are unchanged. Returns false if a search is needed. Only a periodic search can be skipped. */
  async #skipSearch(atMs: number): Promise<boolean> {
    const { timing, deps } = this.#context;
    if (!this.#isSearchDue) return true;
    const beganAtMs = deps.clock.monotonicMs();
    if (timing.nextSearchMs === 0 || !(await this.#sameNames.sweepInPlaceOfSearch(atMs))) return false;
    // The next search is due just before the periodic sweep, and so replaces it. Else each file would be asked twice.
    timing.nextSearchMs = beganAtMs + SEARCH_MS - SCAN_MS / 2;
    this.#searchedAtMs = atMs;
    return true;
  }

  get #isSearchDue(): boolean {
    const { timing, deps } = this.#context;
    return deps.clock.monotonicMs() >= timing.nextSearchMs || deps.claims.version !== this.#claimsVersion;
  }

  /** The usual case: the pattern matches just the open live files, and no other file is open or waits. Then there is nothing to plan. */
  #isSteady(present: ReadonlyMap<string, Present>): boolean {
    const { files, lanes } = this.#held;
    if (present.size !== files.size) return false;
    for (const [{ key, lane, isLive }, { failedReads }] of files) {
      if (!isLive || failedReads > 0 || present.get(key)?.paths[0] !== lane) return false;
    }
    return lanes.generations.every(
      ({ isHeld, isMatched, state }) => isHeld || (!isMatched && state !== "waiting"),
    );
  }

  #differsFromLanes({ scanResults }: Findings): boolean {
    const { lanes } = this.#held;
    const hasChanged = ({ key, place }: ScanResult) => lanes.get(key)?.isLive !== (place.kind === "live");
    const isMissing = ({ key, isMatched, state }: Generation) =>
      (isMatched || state === "waiting") && !scanResults.has(key);
    return scanResults.values().some(hasChanged) || lanes.generations.some(isMissing);
  }

  async #search(
    findings: Findings,
    options: Omit<SearchOptions, "searchedAtMs"> & { readonly atMs: number },
  ): Promise<void> {
    const { timing, deps, entry } = this.#context;
    const { version } = deps.claims;
    // If the search fails, the next scan repeats it.
    this.#claimsVersion = -1;
    timing.nextSearchMs = deps.clock.monotonicMs() + SEARCH_MS;
    this.#searchedAtMs ??= [...deps.checkpoints.ofEntry(entry.path)].reduce(
      (latestMs, { seenAtMs }) => Math.max(latestMs, seenAtMs),
      deps.checkpoints.appliedAtMs(entry.path) ?? deps.beginning?.atMs ?? options.atMs,
    );
    await search(findings, this.#held, { ...options, searchedAtMs: this.#searchedAtMs - KERNEL_TICK_MS });
    options.signal.throwIfAborted();
    enterRelatives(findings, this.#held);
    if (findings.unsureLanes.size === 0) this.#searchedAtMs = options.atMs;
    this.#claimsVersion = version;
  }

  #gapOf({ path, records, live }: PathFacts): ReturnType<GapRule> {
    const generation = live && this.#held.lanes.get(live.key);
    const isWrittenUnwatched =
      generation?.awaitedSearch !== undefined ||
      (live?.record !== undefined &&
        generation?.isHeld !== true &&
        isWrittenUnseen(live.record, msOf(live.place.stats.mtimeNs)));
    const sinceMs = gapSinceMs({
      records,
      live: live?.record,
      isWrittenUnwatched,
      coveredSinceMs: () => this.#lookingSince.at(path),
    });
    return sinceMs === undefined ? undefined : (file) => isBornSince(file, sinceMs);
  }
}
