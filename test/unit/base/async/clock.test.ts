import assert from "node:assert/strict";
import { test } from "node:test";
import { sleepUnlessAborted, systemClock, untilGridMs } from "../../../../base/async/clock.ts";
import { ManualClock } from "../../../support/fakes/manual-clock.ts";

test("sleepUnlessAborted() resolves after the delay, or immediately on abort", async () => {
  const clock = new ManualClock();
  const stopping = new AbortController();
  const slept = sleepUnlessAborted(clock, 100, stopping);
  clock.advance(100);
  await slept;
  const aborted = sleepUnlessAborted(clock, 100, stopping);
  stopping.abort();
  await aborted;
  await sleepUnlessAborted(clock, 100, stopping);
  assert.equal(clock.monotonicMs(), 100);
});

test("sleepUnlessAborted() rethrows an error from the clock", async () => {
  const broken = { sleep: () => Promise.reject(new Error("no timer")) };
  await assert.rejects(sleepUnlessAborted(broken, 100, new AbortController()), /no timer/);
});

test("untilGridMs() returns the time to the next grid point, and skips it if a timer fired early", () => {
  const at = (nowMs: number) => untilGridMs({ monotonicMs: () => nowMs }, 1_000);
  assert.deepEqual([0, 0.5, 1_400, 1_999.5].map(at), [1_000, 1_000, 600, 1_001]);
});

test("systemClock.sleep() emits no warning for a negative delay", async ({ mock }) => {
  const warnings = mock.method(process, "emitWarning").mock;
  await systemClock.sleep(-3);
  assert.equal(warnings.callCount(), 0);
});
