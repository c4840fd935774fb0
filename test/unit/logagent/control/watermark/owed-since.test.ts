import assert from "node:assert/strict";
import { test } from "node:test";
import { OwedSince } from "../../../../../logagent/control/watermark/owed-since.ts";

const nowMs = 1000;
const overlaps = (a: string, b: string) => a[0] === b[0];
const restored = (times: Record<string, number>) => new OwedSince(Object.entries(times), overlaps);

test("an entry that can't finish a search keeps its time over several restarts", () => {
  let owed = restored({ a: 100, b: 500 });
  for (const scannedMs of [700, 900]) {
    owed.advance("a", { scannedMs: 0, nowMs });
    owed.advance("b", { scannedMs, nowMs });
    owed = new OwedSince(owed.saved, overlaps);
  }
  assert.deepEqual([owed.of("a", nowMs), owed.of("b", nowMs)], [100, 900]);
});

test("an entry that was edited during a stop keeps its former time until its first complete search", () => {
  const owed = restored({ a: 100, b: 50 });
  const times = [owed.of("a edited", nowMs)];
  for (const scannedMs of [0, 900]) {
    owed.advance("a edited", { scannedMs, nowMs });
    owed.keepOnly((entry) => entry === "a edited");
    times.push(owed.of("a edited", nowMs));
  }
  assert.deepEqual(times, [100, 100, 900]);
});

test("an unrelated entry, and one that returns, owe nothing from before they were added", () => {
  const owed = restored({ a: 50 });
  assert.equal(owed.of("b", nowMs), nowMs);
  owed.keepOnly(() => false);
  assert.deepEqual([owed.of("a", 2 * nowMs), owed.of("b", 2 * nowMs)], [2 * nowMs, 2 * nowMs]);
});
