import assert from "node:assert/strict";
import { test } from "node:test";
import { seededBytes } from "../../support/seed.ts";

test("seededBytes() repeats its sequence, and not its bytes", () => {
  const [one, other] = [seededBytes(), seededBytes()];
  const first = one(100);
  assert.equal(first.length, 100);
  assert.deepEqual(other(100), first);
  assert.notDeepEqual(one(100), first);
});
