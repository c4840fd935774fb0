import assert from "node:assert/strict";
import { test } from "node:test";
import { initialProgress, type Progress, runRounds, shrink } from "./campaign.ts";
import { generate, ROUND_OPERATIONS } from "./generate.ts";
import type { Operation } from "./operations.ts";
import { emptyTally, operationsIn } from "./tally.ts";

test("generate() is deterministic for a seed and round, and varies with both", async () => {
  const of = async (seed: number, round: number, count = 50) =>
    JSON.stringify(await generate({ seed, round, count }));
  assert.equal(
    await of(1, 0),
    JSON.stringify((await generate({ seed: 1, round: 0, count: 80 })).slice(0, 50)),
  );
  assert.equal(new Set([await of(1, 0), await of(1, 1), await of(2, 0)]).size, 3);
});

test("runRounds() stops at a failure, and resumes the missing rounds from saved progress", async () => {
  const roundSizes: number[] = [];
  const run = async (operations: readonly Operation[]) => {
    roundSizes.push(operations.length);
    const tally = { ...emptyTally(), operations: { any: operations.length } };
    return roundSizes.length === 2
      ? { tally, failure: { index: 4, signature: "here", message: "" } }
      : { tally };
  };
  const first = initialProgress({ seed: 1, operations: ROUND_OPERATIONS + 30 });
  const failed = await runRounds(first, { parallel: 1, run });
  assert.deepEqual(
    failed.map(({ round, operations }) => [round, operations.length]),
    [[1, 5]],
  );
  const saved: Progress = JSON.parse(JSON.stringify(first));
  assert.deepEqual(await runRounds(saved, { parallel: 1, run }), []);
  assert.deepEqual(roundSizes, [ROUND_OPERATIONS, 30, 30]);
  assert.equal(operationsIn(saved.tally), ROUND_OPERATIONS + 30);
});

test("shrink() keeps only the steps that a failure needs, and stops at its limit", async () => {
  const steps = Array.from({ length: 10_000 }, (_, index) => index);
  let tries = 0;
  const fails = async (part: readonly number[]) => {
    tries += 1;
    return [17, 6_000, 9_999].every((needed) => part.includes(needed));
  };
  assert.deepEqual(await shrink(steps, fails, 150), [17, 6_000, 9_999]);
  tries = 0;
  assert.ok((await shrink(steps, fails, 20)).length < steps.length);
  assert.equal(tries, 20);
});
