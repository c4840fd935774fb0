import { invariant } from "../../../base/invariant.ts";
import type { LineSpans } from "../../pipeline/framing/types.ts";
import type { Rejection, ShippedFile } from "../output.ts";

/** Ledger memory per line. */
const LEDGER_BYTES = 4;
/** Ledger memory per run. With per-record keys or routes, every line can be its own run. */
const LEDGER_RUN_BYTES = 96;

/** Consecutive lines of one file within a batch. */
interface Run {
  readonly file: ShippedFile;
  /** File offset that the run's positions are relative to. */
  readonly base: number;
  readonly from: number;
  readonly to: number;
  readonly lines: number;
  readonly lineOverheadBytes: number;
}

const POSITIONS_MIN = 64;
const NO_POSITIONS = new Uint32Array(0);
/** Position arrays of acknowledged ledgers are pooled, because garbage typed arrays trigger full V8 collections. */
const SPARES_MAX = 16;
const SPARE_POSITIONS_MAX = 32 * 1024;
const spares: Uint32Array<ArrayBuffer>[] = [];

/**
 * Maps the lines of a batch to the file ranges [from, to) that its acknowledgement settles. It stores four bytes per
 * line, so an oversized batch can be split between any two lines.
 */
export class BatchLedger {
  readonly #runs: Run[] = [];
  /** Start of each line, relative to its run's base. */
  #positions = NO_POSITIONS;
  #lines = 0;
  #bytes = 0;
  #chargedBytes = 0;

  get lines(): number {
    return this.#lines;
  }

  /** File bytes that the batch covers. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Memory charged to the budget: `bytes` plus the per-line overhead. */
  get chargedBytes(): number {
    return this.#chargedBytes;
  }

  /** Memory that the ledger itself needs. Its array grows by doubling. A larger pooled array is not this batch's cost. */
  get ownBytes(): number {
    return 2 * this.#lines * LEDGER_BYTES + this.#runs.length * LEDGER_RUN_BYTES;
  }

  /** Records the lines [first, end) of `spans`. */
  add(
    file: ShippedFile,
    spans: LineSpans,
    range: { readonly first: number; readonly end: number; readonly lineOverheadBytes: number },
  ): void {
    const { first, end, lineOverheadBytes } = range;
    if (first === end) return;
    this.#reserve(this.#lines + end - first);
    const positions = spans.positions ?? spans.starts;
    this.#positions.set(positions.subarray(first, end), this.#lines);
    this.#push({
      file,
      base: spans.base,
      from: first === 0 ? spans.from : spans.base + (positions[first] as number),
      to: end === spans.count ? spans.to : spans.base + (positions[end] as number),
      lines: end - first,
      lineOverheadBytes,
    });
  }

  /** Acknowledges each contiguous range to its file. Per-line positions are released and can't be used afterwards. */
  acked(): void {
    const { length } = this.#positions;
    if (length > 0 && length <= SPARE_POSITIONS_MAX && spares.length < SPARES_MAX)
      spares.push(this.#positions);
    this.#positions = NO_POSITIONS;
    for (const { file, from, to, lines } of this.ranges()) file.acked(from, to, lines);
  }

  /** Reports every range as permanently rejected. */
  rejected(error: Rejection): void {
    for (const { file, from, to, lines } of this.ranges()) file.rejected(from, to, lines, error);
  }

  /** The file ranges, with adjacent runs coalesced. */
  *ranges(): Generator<Pick<Run, "file" | "from" | "to" | "lines">> {
    for (let i = 0; i < this.#runs.length;) {
      const { file, from, to, lines } = this.#runs[i] as Run;
      let end = to;
      let sum = lines;
      for (i += 1; i < this.#runs.length; i++) {
        const next = this.#runs[i] as Run;
        if (next.file !== file || next.from !== end) break;
        end = next.to;
        sum += next.lines;
      }
      yield { file, from, to: end, lines: sum };
    }
  }

  /** One run per line, in order. */
  *eachLine(): Generator<Run> {
    let line = 0;
    for (const run of this.#runs) {
      let { from } = run;
      for (let left = run.lines; left > 0; left--) {
        line += 1;
        const to = left === 1 ? run.to : run.base + (this.#positions[line] as number);
        yield { ...run, from, to, lines: 1 };
        from = to;
      }
    }
  }

  /** A ledger of only these lines. The indexes must ascend. */
  select(lines: readonly number[]): BatchLedger {
    const all = [...this.eachLine()];
    const runs: Run[] = [];
    for (const index of lines) {
      const line = all[index];
      invariant(line !== undefined, `line ${index} is inside a batch of ${this.#lines}`);
      const last = runs.at(-1);
      const isNext =
        last?.file === line.file &&
        last.base === line.base &&
        last.to === line.from &&
        last.lineOverheadBytes === line.lineOverheadBytes;
      if (isNext) runs[runs.length - 1] = { ...last, to: line.to, lines: last.lines + 1 };
      else runs.push(line);
    }
    const selected = new BatchLedger();
    for (const run of runs) selected.#push(run);
    selected.#positions = Uint32Array.from(lines, (index) => this.#positions[index] as number);
    return selected;
  }

  linesWhere(test: (line: number, file: ShippedFile) => boolean): readonly number[] {
    return this.eachLine()
      .flatMap(({ file }, line) => (test(line, file) ? [line] : []))
      .toArray();
  }

  #push(run: Run): void {
    this.#runs.push(run);
    this.#lines += run.lines;
    this.#bytes += run.to - run.from;
    this.#chargedBytes += run.to - run.from + run.lines * run.lineOverheadBytes;
  }

  #reserve(lines: number): void {
    if (this.#lines === 0) this.#positions = spares.pop() ?? NO_POSITIONS;
    if (lines <= this.#positions.length) return;
    const grown = new Uint32Array(Math.max(POSITIONS_MIN, lines, this.#positions.length * 2));
    grown.set(this.#positions.subarray(0, this.#lines));
    this.#positions = grown;
  }
}

/**
 * Average memory per line, beyond its file bytes, that every driver needs: the ledger entry, the key, and any growth of
 * the value through rules. Rounded up.
 */
export function bookkeepingBytesPerLine(spans: LineSpans): number {
  const { keys, routes, positions, starts, ends, count, from, to } = spans;
  if (count === 0) return LEDGER_BYTES;
  const runBytes = keys === undefined && routes === undefined ? 0 : LEDGER_RUN_BYTES;
  // Without `positions`, the values are the file's own bytes and have not grown.
  const valueBytes = positions === undefined ? 0 : ends[count - 1]! - starts[0]! - (to - from);
  return LEDGER_BYTES + Math.ceil((runBytes + keyBytes(spans) + Math.max(0, valueBytes)) / count);
}

function keyBytes({ keys, count }: LineSpans): number {
  if (keys === undefined) return 0;
  if (keys instanceof Uint8Array) return keys.length * count;
  return keys.reduce((sum, key) => sum + (key?.length ?? 0), 0);
}
