import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { RangePermissions } from "../../../../store/auth/range-permissions.ts";
import { type KeyRange, keyRange } from "../../../../store/mvcc/key-range.ts";
import { Permission_Type } from "../../../../store/proto/gen/auth.ts";

const BOUNDS = ["a", "a\0", "a\0\0", "ab", "b", "b\0", "c", "\xff"];
/** Each bound, and a key between each pair of bounds. */
const KEYS = BOUNDS.flatMap((bound) => [bound, `${bound}\0`]);
const bytes = (text: string) => Buffer.from(text, "latin1");
const ranges = fc
  .tuple(fc.constantFrom(...BOUNDS), fc.constantFrom("", "\0", ...BOUNDS))
  .filter(([key, end]) => end === "" || end === "\0" || key < end)
  .map(([key, end]) => ({ key: bytes(key), rangeEnd: bytes(end) }));
const types = fc.constantFrom(Permission_Type.READ, Permission_Type.WRITE, Permission_Type.READWRITE);

function has({ start, end, single }: KeyRange, key: string): boolean {
  return single ? key === start : key >= start && (end === undefined || key < end);
}

test("RangePermissions.covers() is true if each key of the range has a permission", async () => {
  const permissions = fc.array(
    fc.tuple(ranges, types).map(([range, permType]) => ({ ...range, permType })),
    { maxLength: 5 },
  );
  await fc.assert(
    fc.property(permissions, ranges, fc.constantFrom("read", "write"), (held, requested, access) => {
      const other = access === "read" ? Permission_Type.WRITE : Permission_Type.READ;
      const allowed = held
        .filter(({ permType }) => permType !== other)
        .map(({ key, rangeEnd }) => keyRange(key, rangeEnd));
      const range = keyRange(requested.key, requested.rangeEnd);
      const expected = KEYS.every((key) => !has(range, key) || allowed.some((one) => has(one, key)));
      assert.equal(new RangePermissions(held).covers(access, range), expected);
    }),
    { numRuns: 3_000 },
  );
});
