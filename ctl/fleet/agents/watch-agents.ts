import { type Clock, sleepUnlessAborted } from "../../../base/async/clock.ts";
import { HostChanges, type LiveKeys } from "../live-keys.ts";
import { type AgentReport, identityReports, joinedReports } from "./report.ts";

/** The fleet at one moment. */
export interface FleetSample {
  readonly agents: readonly AgentReport[];
  /** Wall clock. */
  readonly nowMs: number;
  /** Set while the store is unavailable. `agents` is then the last known state. */
  readonly storeError: string | undefined;
}

export interface WatchedFleet {
  readonly live: LiveKeys;
  readonly storeError: () => string | undefined;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/** Faster changes are coalesced. */
const SHOW_EVERY_MS = 500;
/** A status can become stale without any event, so all reports are rebuilt periodically. */
const RENEW_ALL_EVERY_MS = 30_000;

/** Yields the fleet's state periodically. Throws the signal's reason, or the error that ended `live`. */
export async function* watchAgents({
  live,
  storeError,
  clock,
  signal,
}: WatchedFleet): AsyncGenerator<FleetSample, never> {
  using cache = new AgentReportCache(live, clock, { listsAwaited: true });
  for (; ; await sleepUnlessAborted(clock, SHOW_EVERY_MS, { signal })) {
    signal.throwIfAborted();
    yield cache.sample(storeError());
  }
}

/** Keeps the reports of a watched fleet up to date, rebuilding only those whose keys changed. */
export class AgentReportCache implements Disposable {
  readonly #live: LiveKeys;
  readonly #clock: Clock;
  readonly #listsAwaited: boolean;
  readonly #changes: HostChanges;
  #reports = new Map<string, readonly AgentReport[]>();
  #agents: readonly AgentReport[] = [];
  #renewAtMs = 0;

  constructor(live: LiveKeys, clock: Clock, { listsAwaited = false } = {}) {
    this.#listsAwaited = listsAwaited;
    this.#live = live;
    this.#clock = clock;
    this.#changes = new HostChanges(live, clock);
  }

  /** Returns the same `agents` array while nothing changes. Throws if the watch has failed. */
  sample(storeError: string | undefined): FleetSample {
    const clock = this.#clock;
    const [fleet, nowMs, changed] = [this.#live.current, clock.wallMs(), this.#changes.take()];
    const options = { nowMs, listsAwaited: this.#listsAwaited };
    if (changed === "all" || (clock.monotonicMs() >= this.#renewAtMs && storeError === undefined)) {
      this.#reports = identityReports(fleet, options);
      this.#agents = joinedReports(this.#reports);
      this.#renewAtMs = clock.monotonicMs() + RENEW_ALL_EVERY_MS;
    } else if (changed.size > 0) {
      for (const id of changed) this.#reports.delete(id);
      for (const [id, renewed] of identityReports(fleet, { ...options, ids: changed }))
        this.#reports.set(id, renewed);
      this.#agents = joinedReports(this.#reports);
    }
    return { agents: this.#agents, nowMs, storeError };
  }

  [Symbol.dispose](): void {
    this.#changes[Symbol.dispose]();
  }
}
