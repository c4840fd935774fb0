import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { seedsFrom } from "../../support/simulation/seeds-from.ts";
import { Violation } from "../../support/simulation/violation.ts";
import { RELEASES } from "./broker/releases.ts";
import { MUTATIONS } from "./mutations.ts";
import { type Outcome, report, runSequence } from "./run-sequence.ts";

const SEQUENCES = 60;
/** A bug that survives this many sequences would also survive any run of practical length. */
const SEEDS_MAX = 3000;
/** Each of these must occur in some sequence, to guard against vacuous runs. */
const NEEDED = [
  ...RELEASES.map(({ name }) => `Kafka ${name}`),
  "commit",
  "timed out",
  "aborted for a new epoch",
  "session superseded",
  "line set aside",
  "stuck topics are fixed",
  "request late",
  "request repeated",
  "response lost",
];

suite("the transactional sink against a model of the brokers", () => {
  test(`keeps its invariants in ${SEQUENCES} sequences [slow]`, async () => {
    const seen = new Set<string>();
    for (const seed of seedsFrom(1, SEQUENCES))
      for (const what of (await assertNoViolation(seed)).counts.keys()) seen.add(what);
    assert.deepEqual(
      NEEDED.filter((what) => !seen.has(what)),
      [],
    );
  });

  test("delivers over a link that is too slow for its timeouts, and restores the transaction timeout afterwards [slow]", async () => {
    let restored = 0;
    for (const seed of seedsFrom(1, 8)) {
      const { violation, counts } = await runSequence(seed, { hasSlowLink: true });
      assert.equal(violation, undefined, `seed ${seed}: ${violation}`);
      restored += counts.get("timeout lowered") ?? 0;
    }
    assert.ok(restored > 0);
  });

  test("keeps its invariants for a few seeds, and replays them", async () => {
    for (const seed of [7, 8, 9]) {
      const [one, again] = [
        await runSequence(seed, { keepsScenario: true }),
        await runSequence(seed, { keepsScenario: true }),
      ];
      assert.deepEqual(again, one);
      assert.deepEqual((await assertNoViolation(seed)).counts, one.counts);
    }
  });
});

suite("the transaction simulation detects [slow]", () => {
  for (const [name, mutation] of Object.entries(MUTATIONS)) {
    test(name, async (t) => {
      mutation.install(t.mock);
      const found = await firstViolation(mutation.seed);
      t.mock.reset();
      assert.ok(found?.violation instanceof Violation, `seed ${found?.seed}: ${found?.violation}`);
      await assertNoViolation(found.seed);
      t.diagnostic(`seed ${found.seed}: ${found.violation.invariant}`);
    });
  }
});

async function assertNoViolation(seed: number): Promise<Outcome> {
  const outcome = await runSequence(seed);
  if (outcome.violation !== undefined) assert.fail(report(await runSequence(seed, { keepsScenario: true })));
  return outcome;
}

async function firstViolation(firstSeed: number): Promise<Outcome | undefined> {
  for (const seed of seedsFrom(firstSeed, SEEDS_MAX)) {
    const outcome = await runSequence(seed);
    if (outcome.violation !== undefined) return outcome;
  }
  return undefined;
}
