import assert from "node:assert/strict";
import { test } from "node:test";
import { checksumOf } from "../../../../store/backend/seal.ts";

test("checksumOf() is stable, because a change would make every sealed file look damaged", () => {
  for (const [bytes, expected] of [
    [0, 0xa3df7565],
    [7, 0x180679f9],
    [1023, 0x933cb50e],
    [1024, 0x15df8bb2],
  ] as const)
    assert.equal(checksumOf("key\xff", Buffer.alloc(bytes, "value")) >>> 0, expected);
});
