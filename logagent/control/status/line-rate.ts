/** The rate covers the last one to two of these windows. */
const SPAN_MS = 10_000;
/** A shorter window gives no meaningful rate. */
const SPAN_MS_MIN = 500;

interface Sample {
  readonly lines: number;
  readonly atMs: number;
}

/** Derives a recent rate from occasional samples of a line count. */
export class LineRate {
  #count: number | undefined;
  /** Monotonic, unlike the sampled count, which drops when a task ends. */
  #lines = 0;
  #older: Sample | undefined;
  #newer: Sample | undefined;

  /** Returns lines per second to three significant digits, or undefined if it is too early. */
  sample(count: number, atMs: number): number | undefined {
    this.#lines += Math.max(0, count - (this.#count ?? count));
    this.#count = count;
    const now = { lines: this.#lines, atMs };
    if (this.#newer === undefined || atMs - this.#newer.atMs >= SPAN_MS)
      [this.#older, this.#newer] = [this.#newer, now];
    const from = this.#older ?? this.#newer;
    if (atMs - from.atMs < SPAN_MS_MIN) return undefined;
    return Number((((now.lines - from.lines) * 1000) / (atMs - from.atMs)).toPrecision(3));
  }
}
