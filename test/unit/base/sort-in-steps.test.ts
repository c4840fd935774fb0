import assert from "node:assert/strict";
import { test } from "node:test";
import { sortInSteps } from "../../../base/async/steps.ts";
import { seededRandom } from "../../../base/random.ts";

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
