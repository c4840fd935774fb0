import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { YoungGeneration } from "../../../../store/server/young-generation.ts";
import { ManualClock } from "../../../support/fakes/manual-clock.ts";

test("YoungGeneration grows, except during a burst of new watches", async () => {
  const clock = new ManualClock();
  let flag = "=2";
  const young = new YoungGeneration({
    clock,
    signal: new AbortController().signal,
    setFlag: (set) => {
      flag = set;
    },
  });
  let factors = "";
  for (const watches of [49, 49, 50, 5000, 3, 0, 50]) {
    for (let i = 0; i < watches; i += 1) young.watchOpened();
    clock.advance(2000);
    await setImmediate();
    factors += flag.at(-1);
  }
  assert.equal(factors, "2211221");
});
