import { inOwnFolder } from "./own-folder.ts";
import type { Plan } from "./plan.ts";
import { Sequence } from "./sequence.ts";

/** What a sequence came to. */
export interface Outcome {
  readonly plan: Plan;
  readonly violation: unknown;
  /** What happened, a line each. */
  readonly history: readonly string[];
  readonly contents: number;
  readonly deliveries: number;
  readonly losses: number;
}

/** Lives through a plan, one at a time in a process; the violation is in the answer. */
export function runPlan(plan: Plan): Promise<Outcome> {
  return inOwnFolder((folder) => runIn(folder, plan));
}

async function runIn(folder: string, plan: Plan): Promise<Outcome> {
  const sequence = new Sequence(plan, folder);
  let violation: unknown;
  try {
    await sequence.run();
  } catch (error) {
    violation = error;
  } finally {
    await sequence.close();
  }
  const { world, lossRecords, history } = sequence.facts;
  return {
    plan,
    violation,
    history: history.map((line) => line.replaceAll(folder, "")),
    contents: world.contents.length,
    deliveries: sequence.deliveries,
    losses: lossRecords.length,
  };
}
