/** A set of byte positions, as disjoint ascending ranges. */
export class ByteSet {
  #ranges: { from: number; to: number }[] = [];

  /** Starts with the range [from, to). */
  constructor(from = 0, to = 0) {
    this.add(from, to);
  }

  add(from: number, to: number): void {
    if (from >= to) return;
    let low = from;
    let high = to;
    const kept = this.#ranges.filter((range) => {
      if (range.to < from || range.from > to) return true;
      low = Math.min(low, range.from);
      high = Math.max(high, range.to);
      return false;
    });
    kept.push({ from: low, to: high });
    this.#ranges = kept.sort((a, b) => a.from - b.from);
  }

  /** The ranges of [0, to) that are not in the set. */
  gaps(to: number): { readonly from: number; readonly to: number }[] {
    const starts = [0, ...this.#ranges.map((range) => range.to)];
    return starts
      .map((from, index) => ({ from, to: Math.min(to, this.#ranges[index]?.from ?? to) }))
      .filter((gap) => gap.from < gap.to);
  }
}
