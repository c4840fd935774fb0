import assert from "node:assert/strict";
import { test } from "node:test";
import { LogCount, recordsOf } from "../../e2e/rotation/exactly-once/log-count.ts";
import { lineOf } from "../../e2e/rotation/written-log.ts";

const NONE = { missing: 0, twice: 0, outOfOrder: 0, foreign: 0 };

for (const [read, flaws] of [
  ["a b a c", NONE],
  ["a b a", { ...NONE, missing: 1 }],
  ["a b a a c", { ...NONE, twice: 1 }],
  ["a b c a", { ...NONE, outOfOrder: 1 }],
  ["a b a x c", { ...NONE, foreign: 1 }],
] as const) {
  test(`LogCount finds ${JSON.stringify(flaws)} in "${read}" where "a b a c" was written`, () => {
    const count = new LogCount(["a", "b", "a", "c"]);
    for (const text of read.split(" ")) count.add({ partition: 0, text });
    assert.deepEqual(count.flaws, flaws);
    assert.equal(count.describe().length, flaws === NONE ? 0 : 1);
  });
}

test("recordsOf() yields two records for a line that a rotation split", () => {
  const line = lineOf("app", 0);
  const file = { ino: "1", birthtimeNs: "1" };
  const contents = [
    { ...file, from: 0, to: 3 },
    { ...file, from: 3, to: line.length },
  ];
  assert.deepEqual(recordsOf({ name: "app", contents }), ["app", line.slice(3, -1)]);
});
