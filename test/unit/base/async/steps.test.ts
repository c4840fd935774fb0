import assert from "node:assert/strict";
import { test } from "node:test";
import { TimeSlice } from "../../../../base/async/slice.ts";
import { runAtOnce, runInSlices, sortInSteps } from "../../../../base/async/steps.ts";
import { ManualClock } from "../../../support/fakes/manual-clock.ts";
import { seededRandom } from "../../../support/simulation/seeded-random.ts";

function* counting(count: number, onStep: (step: number) => void): Generator<undefined, string> {
  for (let step = 1; step <= count; step += 1) {
    onStep(step);
    yield;
  }
  return `${count} steps`;
}

test("runInSlices() ends a slice after 10 ms and resumes in a later event loop turn", async () => {
  const clock = new ManualClock();
  const later: (() => void)[] = [];
  let steps = 0;
  const result = runInSlices({ clock, later: (work) => void later.push(work) })(
    counting(7, (step) => {
      steps = step;
      void clock.advance(4);
    }),
  );
  assert.equal(steps, 3);
  later.shift()?.();
  assert.equal(steps, 6);
  assert.equal(later.length, 1);
  later.shift()?.();
  assert.equal(await result, "7 steps");
  assert.equal(later.length, 0);
});

test("runInSlices() rejects with the error of a step in any slice", async () => {
  const clock = new ManualClock();
  const later: (() => void)[] = [];
  const run = runInSlices({ clock, later: (work) => void later.push(work) });
  const result = run(
    counting(5, (step) => {
      void clock.advance(20);
      if (step === 2) throw new Error("second step");
    }),
  );
  later.shift()?.();
  await assert.rejects(result, /second step/);
});

test("runAtOnce() runs all steps and returns the result", () => {
  let steps = 0;
  assert.equal(
    runAtOnce(
      counting(5, () => {
        steps += 1;
      }),
    ),
    "5 steps",
  );
  assert.equal(steps, 5);
});

test("TimeSlice expires after 10 ms, and restarts after yielding to the event loop", async () => {
  const clock = new ManualClock();
  const slice = new TimeSlice(clock);
  clock.advance(9);
  assert.equal(slice.isOver, false);
  clock.advance(1);
  assert.equal(slice.isOver, true);
  let hadTurn = false;
  setImmediate(() => {
    hadTurn = true;
    clock.advance(100);
  });
  await slice.yieldTurn();
  assert.equal(hadTurn, true);
  assert.equal(slice.isOver, false);
  clock.advance(10);
  assert.equal(slice.isOver, true);
});

test("TimeSlice.yieldTurn() rejects if the signal is aborted while it yields", async () => {
  const stop = new AbortController();
  const turn = new TimeSlice(new ManualClock()).yieldTurn(stop);
  stop.abort(new Error("the task stops"));
  await assert.rejects(turn, /the task stops/);
});

interface Item {
  readonly rank: number;
  readonly index: number;
}

test("sortInSteps() is a stable sort like toSorted(), at any length", () => {
  const random = seededRandom(7);
  for (const length of [0, 1, 2, 4095, 4096, 4097, 3 * 4096, 50_000]) {
    const items = Array.from(
      { length },
      (_, index): Item => ({ rank: Math.floor(random.next() * 900), index }),
    );
    const before = [...items];
    const byRank = (a: Item, b: Item) => a.rank - b.rank;
    const { sorted, steps } = drain(sortInSteps(items, byRank));
    assert.deepEqual(sorted, items.toSorted(byRank), `${length} items`);
    assert.deepEqual(items, before);
    assert.ok(steps >= Math.ceil(length / 4096) - 1, `${steps} steps for ${length} items`);
  }
});

function drain<T>(steps: Generator<undefined, T[]>): { sorted: T[]; steps: number } {
  for (let count = 0; ; count += 1) {
    const step = steps.next();
    if (step.done === true) return { sorted: step.value, steps: count };
  }
}
