/** A rate is of the last one to two of these. */
const SPAN_MS = 10_000;
/** A shorter time says nothing. */
const SPAN_MS_MIN = 500;

interface Mark {
  readonly lines: number;
  readonly atMs: number;
}

/** The recent rate of a count of lines that is looked at now and then. */
export class LineRate {
  #count: number | undefined;
  /** It only grows. The count falls when a task ends. */
  #lines = 0;
  #older: Mark | undefined;
  #newer: Mark | undefined;

  /** Lines a second, to three digits. Undefined: it is too early to tell. */
  look(count: number, atMs: number): number | undefined {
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
