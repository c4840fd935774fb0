import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { seedCount } from "../shared/seed-count.ts";
import { planOf } from "./plan.ts";
import { report } from "./report.ts";
import { runPlan } from "./run-plan.ts";
import { shrink } from "./shrink.ts";

/** mutations.test.ts also lives, without its fault, each later sequence that a fault needs to show. */
const SEQUENCES = seedCount({ quick: 200, all: 600 });
/** A test has its time, on a machine that has much else to do. */
const SEQUENCES_A_TEST = 200;
/** `MODEL_SEED=s` begins there. Without it every run is the same; `npm run soak -- file-input` goes where no run has been. */
const firstSeed = Number(process.env.MODEL_SEED ?? 1);

suite(`the tail path against a model of every byte that ever was in a file, from seed ${firstSeed}`, () => {
  for (let done = 0; done < SEQUENCES; done += SEQUENCES_A_TEST) {
    test(`keeps what it says in the sequences ${done + 1} to ${done + SEQUENCES_A_TEST}`, async (t) => {
      const total = { contents: 0, deliveries: 0, losses: 0 };
      for (let i = done; i < done + SEQUENCES_A_TEST; i += 1) {
        const outcome = await runPlan(planOf(firstSeed + i));
        if (outcome.violation !== undefined) assert.fail(report(await shrink(outcome)));
        for (const key of Object.keys(total) as (keyof typeof total)[]) total[key] += outcome[key];
      }
      t.diagnostic(JSON.stringify(total));
      // Worth something only if something happened.
      const least = { contents: 3, deliveries: 2, losses: 0.2 };
      for (const key of Object.keys(total) as (keyof typeof total)[]) {
        assert.ok(total[key] > least[key] * SEQUENCES_A_TEST, JSON.stringify(total));
      }
    });
  }

  test("ships no stranger that got a known inode number where births are not kept", async () => {
    for (const seed of [7112, 11071, 40044, 48939])
      assert.equal((await runPlan(planOf(seed))).violation, undefined, `seed ${seed}`);
  });

  test("keeps its invariants in sequences that once showed a fault, or the need for an exception", async () => {
    for (const seed of [
      2399, 20376, 25784, 26419, 27912, 32870, 38415, 45459, 47394, 48976, 51124, 51982, 52619, 57595, 58307,
      58970, 59437, 59608, 61821, 71067, 72557, 77464, 80762, 82160, 82333, 84819, 85408, 86142, 86799, 87215,
      90962, 91302, 98022, 99707, 99757, 102741,
    ])
      assert.equal((await runPlan(planOf(seed))).violation, undefined, `seed ${seed}`);
  });

  test("lives the same sequence again from the same seed", async () => {
    for (const seed of [3, 7, 11]) {
      const [one, again] = [await runPlan(planOf(seed)), await runPlan(planOf(seed))];
      assert.deepEqual(again, one, `seed ${seed}`);
    }
  });
});
