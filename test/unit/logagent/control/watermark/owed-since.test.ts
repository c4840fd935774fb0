import assert from "node:assert/strict";
import { test } from "node:test";
import { OwedSince } from "../../../../../logagent/control/watermark/owed-since.ts";

const NOW_MS = 1000;
const isRemoved = (entry: string) => entry === "removed";
const restored = (times: Record<string, number>) => new OwedSince(Object.entries(times), isRemoved);

test("an entry that is held back keeps its time over several restarts", () => {
  let owed = restored({ held: 100, healthy: 500 });
  for (const healthy of [700, 900]) {
    owed.advance(Object.entries({ held: 0, healthy }), NOW_MS);
    owed = new OwedSince(owed.saved, isRemoved);
  }
  assert.deepEqual([owed.of("held", NOW_MS), owed.of("healthy", NOW_MS)], [100, 900]);
});

test("an entry that replaces another keeps that time until it has a watermark of its own", () => {
  const owed = restored({ removed: 100, held: 50 });
  const times = [owed.of("new", NOW_MS)];
  for (const watermarkMs of [0, 0, 900]) {
    owed.advance(Object.entries({ new: watermarkMs, held: 50 }), NOW_MS);
    times.push(owed.of("new", NOW_MS));
  }
  assert.deepEqual(times, [100, 100, 100, 900]);
});

test("an added entry owes nothing from before, whatever its own or another entry's watermark is", () => {
  const owed = restored({ held: 50 });
  assert.equal(owed.of("added", NOW_MS), NOW_MS);
  owed.advance(Object.entries({ added: 100, held: 50 }), NOW_MS);
  assert.equal(owed.of("added", 2 * NOW_MS), NOW_MS);
});
