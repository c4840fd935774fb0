import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { CALM_MS, giveMemoryBack, PACK_AGAIN_MS } from "../../../logagent/memory/give-back.ts";
import { ManualClock } from "../../support/manual-clock.ts";

test("giveMemoryBack() packs the heap once after each burst, and never during one", async () => {
  const clock = new ManualClock();
  const stop = new AbortController();
  const state = { cpuMs: 0, heapBytes: 300, packs: 0 };
  const pack = () => void Object.assign(state, { heapBytes: 100, packs: state.packs + 1 });
  const running = giveMemoryBack(
    { clock, cpuMs: () => state.cpuMs, heapBytes: () => state.heapBytes, pack },
    stop.signal,
  );
  const packsAfter = async (ms: number, { coreShare } = { coreShare: 0 }) => {
    for (let passed = 0; passed < ms; passed += CALM_MS) {
      state.cpuMs += CALM_MS * coreShare;
      clock.advance(CALM_MS);
      await nextTurn();
    }
    return state.packs;
  };
  assert.equal(await packsAfter(PACK_AGAIN_MS, { coreShare: 0.5 }), 0);
  assert.equal(await packsAfter(3 * PACK_AGAIN_MS), 1);
  state.heapBytes = 300;
  assert.equal(await packsAfter(CALM_MS), 2);
  state.heapBytes = 300;
  assert.equal(await packsAfter(PACK_AGAIN_MS), 2);
  assert.equal(await packsAfter(CALM_MS), 3);
  stop.abort();
  await running;
});
