import type { ConfChange, ConfChangeTransition, SingleChange } from "../../../../store/raft/conf-change.ts";
import type { Fault } from "../faults/injector.ts";
import type { SplittableRng } from "../runtime/splittable-rng.ts";
import type { CoreCluster } from "./core-cluster.ts";

const MEMBERS_MAX = 5;

/** Membership changes, both simple and by joint consensus, and leadership transfers. */
export function membershipFaults(cluster: CoreCluster, rng: SplittableRng): readonly Fault[] {
  return [
    {
      name: "membership",
      weight: 3,
      inject: () => {
        const confState = cluster.confState();
        const at = cluster.leader();
        if (confState === undefined || at === undefined) return undefined;
        const { voters, learners } = confState;
        const changes: SingleChange[] = [];
        const count = rng.chance(0.3) ? 2 : 1;
        for (let i = 0; i < count; i += 1) changes.push(oneChange({ cluster, rng, voters, learners }));
        const transition: ConfChangeTransition = rng.chance(0.2) ? "jointImplicit" : "auto";
        const change: ConfChange = { transition, changes, context: new Uint8Array(0) };
        cluster.change(at, change);
        return {
          what: changes.map(({ kind, id }) => `${kind} ${id.toString(16)}`).join(", "),
          heal: nothing,
        };
      },
    },
    {
      name: "transfer",
      weight: 2,
      inject: () => {
        const member = rng.pick(cluster.members);
        const to = rng.pick(cluster.ids());
        if (member?.process.state !== "alive") return undefined;
        member.core.transferLeader(to);
        member.schedule();
        return { what: `to ${to.toString(16)}`, heal: nothing };
      },
    },
  ];
}

function nothing(): void {
  // Instantaneous faults need no healing.
}

function oneChange(now: {
  readonly cluster: CoreCluster;
  readonly rng: SplittableRng;
  readonly voters: readonly bigint[];
  readonly learners: readonly bigint[];
}): SingleChange {
  const { cluster, rng, voters, learners } = now;
  if (learners.length > 0 && rng.chance(0.5)) return { kind: "addVoter", id: rng.pick(learners) };
  const isFull = voters.length + learners.length >= MEMBERS_MAX;
  if (voters.length > 1 && (isFull || rng.chance(0.4))) return { kind: "remove", id: rng.pick(voters) };
  return { kind: rng.chance(0.5) ? "addLearner" : "addVoter", id: cluster.join() };
}
