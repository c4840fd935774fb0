/** Chooses which logs and windows an estimate reads, and scales the logs to the period. */

export const WINDOW_BYTES = 32 * 1024;
/** Multiples of it are spread evenly modulo 1, however many there are (the three-distance theorem). */
const GOLDEN_RATIO = (Math.sqrt(5) - 1) / 2;
/** A shorter time says too little about a rate, as when a program has just written its banner. */
const COVERED_MS_MIN = 10_000;

/** The numbers from 0 to `count - 1`, in an order of which every prefix is spread over the whole range. */
export function* spreadIndexes(count: number): Generator<number> {
  const gcd = (a: number, b: number): number => (b === 0 ? a : gcd(b, a % b));
  let step = Math.round(count * GOLDEN_RATIO);
  while (count > 0 && gcd(step, count) !== 1) step += 1;
  for (let made = 0, index = count >> 1; made < count; made += 1, index = (index + step) % count) yield index;
}

/**
 * The order in which logs are read, at most `logsMax` of them. The largest come first and stand for themselves, so a flood is
 * never missed. The others are spread over the remaining sizes, and stand for all logs that are not read.
 */
export function chooseLogs<Log extends { readonly guessedBytes: number }>(
  logs: readonly Log[],
  logsMax: number,
): { readonly largest: readonly Log[]; readonly spread: readonly Log[] } {
  const sorted = logs.toSorted((a, b) => b.guessedBytes - a.guessedBytes);
  const rest = sorted.splice(logsMax >> 1);
  const spread = spreadIndexes(rest.length)
    .take(logsMax - sorted.length)
    .flatMap((index) => rest.slice(index, index + 1));
  return { largest: sorted, spread: [...spread] };
}

/** The time in which a log's counted bytes were written. */
export interface Coverage {
  readonly fromMs: number;
  readonly lastWriteMs: number;
  /** The log may have had lines before `fromMs`, in files that are deleted or were not read. */
  readonly isRotated: boolean;
}

/**
 * Scales the bytes of a log to the whole period. Only a rotated log is scaled on its own. Other logs come and go with jobs,
 * pods and dates, so they share one factor, which is 1 unless all logs of the entry are new and some are still written.
 */
export function periodFactor(
  log: Coverage,
  {
    all,
    periodMs,
    nowMs,
  }: { readonly all: readonly Coverage[] } & Readonly<Record<"periodMs" | "nowMs", number>>,
): number {
  const factorSince = (fromMs: number) => Math.max(1, periodMs / Math.max(nowMs - fromMs, COVERED_MS_MIN));
  if (log.isRotated) return factorSince(log.fromMs);
  const fromMs = Math.min(...all.map((one) => one.fromMs));
  const lastWriteMs = Math.max(...all.map((one) => one.lastWriteMs));
  const hasEnded = nowMs - lastWriteMs > Math.max(lastWriteMs - fromMs, COVERED_MS_MIN);
  return hasEnded || all.some(({ isRotated }) => isRotated) ? 1 : factorSince(fromMs);
}
