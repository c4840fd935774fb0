import assert from "node:assert/strict";
import { syncBuiltinESMExports } from "node:module";
import { suite, type TestContext, test } from "node:test";
import { seedsFrom } from "../../support/simulation/seeds-from.ts";
import { Violation } from "../../support/simulation/violation.ts";
import { FAULTS, type Fault } from "./faults.ts";
import { FAULTS as EXACTLY_ONCE_FAULTS } from "./once/faults.ts";
import { scenarioOf } from "./plan.ts";
import { FAULTS as RECORD_FAULTS } from "./records/faults.ts";
import type { Settings } from "./scenario.ts";
import { simulate } from "./simulation.ts";

/** A bug that takes more seeds would not be found by any run that somebody waits for. */
const SEEDS_MAX = 4000;

/** The search for a bug begins at the seed that showed it last, which saves time. If that shows it no more, all others are tried. */
const FIRST_SEEDS: Readonly<Record<string, number>> = {};

suite("the oracle finds", () => {
  for (const [name, fault] of Object.entries({ ...FAULTS, ...RECORD_FAULTS }))
    test(name, (t) => find(t, fault, "at-least-once"));
  for (const [name, fault] of Object.entries(EXACTLY_ONCE_FAULTS))
    test(name, (t) => find(t, fault, "exactly-once"));
});

/** Looks for a seed that violates an invariant with the bug, and passes without it. */
async function find(t: TestContext, switchOn: Fault, delivery: Settings["delivery"]): Promise<void> {
  for (const seed of seedsFrom(FIRST_SEEDS[t.name] ?? 1, SEEDS_MAX)) {
    const scenario = scenarioOf(seed, delivery);
    switchOn(t.mock);
    const { violation } = await simulate(scenario);
    t.mock.reset();
    syncBuiltinESMExports();
    if (violation instanceof Violation && (await simulate(scenario)).violation === undefined)
      return t.diagnostic(`seed ${seed}: ${violation.invariant}`);
  }
  assert.fail(`not found in ${SEEDS_MAX} seeds`);
}
