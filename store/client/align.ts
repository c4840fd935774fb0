import type { Clock } from "../../base/async/clock.ts";

export const ALIGN_MS = 1_000;

/**
 * `ms`, extended to the next whole second of the wall clock. An isolated request costs the store a wake-up and, for a
 * write, an fsync. Aligning non-urgent requests across clients lets it batch them. Clock skew only loses that saving.
 */
export function untilAlignedMs(clock: Pick<Clock, "wallMs">, ms = 0): number {
  const nowMs = clock.wallMs();
  return Math.ceil((nowMs + ms) / ALIGN_MS) * ALIGN_MS - nowMs;
}
