import assert from "node:assert/strict";
import { test } from "node:test";
import type { Clock } from "../../../base/clock.ts";
import { Breather } from "../../../ctl/console/change/breather.ts";

test("Breather.run() rests three times as long as it has worked, and drops work that nobody waits for", async () => {
  let nowMs = 0;
  const sleep = async (ms: number) => {
    nowMs += ms;
  };
  const clock = { monotonicMs: () => nowMs, sleep } as unknown as Clock;
  const breather = new Breather();
  const starts: number[] = [];
  const work = () => {
    starts.push(nowMs);
    nowMs += 100;
  };
  const { signal } = new AbortController();
  await breather.run({ clock, signal }, work);
  await assert.rejects(breather.run({ clock, signal: AbortSignal.abort() }, work));
  await breather.run({ clock, signal }, work);
  assert.deepEqual(starts, [0, 400]);
});
