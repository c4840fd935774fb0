import { invariant } from "../../../base/invariant.ts";

interface Range {
  readonly from: number;
  readonly to: number;
}

/**
 * Tracks the acknowledged bytes of a file. Acknowledgements may arrive in any order. Only the ranges after the first
 * gap, the islands, are stored. They are disjoint and don't touch.
 *
 * With per-record keys or routes, every other line in flight can be an island. A batch acknowledges its ranges in
 * ascending order, so the islands are kept in a gap buffer, where such a sequence takes linear time.
 */
export class AckedRanges {
  /** Every byte before it is acknowledged. */
  #contiguousTo: number;
  /** The islands before the last added range, ascending. */
  readonly #before: Range[] = [];
  /** The other islands, descending. */
  readonly #after: Range[] = [];

  constructor(from: number) {
    this.#contiguousTo = from;
  }

  get contiguousTo(): number {
    return this.#contiguousTo;
  }

  get islands(): readonly Range[] {
    return [...this.#before, ...this.#after.toReversed()];
  }

  /** Adds [from, to). Adding a range twice is harmless. */
  add(from: number, to: number): void {
    invariant(from <= to, `acknowledged range [${from}, ${to}) is not reversed`);
    if (from === to) return;
    const before = this.#before;
    const after = this.#after;
    moveWhile(before, after, (island) => island.to >= from);
    moveWhile(after, before, (island) => island.to < from);
    let low = from;
    let high = to;
    for (let island = after.at(-1); island !== undefined && island.from <= high; island = after.at(-1)) {
      after.pop();
      low = Math.min(low, island.from);
      high = Math.max(high, island.to);
    }
    if (low <= this.#contiguousTo) this.#contiguousTo = Math.max(this.#contiguousTo, high);
    else after.push({ from: low, to: high });
  }
}

function moveWhile(source: Range[], target: Range[], test: (island: Range) => boolean): void {
  for (let island = source.at(-1); island !== undefined && test(island); island = source.at(-1)) {
    source.pop();
    target.push(island);
  }
}
