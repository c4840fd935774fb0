/** How often an open file is looked at. */
export const LOOK_MS = 250;
/** The same for a file that has not grown for LOOK_IDLE_AFTER_MS. */
export const LOOK_IDLE_MS = 1_000;
export const LOOK_IDLE_AFTER_MS = 30_000;

/** Looks lie on a grid of the monotonic clock. So all files share one wake-up, and their lines share batches. */
export function nextLookMs({ grownAtMs }: { readonly grownAtMs: number }, nowMs: number): number {
  const everyMs = nowMs - grownAtMs > LOOK_IDLE_AFTER_MS ? LOOK_IDLE_MS : LOOK_MS;
  return (Math.floor(nowMs / everyMs) + 1) * everyMs;
}
