import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { unreadableScenarioOf } from "./plan.ts";
import { type Operation, STATE_PARTS } from "./scenario.ts";
import { append, assertHolds, poll, rotate, shipped, stop } from "./scenario-test.ts";
import { report, shrink } from "./shrink.ts";
import { simulate } from "./simulation.ts";

const SEEDS = 25;
const down = { op: "brokers down" } as const;
const up = { op: "brokers up" } as const;
const deleteUnshipped: Operation[] = [
  append,
  poll,
  rotate,
  poll,
  poll,
  { op: "delete rotated" },
  ...Array(5).fill(poll),
];

const assertLossless = (...ops: readonly Operation[]) => assertHolds({ ops }, { isLossless: true });

for (const part of STATE_PARTS)
  suite(`after a time without access to the ${part}, the file input`, () => {
    const unreadable = { op: "unreadable state", part, polls: 5 } as const;

    test("ships the copy of an earlier run", () =>
      assertLossless(...shipped, down, ...deleteUnshipped, stop, up, unreadable, stop));

    test("ships that copy and the newer file of its log", () =>
      assertLossless(...shipped, down, ...deleteUnshipped, append, stop, up, unreadable));

    test("ships a copy that no task had open", () =>
      assertLossless(
        ...shipped,
        down,
        ...deleteUnshipped,
        { op: "remove entry" },
        { op: "wait", ms: 70_000 },
        unreadable,
      ));

    test("ships a copy that the positions in Kafka don't know", () =>
      assertHolds({
        delivery: "exactly-once",
        ops: [...shipped, down, { op: "lose data" }, rotate, ...deleteUnshipped, stop, up, unreadable, stop],
      }));
  });

for (const delivery of ["at-least-once", "exactly-once"] as const)
  test(`the file input keeps its invariants in ${SEEDS} histories with unreadable state, ${delivery}`, async () => {
    let withBuffer = 0;
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      const outcome = await simulate(unreadableScenarioOf(seed, delivery));
      if (outcome.violation !== undefined)
        assert.fail(`seed ${seed} --unreadable\n${report(await shrink(outcome))}`);
      if (outcome.transcript.some((line) => line.includes("resuming in the disk buffer"))) withBuffer += 1;
    }
    assert.ok(withBuffer >= SEEDS / 4, `only ${withBuffer} histories read the disk buffer`);
  });
