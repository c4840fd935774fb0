import type { Clock } from "../../base/async/clock.ts";

export const BEAT_MS = 1_000;

/**
 * `ms`, and then on to the next whole second of the wall clock. A request that comes alone costs a store several times what it costs
 * among others: a wake-up, and for a write a sync of the disk. So clients whose clocks agree send what can wait in the same moments.
 * A clock that is wrong or jumps costs only that saving.
 */
export function untilBeatMs(clock: Pick<Clock, "wallMs">, ms = 0): number {
  const nowMs = clock.wallMs();
  return Math.ceil((nowMs + ms) / BEAT_MS) * BEAT_MS - nowMs;
}
