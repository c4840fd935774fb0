/**
 * The kernel's file times advance in steps of at most this length: 10 ms at 100 Hz, plus the caller's scheduling delay.
 * Two changes within one step look like one.
 */
export const KERNEL_TICK_MS = 20;

/** The kernel gives times in nanoseconds. */
export const NS_PER_MS = 1_000_000n;
const NS_PER_SECOND = 1_000_000_000n;

/** A time of the kernel in milliseconds, rounded as in a stat without `bigint`. Another rounding would look like a change of the file. */
export function msOf(ns: bigint): number {
  return Number(ns / NS_PER_SECOND) * 1000 + Number(ns % NS_PER_SECOND) / Number(NS_PER_MS);
}
