import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { seedCount } from "../../support/seed-count.ts";
import { runCoreSeed } from "./core/run-core-seed.ts";
import { type Outcome, report, runSeed } from "./run-seed.ts";
import { outsideOfMicrotasks } from "./runtime/microtasks.ts";

/** Every bug in mutations.ts is detected within the first 30 seeds. `npm run soak -- raft` runs many more. */
const SEEDS = seedCount({ ci: 30, all: 100 });
/** The seeds are split across tests so that none times out on a busy machine. */
const SEEDS_PER_TEST = Math.min(SEEDS, 50);
const CORE_SEEDS = seedCount({ ci: 25, all: 100 });

suite("a simulated cluster", () => {
  for (let first = 1; first <= SEEDS; first += SEEDS_PER_TEST) {
    const last = first + SEEDS_PER_TEST - 1;
    test(`keeps all invariants for seeds ${first} to ${last} [slow]`, async () => {
      const total = { acknowledged: 0, unknown: 0, leaders: 0, watched: 0, renewals: 0, applyYields: 0 };
      for (let seed = first; seed <= last; seed += 1) {
        const outcome = await simulate(seed);
        assert.ok(outcome.violation === undefined, report(outcome));
        for (const key of Object.keys(total) as (keyof typeof total)[]) total[key] += outcome[key];
      }
      // Guard against vacuous runs.
      const least = { acknowledged: 50, unknown: 2, leaders: 4, watched: 50, renewals: 1, applyYields: 20 };
      for (const key of Object.keys(total) as (keyof typeof total)[]) {
        assert.ok(total[key] > least[key] * SEEDS_PER_TEST, JSON.stringify(total));
      }
    });
  }

  test("keeps all invariants for a few seeds, and replays them", async () => {
    const traces = new Set<Outcome["traceHash"]>();
    for (const seed of [3, 7, 11]) {
      const [one, again] = [await simulate(seed), await simulate(seed)];
      assert.ok(one.violation === undefined, report(one));
      assert.deepEqual(again, one, `seed ${seed}`);
      traces.add(one.traceHash);
    }
    assert.equal(traces.size, 3);
  });
});

suite("bare Raft cores", () => {
  test(`keep Raft's invariants for ${CORE_SEEDS} seeds [slow]`, async () => {
    for (let seed = 1; seed <= CORE_SEEDS; seed += 1) {
      const { violation, log, acknowledged } = await outsideOfMicrotasks(() => runCoreSeed(seed));
      assert.ok(violation === undefined, [`core seed ${seed}`, ...log, violation?.stack].join("\n"));
      assert.ok(acknowledged > 0, `core seed ${seed} had something acknowledged`);
    }
  });
});

function simulate(seed: number): Promise<Outcome> {
  return outsideOfMicrotasks(() => runSeed(seed));
}
