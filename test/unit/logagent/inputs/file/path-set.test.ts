import assert from "node:assert/strict";
import { test } from "node:test";
import { PathSet } from "../../../../../logagent/files/path-set.ts";
import { Subtrees } from "../../../../../logagent/files/subtrees.ts";
import { seededRandom } from "../../../../support/simulation/seeded-random.ts";

test("a PathSet reads and replaces subtrees as a filter over all paths would", () => {
  const random = seededRandom(1);
  const below = (count: number) => Math.floor(random.next() * count);
  const path = () => `/${Array.from({ length: below(4) }, () => ["a", "ab", "b"][below(3)]).join("/")}`;
  const some = (count: number) => Array.from({ length: below(count) }, path);
  let expected = new Set(some(20));
  const paths = new PathSet(expected);
  for (let step = 0; step < 1_000; step += 1) {
    const subtrees = new Subtrees(some(3));
    const inside = new Set([...expected].filter((one) => subtrees.has(one)));
    assert.deepEqual(paths.in(subtrees).toSorted(), [...inside].sort());
    const found = some(5);
    assert.deepEqual(new Set(paths.replace(subtrees, found)), inside.difference(new Set(found)));
    expected = expected.difference(inside).union(new Set(found));
    assert.deepEqual(paths.all, expected);
  }
});
