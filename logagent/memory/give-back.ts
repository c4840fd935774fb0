import { type Clock, sleepUnlessAborted } from "../../base/clock.ts";

/** How often the agent asks whether a burst of work is over. */
export const CALM_MS = 5_000;
/** It is over when the process takes less than this share of a core. */
const CALM_CORE_SHARE = 0.1;
/** The heap is packed again when it has grown by this factor. That holds up the event loop, so it has a minimum interval. */
const GROWTH = 1.5;
export const PACK_AGAIN_MS = 60_000;

export interface GiveBackDeps {
  readonly clock: Clock;
  /** CPU time of the process so far. */
  readonly cpuMs: () => number;
  readonly heapBytes: () => number;
  readonly pack: () => void;
}

/** V8 collects only when it needs room, so a quiet agent would keep the garbage of its start or of a burst. Ends with the signal. */
export async function giveMemoryBack(
  { clock, cpuMs, heapBytes, pack }: GiveBackDeps,
  signal: AbortSignal,
): Promise<void> {
  let packedBytes = 0;
  for (;;) {
    const beforeMs = cpuMs();
    await sleepUnlessAborted(clock, CALM_MS, { signal });
    if (signal.aborted) return;
    if (cpuMs() - beforeMs > CALM_MS * CALM_CORE_SHARE || heapBytes() < packedBytes * GROWTH) continue;
    pack();
    packedBytes = heapBytes();
    await sleepUnlessAborted(clock, PACK_AGAIN_MS, { signal });
  }
}
