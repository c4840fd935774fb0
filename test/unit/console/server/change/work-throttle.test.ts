import assert from "node:assert/strict";
import { test } from "node:test";
import type { Clock } from "../../../../../base/async/clock.ts";
import { WAITING_MAX, WorkThrottle } from "../../../../../console/server/change/work-throttle.ts";
import { ManualClock } from "../../../../support/fakes/manual-clock.ts";

test("WorkThrottle.run() pauses three times as long as it worked, and skips aborted work", async () => {
  let nowMs = 0;
  const sleep = async (ms: number) => {
    nowMs += ms;
  };
  const clock = { monotonicMs: () => nowMs, sleep } as unknown as Clock;
  const throttle = new WorkThrottle();
  const starts: number[] = [];
  const work = () => {
    starts.push(nowMs);
    nowMs += 100;
  };
  const { signal } = new AbortController();
  await throttle.run({ clock, signal }, work);
  await assert.rejects(throttle.run({ clock, signal: AbortSignal.abort() }, work));
  await throttle.run({ clock, signal }, work);
  assert.deepEqual(starts, [0, 400]);
});

test("WorkThrottle.run() is FIFO, rejects work when the queue is full, and frees the slot of aborted work", async () => {
  const clock = new ManualClock();
  const throttle = new WorkThrottle();
  const done: number[] = [];
  const run = (id: number, { signal } = new AbortController()) =>
    throttle.run({ clock, signal }, () => done.push(id));
  await throttle.run({ clock, signal: new AbortController().signal }, () => clock.advance(100));
  const ids = Array.from({ length: WAITING_MAX }, (_, id) => id);
  const waiting = ids.map((id) => run(id));
  const leaving = new AbortController();
  const left = run(-1, leaving);
  await assert.rejects(run(-2), { code: "busy" });
  leaving.abort();
  await assert.rejects(left);
  clock.advance(300);
  await Promise.all([...waiting, run(WAITING_MAX)]);
  assert.deepEqual(done, [...ids, WAITING_MAX]);
});
