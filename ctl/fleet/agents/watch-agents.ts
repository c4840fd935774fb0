import { type Clock, sleepUnlessAborted } from "../../../base/async/clock.ts";
import type { LiveKeys } from "../live-keys.ts";
import { HostChanges } from "../live-keys.ts";
import { type AgentReport, identityReports, joinedReports } from "./report.ts";

/** The fleet at one moment. */
export interface Sight {
  readonly agents: readonly AgentReport[];
  /** Wall clock. */
  readonly nowMs: number;
  /** Why the store does not answer. The agents are then as it told last. */
  readonly storeAway: string | undefined;
}

export interface WatchedFleet {
  readonly live: LiveKeys;
  readonly storeAway: () => string | undefined;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/** Changes that come faster are shown together. */
const SHOW_EVERY_MS = 500;
/** Figures get too old without any event. */
const RENEW_ALL_EVERY_MS = 30_000;

/** The agents, again and again. Throws the signal's reason, and why `live` has ended. */
export async function* watchAgents({
  live,
  storeAway,
  clock,
  signal,
}: WatchedFleet): AsyncGenerator<Sight, never> {
  using judged = new JudgedAgents(live, clock);
  for (; ; await sleepUnlessAborted(clock, SHOW_EVERY_MS, { signal })) {
    signal.throwIfAborted();
    yield judged.look(storeAway());
  }
}

/** The agents of a fleet that is followed. Only those whose keys have changed are judged again. */
export class JudgedAgents implements Disposable {
  readonly #live: LiveKeys;
  readonly #clock: Clock;
  readonly #changes: HostChanges;
  #reports = new Map<string, readonly AgentReport[]>();
  #agents: readonly AgentReport[] = [];
  #renewAtMs = 0;

  constructor(live: LiveKeys, clock: Clock) {
    this.#live = live;
    this.#clock = clock;
    this.#changes = new HostChanges(live, clock);
  }

  /** While nothing changes, `agents` is the same array. Throws why the keys are no longer followed. */
  look(storeAway: string | undefined): Sight {
    const clock = this.#clock;
    const [fleet, nowMs, changed] = [this.#live.current, clock.wallMs(), this.#changes.take()];
    if (changed === "all" || (clock.monotonicMs() >= this.#renewAtMs && storeAway === undefined)) {
      this.#reports = identityReports(fleet, { nowMs });
      this.#agents = joinedReports(this.#reports);
      this.#renewAtMs = clock.monotonicMs() + RENEW_ALL_EVERY_MS;
    } else if (changed.size > 0) {
      for (const id of changed) this.#reports.delete(id);
      for (const [id, renewed] of identityReports(fleet, { nowMs, ids: changed }))
        this.#reports.set(id, renewed);
      this.#agents = joinedReports(this.#reports);
    }
    return { agents: this.#agents, nowMs, storeAway };
  }

  [Symbol.dispose](): void {
    this.#changes[Symbol.dispose]();
  }
}
