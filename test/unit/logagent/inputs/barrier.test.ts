import assert from "node:assert/strict";
import { test } from "node:test";
import { PendingEnds } from "../../../../logagent/inputs/barrier.ts";

test("a long backlog passes its barriers in even steps, and none too early", () => {
  const ends = new PendingEnds<number>();
  // At time n, the input has n bytes.
  for (let n = 1; n <= 1_000; n += 1) ends.add({ wallMs: n - 1, monotonicMs: n - 1, isUrgent: false }, n);
  for (let acked = 0; acked < 1_000; acked += 1) {
    const passed = ends.lag((end) => acked >= end)?.passed?.wallMs ?? Number.NaN;
    assert.ok(passed <= acked && passed > acked - 150, `${passed} with ${acked} acknowledged`);
  }
  assert.equal(
    ends.lag((end) => end <= 1_000),
    undefined,
  );
});
