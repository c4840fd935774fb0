import assert from "node:assert/strict";
import { syncBuiltinESMExports } from "node:module";
import { suite, type TestContext, test } from "node:test";
import { seedsFrom } from "../../support/simulation/seeds-from.ts";
import { Violation } from "../../support/simulation/violation.ts";
import { FAULTS, type Fault, WATCHED_FAULTS } from "./faults.ts";
import { FAULTS as EXACTLY_ONCE_FAULTS } from "./once/faults.ts";
import { scenarioOf, watchedScenarioOf } from "./plan.ts";
import { FAULTS as RECORD_FAULTS } from "./records/faults.ts";
import type { Settings } from "./scenario.ts";
import { simulate } from "./simulation.ts";

/** A bug that takes more seeds would not be found by any run that somebody waits for. */
const SEEDS_MAX = 4000;

/** The search for a bug begins at the seed that showed it last, which saves time. If that shows it no more, all others are tried. */
const FIRST_SEEDS: Readonly<Record<string, number>> = {
  "an offset that moves before the acknowledgement": 1,
  "hashes that tell no bytes apart": 2,
  "hashes that are forgotten at a restart": 29,
  "a descriptor that is dropped on rename": 10,
  "a checkpoint that moves over a gap": 29,
  "a truncation that is not reported": 4,
  "a successor that ships before its turn": 16,
  "a deleted file that gives way before it is read": 10,
  "unread bytes that are seen and forgotten": 76,
  "a file that is read again before it is acknowledged": 16,
  "a file that gets no next look": 2,
  "a file that is not held because it can't be read": 375,
  "a sibling that is taken for a generation by its name": 33,
  "noise that is not passed over": 2,
  "a copy-up that is taken for a new file": 432,
  "preallocated zeros that count as written": 41,
  "container rows that are not joined": 12,
  "a stack trace that is cut off": 10,
  "lines that are not parsed": 6,
  "a filter that drops nothing": 10,
  "a filter that drops everything": 1,
  "a route that is not taken": 6,
  "a secret that is not masked": 1,
  "a former sample rate that is forgotten": 7,
  "a skipped range that is forgotten": 79,
  "a replay that leaves out withheld lines": 7,
  "a replay that repeats shipped lines": 7,
  "a delivery that is not logged": 2,
  "a verification that confirms any count": 9,
  "a new file ID that orphans the disk buffer": 390,
  "a new file ID that orphans the delivery log": 69,
  "a copy in the disk buffer that is not synced": 72,
  "a disk buffer whose folder is not synced": 72,
  "a skip journal that is not synced": 1666,
  "a skip journal whose folder is not synced": 1666,
  "a delivery log that is not synced": 56,
  "recent deliveries that are not synced": 64,
  "former rules that are not synced": 1337,
  "a loss journal that is not synced": 16,
  "a replay that ignores the timestamps of lines": 25,
  "an id that is used before it is on disk": 1375,
  "a position that runs ahead of its lines": 10,
  "a lost data folder that is not filled from the topic": 2,
  "a stale checkpoint that wins over the topic": 2,
  "a change without a line that is not mirrored": 2,
  "a task that outlives its session": 2,
  "lines that are committed after their task has ended": 25,
  "a rename whose halves are not paired": 3,
  "a removed record that comes back from the topic": 11,
};

suite("the oracle finds", () => {
  for (const [name, fault] of Object.entries({ ...FAULTS, ...RECORD_FAULTS }))
    test(name, (t) => find(t, fault, "at-least-once"));
  for (const [name, fault] of Object.entries(EXACTLY_ONCE_FAULTS))
    test(name, (t) => find(t, fault, "exactly-once"));
  for (const [name, fault] of Object.entries(WATCHED_FAULTS))
    test(name, (t) => find(t, fault, "at-least-once", watchedScenarioOf));
});

/** Looks for a seed that violates an invariant with the bug, and passes without it. */
async function find(
  t: TestContext,
  switchOn: Fault,
  delivery: Settings["delivery"],
  generate: typeof watchedScenarioOf = scenarioOf,
): Promise<void> {
  for (const seed of seedsFrom(FIRST_SEEDS[t.name] ?? 1, SEEDS_MAX)) {
    // Many of these bugs show only in the last replay and verification. collector-mutations.test.ts covers stops and watermarks.
    const { barriers: _barriers, ending: _ending, ...scenario } = generate(seed, delivery);
    switchOn(t.mock);
    const { violation } = await simulate(scenario);
    t.mock.reset();
    syncBuiltinESMExports();
    if (violation instanceof Violation && (await simulate(scenario)).violation === undefined)
      return t.diagnostic(`seed ${seed}: ${violation.invariant}`);
  }
  assert.fail(`not found in ${SEEDS_MAX} seeds`);
}
