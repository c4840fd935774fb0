import { type Clock, sleepUnlessAborted, untilGridMs } from "../../../base/async/clock.ts";

export const HEAP_SAMPLE_MS = 1_000;
/** An idle agent uses less than this share of a core. */
export const IDLE_CORE_SHARE = 0.005;
/** CPU time above the idle share that justifies starting the JIT compilers. Startup uses less. */
const WORK_MS_MIN = 500;
/** A burst is over when CPU usage stays below this share of a core for QUIET_SAMPLES samples in a row. */
const QUIET_CORE_SHARE = 0.1;
/** The same without a burst. A busier agent makes V8 collect anyway, and shrinking would discard its compiled code. */
const LIGHT_CORE_SHARE = 0.03;
export const QUIET_SAMPLES = 5;
/** Reached only with thousands of files. Every GC visits them all, so a small heap would make a burst twice as slow. */
export const LARGE_HEAP_BYTES = 40 * 1024 * 1024;
const BUSY_CORE_SHARE = 0.5;
/** The heap is shrunk again after growing by this much. Shrinking blocks the event loop, so it is rate-limited. */
const GROWTH_BYTES = 12 * 1024 * 1024;
export const SHRINK_EVERY_MS = 60_000;

export interface HeapTunerDeps {
  readonly clock: Clock;
  /** Cumulative CPU time of the process. */
  readonly cpuMs: () => number;
  readonly heapBytes: () => number;
  /** Lets the heap grow freely, or keeps it small again. Undefined if the agent has a memory limit. */
  readonly setBurstMode: ((isBurst: boolean) => void) | undefined;
  /** Lets the young generation grow by a few MB. Undefined if the agent has a memory limit. */
  readonly setSteadyMode: ((isSteady: boolean) => void) | undefined;
  readonly shrink: () => void;
  /** Called once, when the agent has had real work. */
  readonly startCompilers: () => void;
}

/**
 * Lets a large heap grow during a burst, and returns the garbage to the kernel afterwards. V8 collects only under
 * allocation pressure, so an idle agent would keep it. Also enables the JIT compilers on demand. Runs until aborted.
 */
export async function tuneHeap(
  { clock, cpuMs, heapBytes, setBurstMode, setSteadyMode, shrink, startCompilers }: HeapTunerDeps,
  signal: AbortSignal,
): Promise<void> {
  let shrunk = { bytes: 0, atMs: Number.NEGATIVE_INFINITY };
  let quietSamples = 0;
  let wasBurst = false;
  let hadBurst = false;
  let steadySamples = 0;
  let workMs = 0;
  for (;;) {
    const beforeMs = cpuMs();
    const sleepMs = untilGridMs(clock, HEAP_SAMPLE_MS);
    await sleepUnlessAborted(clock, sleepMs, { signal });
    if (signal.aborted) return;
    const coreShare = (cpuMs() - beforeMs) / sleepMs;
    if (workMs < WORK_MS_MIN) {
      workMs = Math.max(0, workMs + (coreShare - IDLE_CORE_SHARE) * sleepMs);
      if (workMs >= WORK_MS_MIN) startCompilers();
    }
    const isBurst = coreShare > BUSY_CORE_SHARE && heapBytes() > LARGE_HEAP_BYTES;
    steadySamples = coreShare >= LIGHT_CORE_SHARE && coreShare <= BUSY_CORE_SHARE ? steadySamples + 1 : 0;
    // First, because leaving this mode resets a flag that a burst sets.
    setSteadyMode?.(steadySamples >= QUIET_SAMPLES);
    if (isBurst !== wasBurst) setBurstMode?.(isBurst);
    wasBurst = isBurst;
    hadBurst ||= isBurst;
    quietSamples = coreShare < (hadBurst ? QUIET_CORE_SHARE : LIGHT_CORE_SHARE) ? quietSamples + 1 : 0;
    if (quietSamples < QUIET_SAMPLES) continue;
    quietSamples = 0;
    if (clock.monotonicMs() - shrunk.atMs < SHRINK_EVERY_MS || heapBytes() < shrunk.bytes + GROWTH_BYTES)
      continue;
    shrink();
    hadBurst = false;
    shrunk = { bytes: heapBytes(), atMs: clock.monotonicMs() };
  }
}
