import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import {
  HEAP_SAMPLE_MS,
  IDLE_CORE_SHARE,
  LARGE_HEAP_BYTES,
  QUIET_SAMPLES,
  SHRINK_EVERY_MS,
  tuneHeap,
} from "../../../../../logagent/runtime/memory/heap-tuner.ts";
import { ManualClock } from "../../../../support/fakes/manual-clock.ts";

const QUIET_MS = QUIET_SAMPLES * HEAP_SAMPLE_MS;

test("tuneHeap() shrinks the heap once after each burst, and never during one", async () => {
  const { heap, after } = start();
  assert.equal((await after(SHRINK_EVERY_MS, { coreShare: 0.5 })).shrinks, 0);
  assert.equal((await after(3 * SHRINK_EVERY_MS)).shrinks, 1);
  heap.bytes = LARGE_HEAP_BYTES;
  assert.equal((await after(QUIET_MS)).shrinks, 2);
  heap.bytes = LARGE_HEAP_BYTES;
  assert.equal((await after(SHRINK_EVERY_MS - QUIET_MS)).shrinks, 2);
  assert.equal((await after(QUIET_MS)).shrinks, 3);
});

test("tuneHeap() enables burst mode only for a large heap, and only while the agent is busy", async () => {
  const { heap, after } = start();
  assert.equal((await after(HEAP_SAMPLE_MS, { coreShare: 1 })).isBurst, false);
  heap.bytes = 2 * LARGE_HEAP_BYTES;
  assert.equal((await after(HEAP_SAMPLE_MS, { coreShare: 1 })).isBurst, true);
  assert.equal((await after(HEAP_SAMPLE_MS)).isBurst, false);
});

test("tuneHeap() starts the compilers once, for sustained work, and not for startup or idling", async () => {
  const { after } = start();
  await after(HEAP_SAMPLE_MS, { coreShare: 0.3 });
  assert.equal((await after(600 * HEAP_SAMPLE_MS, { coreShare: IDLE_CORE_SHARE / 2 })).compilerStarts, 0);
  assert.equal((await after(HEAP_SAMPLE_MS, { coreShare: 0.3 })).compilerStarts, 0);
  assert.equal((await after(20 * HEAP_SAMPLE_MS, { coreShare: 0.02 })).compilerStarts, 1);
  assert.equal((await after(5 * HEAP_SAMPLE_MS, { coreShare: 1 })).compilerStarts, 1);
});

test("tuneHeap() gives a steady load a larger young generation, and shrinks its heap only after a burst", async () => {
  const { heap, after } = start();
  assert.equal((await after(HEAP_SAMPLE_MS, { coreShare: 0.08 })).isSteady, false);
  assert.partialDeepStrictEqual(await after(SHRINK_EVERY_MS, { coreShare: 0.08 }), {
    isSteady: true,
    shrinks: 0,
  });
  heap.bytes = 2 * LARGE_HEAP_BYTES;
  assert.equal((await after(HEAP_SAMPLE_MS, { coreShare: 1 })).isSteady, false);
  assert.equal((await after(QUIET_MS, { coreShare: 0.08 })).shrinks, 1);
});

function start() {
  const clock = new ManualClock();
  const heap = {
    cpuMs: 0,
    bytes: LARGE_HEAP_BYTES,
    shrinks: 0,
    isBurst: false,
    isSteady: false,
    compilerStarts: 0,
  };
  const shrink = () => void Object.assign(heap, { bytes: 100, shrinks: heap.shrinks + 1 });
  const setBurstMode = (isBurst: boolean) => void Object.assign(heap, { isBurst });
  const startCompilers = () => void Object.assign(heap, { compilerStarts: heap.compilerStarts + 1 });
  void tuneHeap(
    {
      clock,
      cpuMs: () => heap.cpuMs,
      heapBytes: () => heap.bytes,
      shrink,
      setBurstMode,
      setSteadyMode: (isSteady) => void Object.assign(heap, { isSteady }),
      startCompilers,
    },
    new AbortController().signal,
  );
  const after = async (ms: number, { coreShare } = { coreShare: 0 }) => {
    for (let passed = 0; passed < ms; passed += HEAP_SAMPLE_MS) {
      heap.cpuMs += HEAP_SAMPLE_MS * coreShare;
      clock.advance(HEAP_SAMPLE_MS);
      await nextTurn();
    }
    return heap;
  };
  return { heap, after };
}
