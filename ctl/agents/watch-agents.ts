import { type Clock, sleepUnlessAborted } from "../../base/clock.ts";
import { HostChanges } from "../fleet/host-changes.ts";
import type { LiveKeys } from "../fleet/live-keys.ts";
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

/** The agents, again and again. Only those whose keys have changed are judged again. Throws the signal's reason, and why `live` has ended. */
export async function* watchAgents({
  live,
  storeAway,
  clock,
  signal,
}: WatchedFleet): AsyncGenerator<Sight, never> {
  using changes = new HostChanges(live, clock);
  let reports = new Map<string, readonly AgentReport[]>();
  let agents: readonly AgentReport[] = [];
  for (let renewAtMs = 0; ; await sleepUnlessAborted(clock, SHOW_EVERY_MS, { signal })) {
    signal.throwIfAborted();
    const [fleet, nowMs, changed] = [live.current, clock.wallMs(), changes.take()];
    if (changed === "all" || (clock.monotonicMs() >= renewAtMs && storeAway() === undefined)) {
      reports = identityReports(fleet, { nowMs });
      agents = joinedReports(reports);
      renewAtMs = clock.monotonicMs() + RENEW_ALL_EVERY_MS;
    } else if (changed.size > 0) {
      for (const id of changed) reports.delete(id);
      for (const [id, renewed] of identityReports(fleet, { nowMs, ids: changed })) reports.set(id, renewed);
      agents = joinedReports(reports);
    }
    yield { agents, nowMs, storeAway: storeAway() };
  }
}
