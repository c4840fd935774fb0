/** A histogram of CPU time per run. */
export interface CpuTimes {
  /** Counts by 10 ms bucket, rounded up. */
  readonly counts: Readonly<Record<number, number>>;
  readonly slowest: { readonly seed: number; readonly ms: number };
}

export const NO_TIMES: CpuTimes = { counts: {}, slowest: { seed: 0, ms: 0 } };

const STEP_MS = 10;

export function withTime({ counts, slowest }: CpuTimes, seed: number, ms: number): CpuTimes {
  const step = Math.ceil(ms / STEP_MS);
  return {
    counts: { ...counts, [step]: (counts[step] ?? 0) + 1 },
    slowest: ms > slowest.ms ? { seed, ms: Math.round(ms) } : slowest,
  };
}

/** Returns the quantile `part` (0 to 1), with a resolution of 10 ms. */
export function percentileMs({ counts }: CpuTimes, quantile: number): number {
  const steps = Object.entries(counts).map(([step, count]) => ({ step: Number(step), count }));
  let left = quantile * steps.reduce((sum, { count }) => sum + count, 0);
  for (const { step, count } of steps.sort((a, b) => a.step - b.step)) {
    left -= count;
    if (left <= 0) return step * STEP_MS;
  }
  return 0;
}
