/** The number of problems to print. */
const SHOWN_MAX = 10;

/** Checks that each file's lines arrive exactly once, in order from 0. */
export class Arrivals {
  readonly problems: string[] = [];
  problemCount = 0;
  lines = 0;
  /** The number of files whose first line has arrived. */
  found = 0;
  readonly #next: Uint32Array;
  /** Each file's longest delay from write to arrival. */
  readonly #slowestMs: Float64Array;

  constructor(files: number) {
    this.#next = new Uint32Array(files);
    this.#slowestMs = new Float64Array(files);
  }

  arrived(text: string, atMs: number): void {
    const [file = Number.NaN, sequence = Number.NaN, writtenAtMs = Number.NaN] = text
      .split(" ", 3)
      .map(Number);
    const expected = this.#next[file];
    this.lines += 1;
    if (sequence !== expected) this.#wrong(`file ${file}: line ${sequence} arrived, expected ${expected}`);
    this.#next[file] = sequence + 1;
    if (sequence === 0) this.found += 1;
    else this.#slowestMs[file] = Math.max(this.#slowestMs[file] ?? 0, atMs - writtenAtMs);
  }

  isComplete(written: Uint32Array): boolean {
    return written.every((lines, file) => this.#next[file] === lines);
  }

  /** Reports missing lines at the end of the run. */
  check(written: Uint32Array): void {
    for (const [file, lines] of written.entries()) {
      if (this.#next[file] !== lines)
        this.#wrong(`file ${file}: ${this.#next[file]} lines arrived of ${lines}`);
    }
  }

  /** Returns the longest delay of each matching file, sorted. */
  slowestMs(isAmong: (file: number) => boolean): number[] {
    return [...this.#slowestMs].filter((ms, file) => ms > 0 && isAmong(file)).sort((a, b) => a - b);
  }

  #wrong(problem: string): void {
    this.problemCount += 1;
    if (this.problems.length < SHOWN_MAX) this.problems.push(problem);
  }
}
