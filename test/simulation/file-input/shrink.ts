import { inspect } from "node:util";
import { invariantOf } from "../../support/simulation/violation.ts";
import { DEFAULTS, type Operation, type Scenario } from "./scenario.ts";
import { type Outcome, simulate } from "./simulation.ts";

const RUNS_MAX = 400;

/** Looks for a smaller scenario that violates the same invariant: fewer operations, and more defaults. */
export async function shrink(failure: Outcome): Promise<Outcome> {
  let best = failure;
  let runs = 0;
  const attempt = async (scenario: Scenario) => {
    if (++runs > RUNS_MAX) return false;
    const outcome = await simulate(scenario);
    if (outcome.violation === undefined || invariantOf(outcome.violation) !== invariantOf(failure.violation))
      return false;
    best = outcome;
    return true;
  };
  const replace = (at: number, count: number, ...ops: Operation[]) =>
    attempt({ ...best.scenario, ops: best.scenario.ops.toSpliced(at, count, ...ops) });
  const removeOperations = async (count: number) => {
    for (let at = best.scenario.ops.length - count; at >= 0; at -= count) await replace(at, count);
  };

  for (let count = failure.scenario.ops.length >> 1; count >= 1; count >>= 1) await removeOperations(count);
  for (const [key, value] of Object.entries(DEFAULTS)) {
    const isDefault = best.scenario[key as keyof Scenario] === value;
    if (isDefault) best = { ...best, scenario: without(best.scenario, key) };
    // Rules need a format: the oracle knows no events in plain lines.
    else if (key !== "format" || Object.keys(best.scenario.rules ?? {}).length === 0)
      await attempt(without(best.scenario, key));
  }
  for (const key of Object.keys(best.scenario.rules ?? {}))
    await attempt({ ...best.scenario, rules: without(best.scenario.rules ?? {}, key) });
  for (const [at, op] of best.scenario.ops.entries()) {
    for (const key of Object.keys(op).filter((one) => one !== "op"))
      await replace(at, 1, without(best.scenario.ops[at] ?? op, key));
  }
  await removeOperations(1);
  return best;
}

/** What happened, the violation, and the scenario as source code for a regression test. */
export function report({ scenario, violation, transcript }: Outcome): string {
  const error =
    violation instanceof Error && violation.name !== "Violation" ? violation.stack : String(violation);
  return [
    ...transcript,
    error,
    inspect(scenario, { depth: null, breakLength: 110, maxArrayLength: null }),
  ].join("\n");
}

function without<T extends object>(object: T, key: string): T {
  return Object.fromEntries(Object.entries(object).filter(([other]) => other !== key)) as T;
}
