import assert from "node:assert/strict";
import { test } from "node:test";
import { Throttling } from "../../../../../logagent/control/status/throttling.ts";

test("Throttling counts overlapping throttle times once, and only as they pass", () => {
  let nowMs = 0;
  const throttling = new Throttling({ monotonicMs: () => nowMs });
  throttling.record(4_000);
  nowMs = 1_000;
  throttling.record(500);
  throttling.record(5_000);
  assert.equal(throttling.totalMs, 1_000);
  nowMs = 20_000;
  assert.equal(throttling.totalMs, 6_000);
});

test("Throttling is active from 1 s in total until 30 s after its end", () => {
  let nowMs = 0;
  const throttling = new Throttling({ monotonicMs: () => nowMs });
  const isActiveAt = (atMs: number, throttleTimeMs?: number) => {
    nowMs = atMs;
    if (throttleTimeMs !== undefined) throttling.record(throttleTimeMs);
    return throttling.isActive;
  };
  assert.deepEqual(
    [
      isActiveAt(0),
      isActiveAt(0, 600),
      isActiveAt(1_000, 600),
      isActiveAt(31_000),
      isActiveAt(32_000),
      isActiveAt(33_000, 600),
    ],
    [false, false, true, true, false, false],
  );
});
