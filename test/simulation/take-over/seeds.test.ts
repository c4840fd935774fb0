import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { seedCount } from "../../support/seed-count.ts";
import { type Outcome, simulate } from "./simulation.ts";
import { describeSkip, isSilentSkip, sharesOf } from "./tally.ts";

const SEEDS = seedCount({ ci: 200, all: 1_000 });
/** Keeps each test within its timeout on a busy machine. */
const SEEDS_PER_TEST = 100;
/** Otherwise a take-over could pass by starting every file at 0, or by always warning. */
const SHARES_MAX = { warned: 0.4, excused: 0.06, repeated: 0.25, discarded: 0.6 };

suite("take-over", () => {
  const outcomes: Outcome[] = [];
  for (let from = 1; from <= SEEDS; from += SEEDS_PER_TEST)
    test(`skips no line without a warning for the seeds ${from} to ${from + SEEDS_PER_TEST - 1} [slow]`, async () => {
      for (let seed = from; seed < from + SEEDS_PER_TEST; seed += 1) {
        const outcome = await simulate(seed).catch((cause: unknown) => {
          throw new Error(`seed ${seed} has thrown`, { cause });
        });
        outcomes.push(outcome);
        if (isSilentSkip(outcome))
          assert.fail(`${describeSkip(seed, outcome)}\nReplay: npm run soak -- take-over --seed ${seed}`);
      }
    });

  test("seldom warns, and repeats few lines [slow]", () => {
    const shares = sharesOf(outcomes);
    for (const key of ["warned", "excused", "repeated", "discarded"] as const)
      assert.ok(shares[key] <= SHARES_MAX[key], `${key}: ${shares[key]}`);
  });

  test("skips no line without a warning for a few seeds, and replays them", async () => {
    for (const seed of [3, 7, 11]) {
      const outcome = await simulate(seed);
      if (isSilentSkip(outcome)) assert.fail(describeSkip(seed, outcome));
      assert.deepEqual(await simulate(seed), outcome);
    }
  });
});
