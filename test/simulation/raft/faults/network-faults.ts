import type { LinkConditions, Network } from "../runtime/network.ts";
import type { SplittableRng } from "../runtime/splittable-rng.ts";
import type { Fault } from "./injector.ts";

type Direction = readonly [from: bigint, to: bigint];

/** The current members and their leader. */
export interface ClusterView {
  ids(): readonly bigint[];
  leader(): bigint | undefined;
}

/** One-way and two-way link cuts, partitions, and lossy or slow links. */
export function networkFaults(network: Network, targets: ClusterView, rng: SplittableRng): readonly Fault[] {
  const cut = (what: string, directions: readonly Direction[]) =>
    directions.length === 0 ? undefined : { what, heal: network.cut(directions) };
  return [
    {
      name: "cut one way",
      weight: 2,
      inject: () => {
        const [from, to] = rng.shuffled(targets.ids());
        return from === undefined || to === undefined
          ? undefined
          : cut(`${hex(from)}→${hex(to)}`, [[from, to]]);
      },
    },
    {
      name: "isolate",
      weight: 3,
      inject: () => {
        const one = pickTarget(targets, rng);
        return one === undefined ? undefined : cut(hex(one), bothWays([one], others(targets, [one])));
      },
    },
    {
      name: "deafen or silence",
      weight: 2,
      inject: () => {
        const one = pickTarget(targets, rng);
        if (one === undefined) return undefined;
        const isDeaf = rng.chance(0.5);
        const directions = others(targets, [one]).map(
          (other): Direction => (isDeaf ? [other, one] : [one, other]),
        );
        return cut(`${hex(one)} ${isDeaf ? "hears" : "is heard by"} nobody`, directions);
      },
    },
    {
      name: "partition",
      weight: 3,
      inject: () => {
        const ids = rng.shuffled(targets.ids());
        const half = ids.slice(0, 1 + rng.below(ids.length - 1));
        return cut(half.map(hex).join(","), bothWays(half, others(targets, half)));
      },
    },
    {
      name: "bad network",
      weight: 3,
      inject: () => {
        const conditions = degradedLink(rng);
        network.setConditions(conditions);
        return { what: JSON.stringify(conditions), heal: () => network.setConditions() };
      },
    },
    {
      name: "bad link",
      weight: 2,
      inject: () => {
        const [from, to] = rng.shuffled(targets.ids());
        if (from === undefined || to === undefined) return undefined;
        const conditions = degradedLink(rng);
        network.setLinkConditions(from, to, conditions);
        return {
          what: `${hex(from)}→${hex(to)} ${JSON.stringify(conditions)}`,
          heal: () => network.setLinkConditions(from, to),
        };
      },
    },
  ];
}

/** Picks the target of a fault, with a bias toward the leader. */
export function pickTarget(targets: ClusterView, rng: SplittableRng): bigint | undefined {
  const ids = targets.ids();
  if (ids.length === 0) return undefined;
  const leader = targets.leader();
  return leader !== undefined && rng.chance(0.5) ? leader : rng.pick(ids);
}

function degradedLink(rng: SplittableRng): LinkConditions {
  const some = (most: number) => (rng.chance(0.5) ? Number((rng.next() * most).toFixed(3)) : 0);
  return {
    dropRate: some(0.4),
    duplicateRate: some(0.4),
    reorderRate: some(0.4),
    delayMs: rng.pick([0.3, 3, 20, 80]),
  };
}

function others(targets: ClusterView, group: readonly bigint[]): readonly bigint[] {
  return targets.ids().filter((id) => !group.includes(id));
}

function bothWays(group: readonly bigint[], rest: readonly bigint[]): readonly Direction[] {
  return group.flatMap((one) =>
    rest.flatMap((other): Direction[] => [
      [one, other],
      [other, one],
    ]),
  );
}

function hex(id: bigint): string {
  return id.toString(16);
}
