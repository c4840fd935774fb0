import { setTimeout as sleep } from "node:timers/promises";
import type { Plan } from "./plan.ts";
import { playRound, type RoundOptions, type RoundResult } from "./round.ts";

export interface WaveResult {
  /** In the order of the plans. */
  readonly rounds: readonly (RoundResult & { readonly plan: Plan })[];
  readonly isBrokerKilled: boolean;
}

/** Plays rounds at the same time, each on a wire of its own. The first plan that kills the broker does so for all. */
export async function playWave(
  plans: readonly Plan[],
  options: Pick<RoundOptions, "bed" | "delivery" | "bytesPerSecond" | "keepIn">,
): Promise<WaveResult> {
  const { kafka, wires } = options.bed;
  const begun = Promise.withResolvers<void>();
  let beginning = plans.length;
  const allBegun = () => {
    beginning -= 1;
    if (beginning === 0) begun.resolve();
    return begun.promise;
  };
  const killAfterMs = plans.map((plan) => plan.killBrokerAfterMs).find((ms) => ms !== undefined);
  const brokerIsBack = begun.promise.then(async () => {
    if (killAfterMs === undefined) return false;
    await sleep(killAfterMs);
    await kafka.kill();
    await kafka.restart();
    return true;
  });
  const rounds = plans.map(async (plan, index) => {
    const wire = wires[index];
    if (wire === undefined) throw new Error(`${plans.length} rounds cannot share ${wires.length} wires`);
    return { plan, ...(await playRound({ ...options, plan, wire, allBegun, brokerIsBack })) };
  });
  return { rounds: await Promise.all(rounds), isBrokerKilled: await brokerIsBack };
}
