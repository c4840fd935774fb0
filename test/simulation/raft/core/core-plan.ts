import type { RaftLimits } from "../../../../store/raft/types.ts";
import type { Intensity } from "../faults/injector.ts";
import { SplittableRng } from "../runtime/splittable-rng.ts";

/** The parameters of a bare-core run, derived from the seed. */
export interface CorePlan extends Intensity {
  readonly rng: SplittableRng;
  /** "elections": short-lived leaders, a slow network and one entry per append (Raft paper, figure 8). */
  readonly profile: "any" | "elections";
  readonly members: number;
  readonly virtualMs: number;
  /** Client calls per second. */
  readonly callRate: number;
  /** Typical latency between members. */
  readonly delayMs: number;
  readonly limits: RaftLimits;
}

export function corePlanOf(seed: number): CorePlan {
  const rng = new SplittableRng(seed ^ 0x5eed);
  const profile = rng.pick(["any", "any", "any", "elections"] as const);
  const common = {
    rng,
    profile,
    virtualMs: 60_000 * (rng.chance(0.8) ? 1 : 1 + rng.below(5)),
    callRate: rng.pick([2, 10, 30, 100]),
    limits: limitsOf(rng),
  };
  if (profile === "elections") {
    const limits = { ...common.limits, appendBytes: 0, electionTicks: 4 };
    return { ...common, limits, members: 3, delayMs: rng.pick([10, 30]), pauseMs: 1000, durationMs: 3000 };
  }
  return {
    ...common,
    members: rng.pick([1, 2, 3, 3, 3, 3, 4, 5]),
    delayMs: rng.pick([0.3, 0.3, 3, 30]),
    pauseMs: rng.pick([500, 2000, 5000]),
    durationMs: rng.pick([1000, 3000, 8000]),
  };
}

/** The limits are small so that runs reach them. */
function limitsOf(rng: SplittableRng): RaftLimits {
  return {
    electionTicks: 10,
    heartbeatTicks: 1,
    uncommittedBytes: 2000,
    appendBytes: rng.pick([0, 200, 5000]),
    inflightMessages: rng.pick([1, 4, 100]),
    inflightBytes: 1000,
    applyingBytes: 200,
    pendingReads: 8,
  };
}
