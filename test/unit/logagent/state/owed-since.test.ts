import assert from "node:assert/strict";
import { test } from "node:test";
import { OwedSince } from "../../../../logagent/state/owed-since.ts";

const NOW_MS = 1000;

function restored(times: Record<string, number>, clock = { wallMs: () => NOW_MS }): OwedSince {
  const owed = new OwedSince(clock);
  owed.restore(Object.entries(times));
  return owed;
}

test("an entry that can't finish a search keeps its time over several restarts", () => {
  let owed = restored({ "default /a/*": 100, "default /b/*": 500 });
  for (const scannedMs of [700, 900]) {
    owed.advance("default", "/a/*", 0);
    owed.advance("default", "/b/*", scannedMs);
    owed = restored(Object.fromEntries(owed.saved));
  }
  assert.deepEqual([owed.of("default", "/a/*"), owed.of("default", "/b/*")], [100, 900]);
});

test("an entry that was edited during a stop keeps its former time until its first complete search", () => {
  const owed = restored({ "default /a/*": 100, "default /b/*": 50 });
  const times = [owed.of("default", "/a/*.log")];
  for (const scannedMs of [0, 900]) {
    owed.advance("default", "/a/*.log", scannedMs);
    owed.keepOnly((key) => key === "default /a/*.log");
    times.push(owed.of("default", "/a/*.log"));
  }
  assert.deepEqual(times, [100, 100, 900]);
});

test("an entry that was moved to another sink during a stop keeps its time", () => {
  assert.equal(restored({ "old /my app/a.log": 100 }).of("new", "/my app/a.log"), 100);
});

test("an unrelated entry, and one that returns, owe nothing from before they were added", () => {
  const clock = { wallMs: () => NOW_MS };
  const owed = restored({ "default /a/*": 50 }, clock);
  assert.equal(owed.of("default", "/b/*"), NOW_MS);
  owed.keepOnly(() => false);
  clock.wallMs = () => 2 * NOW_MS;
  assert.deepEqual([owed.of("default", "/a/*"), owed.of("default", "/b/*")], [2 * NOW_MS, 2 * NOW_MS]);
});
