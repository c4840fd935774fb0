import type { BulkLoad } from "./clients/bulk-client.ts";
import type { KvLoad } from "./clients/kv-client.ts";
import type { WatchLoad } from "./clients/watch-client.ts";
import type { MemberTuning } from "./cluster/sim-member.ts";
import type { Intensity } from "./faults/injector.ts";
import { healthyLink, type LinkConditions } from "./runtime/network.ts";
import { SplittableRng } from "./runtime/splittable-rng.ts";

/** The parameters of a run, derived from the seed. Each rare condition is common under some seed (swarm testing). */
export interface Plan {
  readonly rng: SplittableRng;
  readonly profile: "any" | "elections";
  readonly members: number;
  readonly virtualMs: number;
  readonly tuning: MemberTuning;
  readonly intensity: Intensity;
  /** Typical time between membership changes. 0 disables them. */
  readonly operatorPauseMs: number;
  /** Each seed enables a subset of the faults. */
  readonly hasFault: (name: string) => boolean;
  /** The link conditions while no fault is active. */
  readonly conditions: LinkConditions;
  readonly keys: readonly string[];
  readonly kvClients: number;
  readonly leaseClients: number;
  readonly watchClients: number;
  readonly watchLoad: Pick<WatchLoad, "stayMs" | "offlineRate">;
  readonly load: KvLoad;
  /** Undefined if the run has no bulk client. */
  readonly bulk: BulkLoad | undefined;
  /** Whether peer messages pass through the wire codec. */
  readonly encodesMessages: boolean;
  /** Typical latency between a client and a member. */
  readonly clientDelayMs: number;
}

const ELECTION_FAULTS = ["crash new leaders", "crash and restart at once"];

/** The approximate number of KV calls per run, regardless of its length. */
const CALLS = 220;

/** The fraction of seeds that have a bulk client. */
const BULK_RATE = 0.06;
/** The approximate number of keys that the bulk client puts per run. */
const BULK_KEYS = 1500;

export function planOf(seed: number): Plan {
  const rng = new SplittableRng(seed ^ 0x5eed);
  const profile = rng.chance(0.15) ? "elections" : "any";
  const minutes = rng.chance(0.9) ? 1 : 2 + rng.below(9);
  const kvClients = 1 + rng.below(4);
  const valueBytes = rng.pick([8, 40, 400]);
  const common = {
    rng,
    profile,
    virtualMs: minutes * 60_000,
    tuning: tuningOf(rng, minutes),
    keys: "abcdefgh".slice(0, rng.pick([1, 2, 4, 8])).split(""),
    kvClients,
    leaseClients: rng.below(3),
    watchClients: 1 + rng.below(3),
    watchLoad: { stayMs: 8000 * minutes, offlineRate: rng.pick([0, 0.1, 0.5]) },
    load: {
      thinkMs: (minutes * 60_000 * kvClients) / CALLS / 1.5,
      writeRate: rng.pick([0.3, 0.6, 0.9]),
      compacts: rng.chance(0.4),
      valueBytes,
    },
    bulk: rng.chance(BULK_RATE) ? bulkOf(rng, minutes) : undefined,
    encodesMessages: rng.chance(0.25),
    clientDelayMs: rng.pick([0.2, 1, 10]),
  } as const;
  if (profile === "elections") return electionsPlan(common, minutes);
  return {
    ...common,
    members: rng.pick([1, 3, 3, 3, 3, 3, 3, 5]),
    intensity: {
      pauseMs: rng.pick([800, 2000, 5000]) * minutes,
      durationMs: rng.pick([1000, 3000, 8000]) * minutes,
    },
    operatorPauseMs: rng.pick([0, 0, 0, 2000, 5000]) * minutes,
    hasFault: () => rng.chance(0.5),
    conditions: healthyLink(rng.pick([0.3, 0.3, 3, 30])),
  };
}

type Common = Omit<Plan, "members" | "intensity" | "operatorPauseMs" | "hasFault" | "conditions">;

/** Short-lived leaders, a slow network and one entry per append (Raft paper, figure 8). */
function electionsPlan(common: Common, minutes: number): Plan {
  const { rng, tuning } = common;
  return {
    ...common,
    tuning: { ...tuning, limits: { ...tuning.limits, electionTicks: 4, appendBytes: 0 } },
    members: 3,
    intensity: { pauseMs: 300 * minutes, durationMs: 3000 * minutes },
    operatorPauseMs: 0,
    hasFault: (name) => ELECTION_FAULTS.includes(name),
    conditions: healthyLink(rng.pick([10, 30])),
  };
}

function tuningOf(rng: SplittableRng, minutes: number): MemberTuning {
  return {
    turnMs: rng.pick([0, 0.2, 2]),
    clockReadMs: rng.pick([0, 0, 0.1, 1]),
    corruptCheckMs: rng.pick([0, 7000]) * minutes,
    limits: {
      // Ticks scale with the run's length, so that a long run costs no more CPU than a short one.
      tickMs: 100 * minutes,
      electionTicks: 10,
      heartbeatTicks: 1,
      requestTimeoutMs: 5000 + 2000 * minutes,
      segmentBytes: rng.pick([4, 16, 64]) * 1024,
      keptEntries: rng.pick([0, 5, 50, 5000]),
      keptBytes: rng.pick([1024, 1024 * 1024]),
      flushMs: rng.pick([50, 100, 1000]),
      flushBytes: rng.pick([500, 10_000]),
      unflushedBytes: 1024 * 1024,
      writeBytes: rng.pick([200, 100_000]),
      applyMs: rng.pick([0, 10]),
      applyingBytes: rng.pick([100, 100_000]),
      appendBytes: rng.pick([0, 100, 100_000]),
      inflightMessages: rng.pick([1, 4, 512]),
      inflightBytes: rng.pick([1000, 1024 * 1024]),
      uncommittedBytes: rng.pick([5000, 1024 * 1024]),
      pendingReads: rng.pick([2, 4096]),
    },
  };
}

function bulkOf(rng: SplittableRng, minutes: number): BulkLoad {
  const keys = rng.pick([150, 600, 1200]);
  return { keys, pauseMs: (minutes * 60_000 * keys) / BULK_KEYS / 2 };
}
