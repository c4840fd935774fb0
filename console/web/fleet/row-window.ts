/** Which rows of a long list are drawn. All lengths are of one unit. */

/** Where each row begins, and where the last one ends. */
export function offsetsOf<Row>(rows: readonly Row[], heightOf: (row: Row) => number): Float64Array {
  const offsets = new Float64Array(rows.length + 1);
  rows.forEach((row, index) => {
    offsets[index + 1] = offsets[index]! + heightOf(row);
  });
  return offsets;
}

/** The row at this distance from the list's top, or the nearest one. */
export function rowAt(offsets: Float64Array, place: number): number {
  let [low, high] = [0, offsets.length - 2];
  while (low < high) {
    const middle = Math.ceil((low + high) / 2);
    if (offsets[middle]! <= place) low = middle;
    else high = middle - 1;
  }
  return low;
}

/** In their order. `kept` is among them wherever it lies: a row that has the focus must not leave the page. */
export function drawnRows(
  offsets: Float64Array,
  { from, to, kept }: { readonly from: number; readonly to: number; readonly kept: number },
): number[] {
  if (offsets.length < 2) return [];
  const [first, last] = [rowAt(offsets, from), rowAt(offsets, to)];
  const near = Array.from({ length: last - first + 1 }, (_, index) => first + index);
  return [...(kept < first ? [kept] : []), ...near, ...(kept > last ? [kept] : [])];
}
