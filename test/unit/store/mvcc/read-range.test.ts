import assert from "node:assert/strict";
import { test } from "node:test";
import {
  RangeRequest,
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
} from "../../../../store/proto/gen/rpc.ts";
import { bytes, StateFixture } from "../apply/state-fixture.ts";

test("readRange() yields while it sorts many keys or strips their values [slow]", () => {
  const fixture = new StateFixture();
  const keys = Array.from({ length: 4500 }, (_, i) => `k${i}`);
  for (const [i, key] of keys.entries()) fixture.put(key, String(i).padStart(4, "0"));
  const stepsOf = (more: Partial<RangeRequest>) =>
    [...fixture.state.range(RangeRequest.create({ key: bytes("k"), rangeEnd: bytes("l"), ...more }))].length;
  assert.ok(stepsOf({ keysOnly: true }) > stepsOf({ countOnly: true }));
  for (const sortTarget of [RangeRequest_SortTarget.MOD, RangeRequest_SortTarget.VALUE]) {
    const sorted = { sortTarget, sortOrder: RangeRequest_SortOrder.DESCEND };
    assert.ok(stepsOf(sorted) > stepsOf({}));
    assert.deepEqual(
      fixture.range("k", "l", sorted).kvs.map(({ key }) => key),
      keys.toReversed(),
    );
  }
});
