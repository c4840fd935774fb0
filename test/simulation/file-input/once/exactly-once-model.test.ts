import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { seedsFrom } from "../../../support/simulation/seeds-from.ts";
import { Violation } from "../../../support/simulation/violation.ts";
import { exactlyOncePlanOf } from "../plan.ts";
import { report } from "../report.ts";
import { type Outcome, runPlan } from "../run-plan.ts";
import { shrink } from "../shrink.ts";
import { FAULTS } from "./faults.ts";

const SEQUENCES = 12;
/** A bug that is not found in so many sequences would not be found by any run that somebody waits for. */
const SEEDS_MAX = 2000;

suite("an exactly-once entry against the model of the tail path", () => {
  test(`keeps its invariants in ${SEQUENCES} sequences`, async () => {
    let deliveries = 0;
    for (const seed of seedsFrom(1, SEQUENCES)) deliveries += (await lawful(seed)).deliveries;
    // Worth something only if something happened.
    assert.ok(deliveries > 2 * SEQUENCES, `${deliveries} deliveries`);
  });

  test("reports a loss once, although the deletion of its position was not committed", async () => {
    for (const seed of [71, 124]) await lawful(seed);
  });

  test("lets a zombie ship no deleted file that its successor has shipped", async () => {
    await lawful(872);
  });

  test("reports the rest of a deleted file that a zombie lets go", async () => {
    await lawful(2149);
  });

  test("takes no record from a stale data folder that a later head lacks", async () => {
    for (const seed of [2220, 4796, 6017, 6787, 7647, 20277, 52752]) await lawful(seed);
  });

  test("lets a zombie go on with a deleted file only under the youngest record of it", async () => {
    for (const seed of [13120, 13399, 20806, 35222, 45813]) await lawful(seed);
  });

  test("keeps its invariants in sequences that once showed a fault, or the need for an exception", async () => {
    for (const seed of [
      5819, 6866, 10223, 12704, 14401, 16357, 18627, 21298, 22557, 23525, 31405, 33296, 45970, 10524, 55847,
      79361, 53204,
    ])
      await lawful(seed);
  });

  test("lives the same sequence again from the same seed", async () => {
    assert.deepEqual(await lawful(7), await lawful(7));
  });
});

suite("the model of exactly-once entries finds", () => {
  for (const [name, fault] of Object.entries(FAULTS)) {
    test(name, async (t) => {
      fault.switchOn(t.mock);
      const found = await firstViolation(fault.seed);
      t.mock.reset();
      assert.ok(found?.violation instanceof Violation, `seed ${found?.plan.seed}: ${found?.violation}`);
      await lawful(found.plan.seed);
      t.diagnostic(`seed ${found.plan.seed}: ${found.violation.invariant}`);
    });
  }
});

async function lawful(seed: number): Promise<Outcome> {
  const outcome = await runPlan(exactlyOncePlanOf(seed));
  if (outcome.violation !== undefined) assert.fail(report(await shrink(outcome)));
  return outcome;
}

async function firstViolation(firstSeed: number): Promise<Outcome | undefined> {
  for (const seed of seedsFrom(firstSeed, SEEDS_MAX)) {
    const outcome = await runPlan(exactlyOncePlanOf(seed));
    if (outcome.violation !== undefined) return outcome;
  }
  return undefined;
}
