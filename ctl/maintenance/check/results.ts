/** Limit on distinct error messages. Further ones share a counter. */
const ERROR_TEXTS_MAX = 100;

/** Latency and error stats of the puts, in constant space (Welford's algorithm). */
export class PutStats {
  /** Counts by error message. */
  readonly errors = new Map<string, number>();
  #count = 0;
  #meanMs = 0;
  #squares = 0;
  #slowestMs = 0;

  /** Successful puts. The latency stats cover only these. */
  get count(): number {
    return this.#count;
  }

  get slowestMs(): number {
    return this.#slowestMs;
  }

  get deviationMs(): number {
    return this.#count === 0 ? 0 : Math.sqrt(this.#squares / this.#count);
  }

  succeeded(tookMs: number): void {
    this.#count += 1;
    const distance = tookMs - this.#meanMs;
    this.#meanMs += distance / this.#count;
    this.#squares += distance * (tookMs - this.#meanMs);
    this.#slowestMs = Math.max(this.#slowestMs, tookMs);
  }

  failed(text: string): void {
    const kept = this.errors.has(text) || this.errors.size < ERROR_TEXTS_MAX ? text : "other errors";
    this.errors.set(kept, (this.errors.get(kept) ?? 0) + 1);
  }
}

/** etcdctl's thresholds. */
const THROUGHPUT_SHARE_MIN = 0.9;
const SLOWEST_MS_MAX = 500;
const DEVIATION_MS_MAX = 100;

export interface Verdict {
  readonly passes: boolean;
  readonly lines: readonly string[];
}

/** `tookMs` runs from the first put to the last response. */
export function perfVerdict(
  stats: PutStats,
  { tookMs, writesPerSecond }: { readonly tookMs: number; readonly writesPerSecond: number },
): Verdict & { readonly isFastEnough: boolean } {
  const reached = stats.count === 0 ? 0 : (1000 * stats.count) / tookMs;
  const isFastEnough = reached / writesPerSecond > THROUGHPUT_SHARE_MIN;
  const isPrompt = stats.slowestMs <= SLOWEST_MS_MAX;
  const isSteady = stats.deviationMs <= DEVIATION_MS_MAX;
  const passes = stats.errors.size === 0 && isFastEnough && isPrompt && isSteady;
  const seconds = (ms: number): string => `${(ms / 1000).toFixed(6)}s`;
  const lines = [
    ...errorLines(stats),
    `${isFastEnough ? "PASS: Throughput is" : "FAIL: Throughput too low:"} ${Math.floor(reached) + 1} writes/s`,
    `${isPrompt ? "PASS: Slowest request took" : "Slowest request took too long:"} ${seconds(stats.slowestMs)}`,
    `${isSteady ? "PASS: Stddev is" : "Stddev too high:"} ${seconds(stats.deviationMs)}`,
    passes ? "PASS" : "FAIL",
  ];
  return { passes, isFastEnough, lines };
}

/** `grownBytes` is the increase of the member's resident memory. */
export function datascaleVerdict(stats: PutStats, grownBytes: number): Verdict {
  if (stats.errors.size > 0) return { passes: false, lines: errorLines(stats) };
  const megabytes = (grownBytes / 2 ** 20).toFixed(2);
  return { passes: true, lines: [`PASS: Approximate system memory used : ${megabytes} MB.`] };
}

function errorLines({ errors }: PutStats): string[] {
  if (errors.size === 0) return [];
  return ["FAIL: too many errors", ...[...errors].map(([text, count]) => `FAIL: ERROR(${text}) -> ${count}`)];
}
