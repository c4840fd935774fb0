import assert from "node:assert/strict";
import { syncBuiltinESMExports } from "node:module";
import { suite, test } from "node:test";
import { seedsFrom } from "../../support/simulation/seeds-from.ts";
import { Violation } from "../../support/simulation/violation.ts";
import { FAULTS, FIRST_SEEDS, NEEDED_OPS } from "./faults.ts";
import type { OpKind } from "./plan.ts";
import { planOf } from "./plan.ts";
import { runPlan } from "./run-plan.ts";

/** A bug that is not found in so many sequences would not be found by any run that somebody waits for. */
const SEEDS_MAX = 4000;

suite("the model finds", () => {
  for (const [name, switchOn] of Object.entries(FAULTS)) {
    test(name, async (t) => {
      switchOn(t.mock);
      const { seed, violation } = await firstViolation(NEEDED_OPS[name], FIRST_SEEDS[name]);
      t.mock.reset();
      syncBuiltinESMExports();
      assert.ok(violation instanceof Violation, `seed ${seed}: ${violation}`);
      assert.equal(
        (await runPlan(planOf(seed))).violation,
        undefined,
        `seed ${seed} fails without the fault too`,
      );
      t.diagnostic(`seed ${seed}: ${violation.invariant}`);
    });
  }
});

async function firstViolation(
  needed: OpKind = "step",
  firstSeed = 1,
): Promise<{ readonly seed: number; readonly violation: unknown }> {
  for (const seed of seedsFrom(firstSeed, SEEDS_MAX)) {
    const plan = planOf(seed);
    if (!plan.ops.some(({ kind }) => kind === needed)) continue;
    const { violation } = await runPlan(plan);
    if (violation !== undefined) return { seed, violation };
  }
  return { seed: SEEDS_MAX, violation: "nothing was found" };
}
