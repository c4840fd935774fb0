import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { seedCount } from "../../support/seed-count.ts";
import { invariantOf } from "../../support/simulation/violation.ts";
import {
  excludedScenarioOf,
  extensionScenarioOf,
  ordinaryScenarioOf,
  scenarioOf,
  supportedScenarioOf,
  watchedScenarioOf,
} from "./plan.ts";
import { report, shrink } from "./shrink.ts";
import { simulate } from "./simulation.ts";

const SEEDS = {
  "at-least-once": seedCount({ ci: 100, all: 600 }),
  "exactly-once": seedCount({ ci: 100, all: 300 }),
};
/** Keeps each test within its timeout on a busy machine. */
const SEEDS_PER_TEST = 100;
/** The flag of run.ts, the generator, and the number of seeds. */
const VARIANTS = [
  ["--ordinary", ordinaryScenarioOf, SEEDS_PER_TEST],
  ["--supported", supportedScenarioOf, 50],
  ["--watched", watchedScenarioOf, seedCount({ ci: 50, all: 100 })],
  ["--extension", extensionScenarioOf, seedCount({ ci: 50, all: 100 })],
  ["--excluded", excludedScenarioOf, seedCount({ ci: 20, all: 50 })],
] as const;
/** A run proves something only if this much happens per seed, on average. */
const ACTIVITY_MIN = { contents: 3, deliveries: 2, losses: 0.2, replayed: 5 };
const SILENT = "the watermark passes only lines that are accounted for";
/** The seeds that meet a fault of known-faults.test.ts, with the invariant that they must break. */
const KNOWN_FAULTS: Readonly<Record<string, Readonly<Record<number, string>>>> = {
  "at-least-once": { 124: SILENT, 255: SILENT, 301: SILENT, 394: SILENT, 425: SILENT, 600: SILENT },
  "exactly-once": { 128: SILENT, 178: "a possible loss is reported only if one was possible", 287: SILENT },
};
const firstSeed = Number(process.env.MODEL_SEED ?? 1);

for (const delivery of ["at-least-once", "exactly-once"] as const) {
  suite(`the file input, ${delivery}`, () => {
    for (let from = firstSeed; from < firstSeed + SEEDS[delivery]; from += SEEDS_PER_TEST) {
      test(`keeps its invariants for the seeds ${from} to ${from + SEEDS_PER_TEST - 1} [slow]`, async () => {
        const outcomes = [];
        for (let seed = from; seed < from + SEEDS_PER_TEST; seed += 1) {
          const outcome = await simulate(scenarioOf(seed, delivery));
          const known = KNOWN_FAULTS[delivery]?.[seed];
          if (known !== undefined)
            assert.equal(outcome.violation && invariantOf(outcome.violation), known, `seed ${seed}`);
          else if (outcome.violation !== undefined)
            assert.fail(`seed ${seed}\n${report(await shrink(outcome))}`);
          outcomes.push(outcome);
        }
        for (const key of ["contents", "deliveries", "losses", "replayed"] as const) {
          const sum: number = outcomes.reduce((total, outcome) => total + outcome[key], 0);
          assert.ok(sum > ACTIVITY_MIN[key] * SEEDS_PER_TEST, `only ${sum} ${key}`);
        }
      });
    }

    for (const [flag, generate, count] of VARIANTS)
      test(`keeps its invariants for ${count} seeds of ${flag} [slow]`, async () => {
        for (let seed = firstSeed; seed < firstSeed + count; seed += 1) {
          const outcome = await simulate(generate(seed, delivery));
          if (outcome.violation !== undefined)
            assert.fail(`seed ${seed} ${flag}\n${report(await shrink(outcome))}`);
        }
      });

    test("keeps its invariants for a few seeds, and replays them", async () => {
      for (const seed of [3, 7, 10, 11]) {
        const scenario = scenarioOf(seed, delivery);
        const outcome = await simulate(scenario);
        if (outcome.violation !== undefined) assert.fail(`seed ${seed}\n${report(await shrink(outcome))}`);
        assert.deepEqual((await simulate(scenario)).transcript, outcome.transcript, `seed ${seed}`);
      }
    });
  });
}
