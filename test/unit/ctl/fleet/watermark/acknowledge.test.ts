import assert from "node:assert/strict";
import { test } from "node:test";
import { readAcknowledged } from "../../../../../conf/fleet/watermark.ts";
import { acknowledgedValue } from "../../../../../ctl/fleet/watermark/acknowledge.ts";

const gaps = (count: number) =>
  Array.from({ length: count }, (_, toMs) => ({
    topic: "web",
    fromMs: 0,
    toMs,
    reason: "gone",
    files: [{ path: "/é".repeat(1_000), bytes: 1 }],
    acknowledged: { by: "ann", atMs: 1, reason: "語".repeat(200) },
  }));

function appendLast(count: number) {
  const all = gaps(count);
  return readAcknowledged(Buffer.from(acknowledgedValue(all.slice(0, -1), all.slice(-1)) ?? ""));
}

test("acknowledgedValue() stays readable, and drops old file lists before old records", () => {
  const some = appendLast(30);
  assert.deepEqual([some.length, some[0]?.files, some.at(-1)], [30, undefined, gaps(30).at(-1)]);
  assert.equal(appendLast(100).at(-1)?.toMs, 99);
});

test("acknowledgedValue() never drops a new record", () => {
  assert.equal(acknowledgedValue([], gaps(100)), undefined);
});
