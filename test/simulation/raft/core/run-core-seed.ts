import type { RaftCore } from "../../../../store/raft/types.ts";
import { Violation } from "../../../support/simulation/violation.ts";
import { type Fault, FaultInjector } from "../faults/injector.ts";
import { memberFaults } from "../faults/member-faults.ts";
import { networkFaults } from "../faults/network-faults.ts";
import { CoreCluster } from "./core-cluster.ts";
import { membershipFaults } from "./core-membership.ts";
import { type CorePlan, corePlanOf } from "./core-plan.ts";

export interface CoreOutcome {
  readonly violation: Error | undefined;
  readonly log: readonly string[];
  readonly events: number;
  readonly acknowledged: number;
  readonly reads: number;
  readonly leaders: number;
  readonly virtualMs: number;
  readonly traceHash: number;
}

/** The cluster must converge within this time after the last fault. */
const LIVENESS_MS = 60_000;

const ELECTION_FAULTS = ["crash new leaders", "bad link"];

/** Simulates a cluster of bare cores for one seed. Must be called outside a microtask. */
export function runCoreSeed(
  seed: number,
  options: { readonly wrap?: (core: RaftCore) => RaftCore } = {},
): CoreOutcome {
  const plan = corePlanOf(seed);
  const cluster = new CoreCluster({ seed, plan, wrap: options.wrap });
  let violation: Error | undefined;
  try {
    runWithFaults(cluster, plan);
  } catch (error) {
    violation = error instanceof Error ? error : new Error(String(error));
  }
  return {
    violation,
    log: cluster.log.lines(),
    events: cluster.timeline.eventCount,
    acknowledged: cluster.acknowledged,
    reads: cluster.readsServed,
    leaders: cluster.invariants.leaderCount,
    virtualMs: cluster.timeline.nowMs,
    traceHash: cluster.timeline.traceHash,
  };
}

function runWithFaults(cluster: CoreCluster, plan: CorePlan): void {
  const { timeline } = cluster;
  const { rng } = plan;
  const injector = new FaultInjector({
    process: cluster.external,
    rng: rng.fork(),
    faults: chosenFaults(cluster, plan),
    intensity: plan,
    log: cluster.log,
  });
  injector.start();
  const clients = rng.fork();
  let isOver = false;
  const call = () => {
    if (isOver) return;
    const id = clients.pick(cluster.ids());
    if (clients.chance(0.3)) cluster.read(id);
    else cluster.propose(id);
    cluster.external.after(clients.longTail(1000 / plan.callRate), call);
  };
  call();
  timeline.run({ untilMs: plan.virtualMs, isOver: () => false });
  isOver = true;
  injector.stop();
  const endMs = timeline.nowMs + LIVENESS_MS;
  const nudge = () => {
    cluster.propose(cluster.leader() ?? 0n);
    cluster.external.after(1000, nudge);
  };
  nudge();
  const before = cluster.acknowledged;
  timeline.run({ untilMs: endMs, isOver: () => cluster.acknowledged > before + 3 && isCaughtUp(cluster) });
  if (timeline.nowMs >= endMs) throw new Violation("liveness", describe(cluster));
}

/** Enables a random subset of the faults, so that rare combinations are common under some seed (swarm testing). */
function chosenFaults(cluster: CoreCluster, { rng, profile }: CorePlan): readonly Fault[] {
  const processes = {
    ids: () => cluster.ids(),
    leader: () => cluster.leader(),
    processOf: (id: bigint) => cluster.slots.get(id)?.member?.process,
    crash: (id: bigint) => cluster.crash(id),
    start: (id: bigint) => cluster.start(id),
    onLeader: (listener: (id: bigint) => void) => cluster.invariants.onLeader(listener),
    after: (ms: number, run: () => void) => cluster.external.after(ms, run),
  };
  const all = [
    ...networkFaults(cluster.network, processes, rng.fork()),
    ...memberFaults(processes, rng.fork()),
    ...membershipFaults(cluster, rng.fork()),
  ];
  if (profile === "elections") return all.filter(({ name }) => ELECTION_FAULTS.includes(name));
  const chosen = all.filter(() => rng.chance(0.5));
  return chosen.length === 0 ? all : chosen;
}

/** True if all voters and learners have applied the whole committed log and agree on the result. */
function isCaughtUp(cluster: CoreCluster): boolean {
  const confState = cluster.confState();
  const configured = cluster.members.filter(
    ({ id }) => confState?.voters.includes(id) || confState?.learners.includes(id),
  );
  const [first] = configured;
  return (
    first !== undefined &&
    confState?.votersOutgoing.length === 0 &&
    configured.every((member) => member.appliedIndex >= cluster.invariants.committedIndex) &&
    configured.every(
      ({ values }) => values.length === first.values.length && values.at(-1) === first.values.at(-1),
    )
  );
}

function describe(cluster: CoreCluster): string {
  const members = cluster.members.map(({ id, core, process, appliedIndex, confState }) => {
    const { role, term, commit, lastIndex, leader } = core.status;
    const conf = `voters ${confState.voters.join(",")}|${confState.votersOutgoing.join(",")} learners ${confState.learners.join(",")}`;
    return `${id} ${process.state} ${role} of ${leader} t${term} last ${lastIndex} commit ${commit} applied ${appliedIndex} ${conf}`;
  });
  return `no commit on every member ${LIVENESS_MS / 1000} s after the last fault: ${members.join("; ")}`;
}
