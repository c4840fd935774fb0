import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { LoginThrottle, QUEUED_AFTER_FAILURE_MAX } from "../../../../store/auth/login-throttle.ts";
import { ManualClock } from "../../../support/fakes/manual-clock.ts";

const NEVER = new AbortController().signal;

function fixture() {
  const clock = new ManualClock();
  const throttle = new LoginThrottle({ clock, signal: NEVER });
  const checkedAtMs: number[] = [];
  const guess = (source: string, isRight: boolean, signal = NEVER) =>
    throttle.try(source, async () => checkedAtMs.push(clock.monotonicMs()) > 0 && isRight, { signal });
  const pass = async (ms: number) => {
    for (let left = ms; left > 0; left -= 50) {
      await nextTurn();
      clock.advance(50);
    }
    await nextTurn();
  };
  return { brake: throttle, checkedAtMs, guess, pass };
}

test("LoginThrottle serializes the attempts of a source, and backs off after each failure", async () => {
  const { checkedAtMs, guess, pass } = fixture();
  const results = [false, false, false, false, false, true, false, true].map((isRight) =>
    guess("a", isRight),
  );
  await pass(7_000);
  assert.deepEqual(checkedAtMs, [0, 250, 750, 1_750, 2_750, 3_750, 3_750, 4_000]);
  assert.deepEqual(await Promise.all(results), [false, false, false, false, false, true, false, true]);
});

test("LoginThrottle does not delay other sources", async () => {
  const { guess } = fixture();
  void guess("a", false);
  assert.equal(await guess("b", true), true);
});

test("LoginThrottle delays the next attempt after an aborted check", async () => {
  const { brake: throttle, checkedAtMs, guess, pass } = fixture();
  const left = assert.rejects(
    throttle.try("a", () => Promise.reject(new Error("left")), { signal: NEVER }),
    /left/,
  );
  void guess("a", true);
  await pass(500);
  await left;
  assert.deepEqual(checkedAtMs, [250]);
});

test("LoginThrottle limits the queue after a wrong password, and frees the slots of aborted attempts", async () => {
  const { guess, pass } = fixture();
  const leaving = new AbortController();
  void guess("a", false);
  await pass(50);
  const waiting = Array.from({ length: QUEUED_AFTER_FAILURE_MAX }, () => guess("a", false, leaving.signal));
  await assert.rejects(guess("a", true), { code: "TooManyRequests" });
  leaving.abort();
  await Promise.allSettled(waiting);
  const right = guess("a", true);
  await pass(250);
  assert.equal(await right, true);
});
