import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { seedCount } from "../../../support/seed-count.ts";
import { goodAndBadRollout } from "./large-fleet.ts";
import { runWorld, type WorldOutcome } from "./run-world.ts";

const SEEDS = seedCount({ ci: 30, all: 80 });

function assertInvariantsHold(seed: number, { failure, scenario }: WorldOutcome): void {
  assert.ok(failure === undefined, [`seed ${seed}: ${failure}`, ...scenario].join("\n"));
}

suite("simulated fleets with groups and rollouts", () => {
  test(`keep their invariants for ${SEEDS} seeds [slow]`, async () => {
    const happened = new Set<string>();
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      const outcome = await runWorld(seed);
      assertInvariantsHold(seed, outcome);
      for (const what of outcome.counts.keys()) happened.add(what);
    }
    const ends = ["good change in one transaction", "good change applied", "bad change taken back"];
    const faults = ["terminal killed", "terminal frozen", "refused with EBUSY", "restore", "wipe"];
    assert.deepEqual(new Set([...ends, ...faults]).difference(happened), new Set());
  });

  test("keep their invariants for a few seeds, and replay them", async () => {
    for (const seed of [7, 8, 9]) {
      const outcome = await runWorld(seed);
      assertInvariantsHold(seed, outcome);
      assert.deepEqual(await runWorld(seed), outcome);
    }
  });

  test("with 2,000 agents, a bad rollout is rolled back at its first step and a good one completes [slow]", async () => {
    const outcome = await runWorld(1, { agents: 2_000, script: goodAndBadRollout });
    assertInvariantsHold(1, outcome);
    const counts = ["bad change taken back", "good change applied", "step"].map((what) =>
      outcome.counts.get(what),
    );
    assert.deepEqual(counts, [1, 1, 3], outcome.scenario.join("\n"));
  });
});
