import type { Logger } from "pino";
import { Violation } from "../../support/simulation/violation.ts";
import type { Mutation } from "./checks/observer.ts";
import type { BulkClient } from "./clients/bulk-client.ts";
import type { KvClient } from "./clients/kv-client.ts";
import type { LeaseClient } from "./clients/lease-client.ts";
import { assertAgreement, isQuiescent, whyNotQuiescent } from "./end-checks.ts";
import { planOf } from "./plan.ts";
import type { Timeline } from "./runtime/timeline.ts";
import { World } from "./world.ts";

/** The liveness bound after the last fault, in election timeouts. */
const LIVENESS_ELECTIONS = 40;

export interface Outcome {
  readonly seed: number;
  readonly violation: unknown;
  /** The last messages and faults. Empty unless there is a violation. */
  readonly log: readonly string[];
  readonly virtualMs: number;
  readonly events: number;
  readonly traceHash: number;
  readonly acknowledged: number;
  readonly unknown: number;
  readonly revisions: number;
  readonly leaders: number;
  readonly watched: number;
  readonly renewals: number;
  readonly memberChanges: number;
  /** How often a member yielded in the middle of applying an entry. */
  readonly applyYields: number;
  /** How often a watch requested a compacted revision. */
  readonly compactedWatches: number;
}

/** Simulates a cluster for one seed. Must be called outside a microtask: see `outsideOfMicrotasks()`. */
export function runSeed(
  seed: number,
  options: {
    readonly mutation?: Mutation;
    readonly logger?: (name: string, timeline: Timeline) => Logger;
  } = {},
): Outcome {
  using _changed = options.mutation?.classes?.();
  const world = new World({ plan: planOf(seed), ...options });
  try {
    runWithFaults(world);
    quiesce(world);
  } catch (error) {
    world.violation ??= error;
  }
  const { timeline, operations, violation } = world;
  return {
    seed,
    violation,
    log: violation === undefined ? [] : world.log.lines(),
    virtualMs: timeline.nowMs,
    events: timeline.eventCount,
    traceHash: timeline.traceHash,
    acknowledged: operations.done,
    unknown: operations.unknown,
    revisions: world.history.revision,
    leaders: world.invariants.leaderCount,
    watched: world.watchClients.reduce((sum, { eventsReceived }) => sum + eventsReceived, 0),
    renewals: world.leaseClients.reduce((sum, { renewed }) => sum + renewed, 0),
    memberChanges: world.operator.changes,
    applyYields: world.observer.applyYields,
    compactedWatches: world.watchClients.reduce((sum, { compactions }) => sum + compactions, 0),
  };
}

function runWithFaults(world: World): void {
  const { timeline, plan, injector } = world;
  for (const client of [...writersOf(world), ...world.watchClients]) client.start();
  injector.start();
  if (plan.operatorPauseMs > 0) world.operator.start();
  timeline.run({ untilMs: plan.virtualMs, isOver: () => world.violation !== undefined });
  if (world.violation !== undefined) throw world.violation;
}

/** Heals all faults and checks liveness: in bounded time, writes commit, members and watches catch up, leases end. */
function quiesce(world: World): void {
  const { timeline, injector, plan, cluster } = world;
  injector.stop();
  world.operator.stop();
  for (const client of world.watchClients) client.reconnectEagerly();
  for (const id of cluster.ids()) cluster.start(id);
  const { tickMs, electionTicks } = plan.tuning.limits;
  const limitMs = timeline.nowMs + LIVENESS_ELECTIONS * tickMs * electionTicks;
  const before = world.operations.done;
  const isOver = () => world.violation !== undefined;
  // Keep the clients running until writes commit again, then stop them.
  timeline.run({ untilMs: limitMs, isOver: () => isOver() || world.operations.done > before + 2 });
  for (const client of writersOf(world)) client.stop();
  const restMs = timeline.nowMs + LIVENESS_ELECTIONS * tickMs * electionTicks;
  let nextPollMs = 0;
  const isAtRest = () => {
    if (timeline.nowMs < nextPollMs) return false;
    nextPollMs = timeline.nowMs + tickMs;
    return isQuiescent(world);
  };
  timeline.run({ untilMs: restMs, isOver: () => isOver() || isAtRest() });
  if (world.violation !== undefined) throw world.violation;
  if (world.operations.done <= before)
    throw new Violation("liveness", `nothing is committed after the last fault: ${whyNotQuiescent(world)}`);
  if (!isQuiescent(world)) throw new Violation("liveness", whyNotQuiescent(world));
  assertAgreement(world);
}

function writersOf({
  kvClients,
  leaseClients,
  bulkClients,
}: World): readonly (KvClient | LeaseClient | BulkClient)[] {
  return [...kvClients, ...leaseClients, ...bulkClients];
}

/** Formats a failed run: the last messages, the violation, and the command that reproduces it. */
export function report({ seed, violation, log }: Pick<Outcome, "seed" | "violation" | "log">): string {
  const what = violation instanceof Error ? (violation.stack ?? violation.message) : String(violation);
  return [...log, what, `again: SIM_SEED=${seed} node test/simulation/raft/run.ts`].join("\n");
}
