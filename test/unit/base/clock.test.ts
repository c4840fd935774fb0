import assert from "node:assert/strict";
import { test } from "node:test";
import { sleepUnlessAborted, systemClock, untilGridMs } from "../../../base/async/clock.ts";
import { ManualClock } from "../../support/fakes/manual-clock.ts";

test("sleepUnlessAborted() resolves after the time, and at once when the signal is aborted", async () => {
  const clock = new ManualClock();
  const stopping = new AbortController();
  const slept = sleepUnlessAborted(clock, 100, stopping);
  clock.advance(100);
  await slept;
  const brokenOff = sleepUnlessAborted(clock, 100, stopping);
  stopping.abort();
  await brokenOff;
  await sleepUnlessAborted(clock, 100, stopping);
  assert.equal(clock.monotonicMs(), 100);
});

test("sleepUnlessAborted() throws what a clock fails with", async () => {
  const broken = { sleep: () => Promise.reject(new Error("no timer")) };
  await assert.rejects(sleepUnlessAborted(broken, 100, new AbortController()), /no timer/);
});

test("untilGridMs() gives the time to the next step, and a timer that fires early skips to the one after it", () => {
  const at = (nowMs: number) => untilGridMs({ monotonicMs: () => nowMs }, 1_000);
  assert.deepEqual([0, 0.5, 1_400, 1_999.5].map(at), [1_000, 1_000, 600, 1_001]);
});

test("systemClock.sleep() prints no warning for a time that has passed", async ({ mock }) => {
  const warnings = mock.method(process, "emitWarning").mock;
  await systemClock.sleep(-3);
  assert.equal(warnings.callCount(), 0);
});
