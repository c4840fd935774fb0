import type { SimProcess } from "../runtime/sim-process.ts";
import type { SplittableRng } from "../runtime/splittable-rng.ts";
import type { Fault } from "./injector.ts";
import { type ClusterView, pickTarget } from "./network-faults.ts";

/** Controls the members' processes. */
export interface ProcessControl extends ClusterView {
  /** The member's current process, or undefined while it is down. */
  processOf(id: bigint): SimProcess | undefined;
  crash(id: bigint): void;
  start(id: bigint): void;
  /** Subscribes to leader elections. Returns a function that unsubscribes. */
  onLeader(listener: (id: bigint) => void): () => void;
  /** Subscribes to yields in the middle of applying an entry. Returns a function that unsubscribes. */
  onApplyYield?(listener: (id: bigint) => void): () => void;
  /** Schedules `run` in virtual time, independently of any member's process. */
  after(ms: number, run: () => void): void;
}

/** The limit per fault. A single voter leads as soon as it starts, so it would crash thousands of times. */
const CRASHES_MAX = 30;

/** Crashes of one or all members, and process pauses. */
export function memberFaults(targets: ProcessControl, rng: SplittableRng): readonly Fault[] {
  const up = () => targets.ids().filter((id) => targets.processOf(id) !== undefined);
  const crash = (ids: readonly bigint[]) => {
    if (ids.length === 0) return undefined;
    for (const id of ids) targets.crash(id);
    return {
      what: ids.map((id) => id.toString(16)).join(","),
      heal: () => {
        for (const id of ids) targets.start(id);
      },
    };
  };
  /** Returns a function that crashes a member shortly and restarts it, at most CRASHES_MAX times. */
  const crashes: Crashes = ({ restartMs, uptimeMs }) => {
    let left = CRASHES_MAX;
    return (id: bigint) => {
      left -= 1;
      if (left < 0) return;
      const process = targets.processOf(id);
      targets.after(rng.longTail(uptimeMs), () => {
        if (process === undefined || targets.processOf(id) !== process) return;
        targets.crash(id);
        targets.after(rng.longTail(restartMs), () => targets.start(id));
      });
    };
  };
  const running = { ids: up, leader: () => targets.leader() };
  return [
    {
      name: "crash",
      weight: 5,
      inject: () => {
        const id = pickTarget(running, rng);
        return crash(id === undefined ? [] : [id]);
      },
    },
    {
      // Elections are where most bugs hide, so crash each new leader right after it wins.
      name: "crash new leaders",
      weight: 3,
      inject: () => {
        const restartMs = rng.pick([100, 1000, 3000]);
        const uptimeMs = rng.pick([5, 20, 100]);
        const crashSoon = crashes({ restartMs, uptimeMs });
        return { what: `after ${uptimeMs} ms, for ${restartMs} ms`, heal: targets.onLeader(crashSoon) };
      },
    },
    ...whileApplying(targets, rng, crashes),
    { name: "crash all", weight: 1, inject: () => crash(up()) },
    {
      name: "crash and restart at once",
      weight: 2,
      inject: () => {
        const id = pickTarget(running, rng);
        const injected = crash(id === undefined ? [] : [id]);
        injected?.heal();
        return injected;
      },
    },
    {
      name: "pause",
      weight: 3,
      inject: () => {
        const id = pickTarget(running, rng);
        const process = id === undefined ? undefined : targets.processOf(id);
        if (id === undefined || process === undefined) return undefined;
        process.pause();
        return { what: id.toString(16), heal: () => process.resume() };
      },
    },
  ];
}

type Crashes = (how: { readonly restartMs: number; readonly uptimeMs: number }) => (id: bigint) => void;

/** Crashes a member partway through an entry, to check that a half-applied entry never becomes durable. */
function whileApplying(targets: ProcessControl, rng: SplittableRng, crashes: Crashes): readonly Fault[] {
  if (targets.onApplyYield === undefined) return [];
  const { onApplyYield } = targets;
  return [
    {
      name: "crash while applying",
      weight: 3,
      inject: () => {
        const restartMs = rng.pick([100, 1000]);
        const uptimeMs = rng.pick([0, 1, 5]);
        const crashSoon = crashes({ restartMs, uptimeMs });
        const end = onApplyYield((id) => {
          if (rng.chance(0.3)) crashSoon(id);
        });
        return { what: `after ${uptimeMs} ms, for ${restartMs} ms`, heal: end };
      },
    },
  ];
}
