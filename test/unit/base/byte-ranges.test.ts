import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import {
  type ByteRange,
  bytesIn,
  clip,
  hasOffset,
  overlaps,
  subtract,
  union,
} from "../../../base/byte-ranges.ts";

const range = fc.tuple(fc.nat(40), fc.nat(40));
const OFFSETS = Array.from({ length: 42 }, (_, n) => n);
const covers = (ranges: readonly ByteRange[], n: number) => ranges.some(([from, to]) => n >= from && n < to);

test("byte ranges behave like sets of offsets", async () => {
  await fc.assert(
    fc.property(fc.array(range), fc.array(range), range, (some, others, window) => {
      const check = (ranges: readonly ByteRange[], isMember: (n: number) => boolean) => {
        assert.deepEqual(
          OFFSETS.filter((n) => hasOffset(ranges, n)),
          OFFSETS.filter(isMember),
        );
        assert.equal(bytesIn(ranges), OFFSETS.filter(isMember).length);
      };
      check(union(some), (n) => covers(some, n));
      check(subtract(union(some), union(others)), (n) => covers(some, n) && !covers(others, n));
      check(clip(union(some), window), (n) => covers(some, n) && covers([window], n));
    }),
  );
});

test("overlaps() tells whether clip() leaves anything", () => {
  const ranges = union([
    [2, 4],
    [5, 6],
    [8, 11],
  ]);
  for (let from = 0; from < 13; from++)
    for (let to = 0; to < 13; to++)
      assert.equal(overlaps(ranges, [from, to]), clip(ranges, [from, to]).length > 0);
});
