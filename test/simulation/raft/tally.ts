import { perCpuSecond, readTotal, writeTotal } from "../../support/simulation/running-total.ts";
import type { Outcome } from "./run-seed.ts";

/** A histogram of CPU time per run. */
interface CpuTimes {
  /** Counts by 10 ms bucket, rounded up. */
  readonly counts: Readonly<Record<number, number>>;
  readonly slowest: { readonly seed: number; readonly ms: number };
}

const NO_TIMES: CpuTimes = { counts: {}, slowest: { seed: 0, ms: 0 } };

const STEP_MS = 10;

/** The totals over all invocations of the soak test. */
export interface Tally {
  /** Seeds run in order, starting at 1. */
  readonly nextSeed: number;
  readonly seeds: number;
  readonly virtualHours: number;
  readonly cpuSeconds: number;
  readonly cpuTimes: CpuTimes;
  readonly acknowledgedWrites: number;
  readonly leaders: number;
  /** The seeds that found a violation. */
  readonly failed: readonly number[];
}

const NOTHING: Tally = {
  nextSeed: 1,
  seeds: 0,
  virtualHours: 0,
  cpuSeconds: 0,
  cpuTimes: NO_TIMES,
  acknowledgedWrites: 0,
  leaders: 0,
  failed: [],
};

export function readTally(path: string): Tally {
  return readTotal(path, NOTHING);
}

export function writeTally(path: string, tally: Tally): void {
  writeTotal(path, { ...tally, seedsPerCpuSecond: seedsPerSecond(tally) });
}

export function addTo(tally: Tally, outcome: Outcome, cpuSeconds: number): Tally {
  return {
    nextSeed: Math.max(tally.nextSeed, outcome.seed + 1),
    seeds: tally.seeds + 1,
    virtualHours: tally.virtualHours + outcome.virtualMs / 3_600_000,
    cpuSeconds: tally.cpuSeconds + cpuSeconds,
    cpuTimes: withTime(tally.cpuTimes, outcome.seed, cpuSeconds * 1000),
    acknowledgedWrites: tally.acknowledgedWrites + outcome.acknowledged,
    leaders: tally.leaders + outcome.leaders,
    failed: outcome.violation === undefined ? tally.failed : [...tally.failed, outcome.seed],
  };
}

function seedsPerSecond({ seeds, cpuSeconds }: Tally): number {
  return perCpuSecond(seeds, cpuSeconds);
}

/** Formats the totals, the speed and the number of failures on one line. */
export function summary(tally: Tally): string {
  const { seeds, virtualHours, failed, cpuSeconds, cpuTimes } = tally;
  const meanMs = Math.round((cpuSeconds * 1000) / Math.max(seeds, 1));
  const { slowest } = cpuTimes;
  return [
    `${seeds} seeds`,
    `${virtualHours.toFixed(1)} virtual hours`,
    `${seedsPerSecond(tally)} seeds a CPU second`,
    `CPU ms a seed: mean ${meanMs}, p99 ${percentileMs(cpuTimes, 0.99)}, max ${slowest.ms} (seed ${slowest.seed})`,
    `${failed.length} failed`,
  ].join("; ");
}

function withTime({ counts, slowest }: CpuTimes, seed: number, ms: number): CpuTimes {
  const step = Math.ceil(ms / STEP_MS);
  return {
    counts: { ...counts, [step]: (counts[step] ?? 0) + 1 },
    slowest: ms > slowest.ms ? { seed, ms: Math.round(ms) } : slowest,
  };
}

/** Returns the quantile `part` (0 to 1), with a resolution of 10 ms. */
function percentileMs({ counts }: CpuTimes, quantile: number): number {
  const steps = Object.entries(counts).map(([step, count]) => ({ step: Number(step), count }));
  let left = quantile * steps.reduce((sum, { count }) => sum + count, 0);
  for (const { step, count } of steps.sort((a, b) => a.step - b.step)) {
    left -= count;
    if (left <= 0) return step * STEP_MS;
  }
  return 0;
}
