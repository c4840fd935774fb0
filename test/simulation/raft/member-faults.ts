import type { Chance } from "./chance.ts";
import type { Fault } from "./faults.ts";
import { type Inhabitants, victim } from "./network-faults.ts";
import type { SimProcess } from "./sim-process.ts";

/** Controls the members' processes. */
export interface Mortals extends Inhabitants {
  /** The member's current process, or undefined while it is down. */
  processOf(id: bigint): SimProcess | undefined;
  crash(id: bigint): void;
  start(id: bigint): void;
  /** Subscribes to leader elections. Returns a function that unsubscribes. */
  onLeader(listener: (id: bigint) => void): () => void;
  /** Subscribes to yields in the middle of applying an entry. Returns a function that unsubscribes. */
  onHalfEntry?(listener: (id: bigint) => void): () => void;
  /** Schedules `run` in virtual time, independently of any member's process. */
  after(ms: number, run: () => void): void;
}

/** The limit per fault. A single voter leads as soon as it starts, so it would crash thousands of times. */
const CRASHES_MAX = 30;

/** Crashes of one or all members, and process pauses. */
export function memberFaults(who: Mortals, chance: Chance): readonly Fault[] {
  const up = () => who.ids().filter((id) => who.processOf(id) !== undefined);
  const crash = (ids: readonly bigint[]) => {
    if (ids.length === 0) return undefined;
    for (const id of ids) who.crash(id);
    return {
      what: ids.map((id) => id.toString(16)).join(","),
      mend: () => {
        for (const id of ids) who.start(id);
      },
    };
  };
  /** Returns a function that crashes a member shortly and restarts it, at most CRASHES_MAX times. */
  const crashes: Crashes = ({ restartMs, lifeMs }) => {
    let left = CRASHES_MAX;
    return (id: bigint) => {
      left -= 1;
      if (left < 0) return;
      const process = who.processOf(id);
      who.after(chance.longTail(lifeMs), () => {
        if (process === undefined || who.processOf(id) !== process) return;
        who.crash(id);
        who.after(chance.longTail(restartMs), () => who.start(id));
      });
    };
  };
  const living = { ids: up, leader: () => who.leader() };
  return [
    {
      name: "crash",
      weight: 5,
      strike: () => {
        const id = victim(living, chance);
        return crash(id === undefined ? [] : [id]);
      },
    },
    {
      // Elections are where most bugs hide, so crash each new leader right after it wins.
      name: "crash new leaders",
      weight: 3,
      strike: () => {
        const restartMs = chance.pick([100, 1000, 3000]);
        const lifeMs = chance.pick([5, 20, 100]);
        const crashSoon = crashes({ restartMs, lifeMs });
        return { what: `after ${lifeMs} ms, for ${restartMs} ms`, mend: who.onLeader(crashSoon) };
      },
    },
    ...whileApplying(who, chance, crashes),
    { name: "crash all", weight: 1, strike: () => crash(up()) },
    {
      name: "crash and restart at once",
      weight: 2,
      strike: () => {
        const id = victim(living, chance);
        const struck = crash(id === undefined ? [] : [id]);
        struck?.mend();
        return struck;
      },
    },
    {
      name: "pause",
      weight: 3,
      strike: () => {
        const id = victim(living, chance);
        const process = id === undefined ? undefined : who.processOf(id);
        if (id === undefined || process === undefined) return undefined;
        process.pause();
        return { what: id.toString(16), mend: () => process.resume() };
      },
    },
  ];
}

type Crashes = (how: { readonly restartMs: number; readonly lifeMs: number }) => (id: bigint) => void;

/** Crashes a member partway through an entry, to check that a half-applied entry never becomes durable. */
function whileApplying(who: Mortals, chance: Chance, crashes: Crashes): readonly Fault[] {
  if (who.onHalfEntry === undefined) return [];
  const { onHalfEntry } = who;
  return [
    {
      name: "crash while applying",
      weight: 3,
      strike: () => {
        const restartMs = chance.pick([100, 1000]);
        const lifeMs = chance.pick([0, 1, 5]);
        const crashSoon = crashes({ restartMs, lifeMs });
        const end = onHalfEntry((id) => {
          if (chance.hits(0.3)) crashSoon(id);
        });
        return { what: `after ${lifeMs} ms, for ${restartMs} ms`, mend: end };
      },
    },
  ];
}
