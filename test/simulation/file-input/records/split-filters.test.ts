import assert from "node:assert/strict";
import { test } from "node:test";
import { ackAll, append, assertHolds, poll, start, stop } from "../scenario-test.ts";
import { RecordOracle } from "./record-oracle.ts";

/** Event 6 is a debug line with a stack trace. Its last frame is unfinished when the record times out. */
const torn = [
  { ...append, lines: 5 },
  { ...append, part: 0.95 },
  poll,
  { ...poll, ms: 10_000 },
  ackAll,
] as const;

for (const [name, ops] of Object.entries({ "its timeout": [append], "a restart": [stop, append, start] }))
  test(`exclude drops the frames that continue a record after ${name}`, async ({ mock }) => {
    const sent = mock.method(RecordOracle.prototype, "sent");
    await assertHolds(
      { format: "multiline", rules: { filter: "exclude" }, ops: [...torn, ...ops] },
      { isLossless: true },
    );
    const deliveries = sent.mock.calls.map(({ arguments: [delivery] }) => delivery);
    assert.ok(deliveries.some(({ bytes }) => bytes.toString().startsWith("  at frame 6")));
    for (const { value } of deliveries.flatMap(({ records }) => records))
      assert.doesNotMatch(value, /frame 6/);
  });
