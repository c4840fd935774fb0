import { type Clock, sleepUnlessAborted, untilGridMs } from "../../../base/async/clock.ts";

export const HEAP_LOOK_MS = 1_000;
/** A burst of work is over when the process has taken less than this share of a core, at so many looks in a row. */
const CALM_CORE_SHARE = 0.1;
export const CALM_LOOKS = 5;
/** Only thousands of files fill so much. Each collection has to visit them all, so a small heap would double the time of a burst. */
export const LARGE_HEAP_BYTES = 40 * 1024 * 1024;
const BUSY_CORE_SHARE = 0.5;
/** The heap is shrunk again when it has grown by so much. That holds up the event loop, so it has a minimum interval. */
const GROWTH_BYTES = 12 * 1024 * 1024;
export const SHRINK_AGAIN_MS = 60_000;
/** An idle agent takes less than this share of a core. */
export const IDLE_CORE_SHARE = 0.005;
/** So much CPU time beyond that share is worth compiled code. A start takes less. */
export const WORK_MS_MIN = 500;

export interface HeapKeeperDeps {
  readonly clock: Clock;
  /** CPU time of the process so far. */
  readonly cpuMs: () => number;
  readonly heapBytes: () => number;
  /** Lets the heap grow freely, or keeps it small again. Undefined: the agent has a memory limit. */
  readonly setRoomy: ((isRoomy: boolean) => void) | undefined;
  readonly shrink: () => void;
  /** It is called once, when the agent has its first real work. */
  readonly startCompilers: () => void;
}

/**
 * Gives a large heap room during a burst of work, and returns the garbage to the kernel afterwards. V8 collects only when it needs
 * room, so a quiet agent would keep that garbage. It also starts the compilers, which an idle agent does without. Ends with the signal.
 */
export async function keepHeap(
  { clock, cpuMs, heapBytes, setRoomy, shrink, startCompilers }: HeapKeeperDeps,
  signal: AbortSignal,
): Promise<void> {
  let shrunk = { bytes: 0, atMs: Number.NEGATIVE_INFINITY };
  let calmLooks = 0;
  let wasRoomy = false;
  let workMs = 0;
  for (;;) {
    const beforeMs = cpuMs();
    const sleepMs = untilGridMs(clock, HEAP_LOOK_MS);
    await sleepUnlessAborted(clock, sleepMs, { signal });
    if (signal.aborted) return;
    const coreShare = (cpuMs() - beforeMs) / sleepMs;
    if (workMs < WORK_MS_MIN) {
      workMs = Math.max(0, workMs + (coreShare - IDLE_CORE_SHARE) * sleepMs);
      if (workMs >= WORK_MS_MIN) startCompilers();
    }
    const isRoomy = coreShare > BUSY_CORE_SHARE && heapBytes() > LARGE_HEAP_BYTES;
    if (isRoomy !== wasRoomy) setRoomy?.(isRoomy);
    wasRoomy = isRoomy;
    calmLooks = coreShare < CALM_CORE_SHARE ? calmLooks + 1 : 0;
    if (calmLooks < CALM_LOOKS) continue;
    calmLooks = 0;
    if (clock.monotonicMs() - shrunk.atMs < SHRINK_AGAIN_MS || heapBytes() < shrunk.bytes + GROWTH_BYTES)
      continue;
    shrink();
    shrunk = { bytes: heapBytes(), atMs: clock.monotonicMs() };
  }
}
