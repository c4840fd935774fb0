import { MoveLeaderRequest } from "../../../../store/proto/gen/rpc.ts";
import type { SimCluster } from "../cluster/sim-cluster.ts";
import type { SimMachine } from "../cluster/sim-member.ts";
import type { Caller } from "../runtime/caller.ts";
import type { SplittableRng } from "../runtime/splittable-rng.ts";
import type { Fault } from "./injector.ts";
import { type ClusterView, pickTarget } from "./network-faults.ts";

/** The bounds of clock drift. */
export const CLOCK_RATE_MAX = 1.1;
const CLOCK_RATE_MIN = 0.9;

/** Slow, full and failing disks, clock drift and jumps, MoveLeader requests and graceful stops. */
export function machineFaults(cluster: SimCluster, caller: Caller, rng: SplittableRng): readonly Fault[] {
  const targets: ClusterView = { ids: () => cluster.ids(), leader: () => cluster.leader() };
  const onOne = (inject: (machine: SimMachine) => { readonly what: string; heal(): void }) => () => {
    const machine = cluster.machines.get(pickTarget(targets, rng) ?? 0n);
    if (machine === undefined) return undefined;
    const { what, heal } = inject(machine);
    return { what: `${machine.name} ${what}`, heal };
  };
  return [
    {
      name: "slow disk",
      weight: 2,
      inject: onOne(({ disk }) => {
        disk.syncMs = rng.pick([5, 30, 150, 600]);
        return { what: `${disk.syncMs} ms`, heal: () => disk.repair() };
      }),
    },
    {
      name: "full disk",
      weight: 1,
      inject: onOne(({ disk }) => {
        disk.isFull = true;
        return { what: "", heal: () => disk.repair() };
      }),
    },
    {
      name: "failing disk",
      weight: 1,
      inject: onOne(({ disk }) => {
        const operation = rng.pick([
          "sync",
          "write",
          "read",
          "open",
          "rename",
          "syncFolder",
          "remove",
          "truncate",
        ] as const);
        disk.fail(operation, { once: rng.chance(0.7) });
        return { what: operation, heal: () => disk.repair() };
      }),
    },
    {
      name: "clock drift",
      weight: 1,
      inject: onOne(({ clock }) => {
        clock.rate = rng.between(CLOCK_RATE_MIN, CLOCK_RATE_MAX);
        return { what: clock.rate.toFixed(3), heal: nothing };
      }),
    },
    {
      name: "clock jump",
      weight: 1,
      inject: onOne(({ clock }) => {
        const ms = Math.floor(rng.between(-1, 1) * 10 ** rng.between(2, 9));
        clock.jumpWall(ms);
        return { what: `${ms} ms`, heal: nothing };
      }),
    },
    {
      name: "move leader",
      weight: 2,
      inject: () => {
        const id = cluster.leader();
        const to = rng.pick(cluster.ids());
        const endpoint = cluster.endpoints().find((each) => each?.process === cluster.processOf(id ?? 0n));
        if (endpoint === undefined) return undefined;
        const request = MoveLeaderRequest.encode({ targetID: to }).finish();
        void caller.call(endpoint, "/etcdserverpb.Maintenance/MoveLeader", request, { timeoutMs: 5000 });
        return { what: `to ${to.toString(16)}`, heal: nothing };
      },
    },
    {
      name: "stop",
      weight: 2,
      inject: onOne((machine) => {
        machine.restartBlocks += 1;
        cluster.stop(machine.id);
        return {
          what: "",
          heal: () => {
            machine.restartBlocks -= 1;
            cluster.start(machine.id);
          },
        };
      }),
    },
  ];
}

function nothing(): void {
  // Instantaneous faults need no healing.
}
