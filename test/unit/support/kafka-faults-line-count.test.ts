import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { type Flaws, LineCount } from "../../e2e/kafka-faults/line-count.ts";

const NONE: Flaws = { missing: 0, twice: 0, outOfOrder: 0 };

function flawsOfThree(...arrivals: [number: number, partition?: number, storedMs?: number][]): Flaws {
  const count = new LineCount();
  for (const [number, partition = 0, storedMs] of arrivals) count.add({ number, partition, storedMs });
  return count.flaws(3);
}

suite("LineCount.flaws()", () => {
  test("detects a gap, a duplicate and a reordering", () => {
    assert.deepEqual(flawsOfThree([0], [2], [3]), { ...NONE, missing: 1 });
    assert.deepEqual(flawsOfThree([0], [1], [0], [2]), { ...NONE, twice: 1 });
    assert.deepEqual(flawsOfThree([0], [2], [1]), { ...NONE, outOfOrder: 1 });
  });

  test("orders lines across partitions by append time, not by read order", () => {
    assert.deepEqual(flawsOfThree([2, 1, 30], [0, 0, 10], [1, 0, 20]), NONE);
    assert.deepEqual(flawsOfThree([2, 1, 15], [0, 0, 10], [1, 0, 20]), { ...NONE, outOfOrder: 1 });
    assert.deepEqual(flawsOfThree([0, 0, 10], [1, 0, 20], [2, 1, 15]), { ...NONE, outOfOrder: 1 });
  });
});
