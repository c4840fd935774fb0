import assert from "node:assert/strict";
import { syncBuiltinESMExports } from "node:module";
import { suite, type TestContext, test } from "node:test";
import { seedsFrom } from "../../support/simulation/seeds-from.ts";
import { Violation } from "../../support/simulation/violation.ts";
import { FAULTS, FIRST_SEEDS, NEEDED_OPS } from "./faults.ts";
import { FAULTS as EXACTLY_ONCE_FAULTS } from "./once/faults.ts";
import { scenarioOf } from "./plan.ts";
import type { Operation, Settings } from "./scenario.ts";
import { simulate } from "./simulation.ts";

/** A bug that takes more seeds would not be found by any run that somebody waits for. */
const SEEDS_MAX = 4000;

interface Bug {
  readonly switchOn: (mock: TestContext["mock"]) => void;
  readonly seed?: number | undefined;
  readonly needs?: Operation["op"] | undefined;
}

suite("the oracle finds", () => {
  for (const [name, switchOn] of Object.entries(FAULTS))
    test(name, (t) =>
      find(t, { switchOn, seed: FIRST_SEEDS[name], needs: NEEDED_OPS[name] }, "at-least-once"),
    );
  for (const [name, bug] of Object.entries(EXACTLY_ONCE_FAULTS))
    test(name, (t) => find(t, bug, "exactly-once"));
});

/** Looks for a seed that violates an invariant with the bug, and passes without it. */
async function find(t: TestContext, bug: Bug, delivery: Settings["delivery"]): Promise<void> {
  for (const seed of seedsFrom(bug.seed ?? 1, SEEDS_MAX)) {
    const scenario = scenarioOf(seed, delivery);
    if (bug.needs !== undefined && !scenario.ops.some(({ op }) => op === bug.needs)) continue;
    bug.switchOn(t.mock);
    const { violation } = await simulate(scenario);
    t.mock.reset();
    syncBuiltinESMExports();
    if (violation instanceof Violation && (await simulate(scenario)).violation === undefined)
      return t.diagnostic(`seed ${seed}: ${violation.invariant}`);
  }
  assert.fail(`not found in ${SEEDS_MAX} seeds`);
}
