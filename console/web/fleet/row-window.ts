/** Computes which rows of a virtualized list to render. All lengths use the same unit. */

/** The offset of each row, followed by the total height. */
export function offsetsOf<Row>(rows: readonly Row[], heightOf: (row: Row) => number): Float64Array {
  const offsets = new Float64Array(rows.length + 1);
  rows.forEach((row, index) => {
    offsets[index + 1] = offsets[index]! + heightOf(row);
  });
  return offsets;
}

/** The row at this offset from the top of the list, or the nearest one. */
function rowAt(offsets: Float64Array, offset: number): number {
  let [low, high] = [0, offsets.length - 2];
  while (low < high) {
    const middle = Math.ceil((low + high) / 2);
    if (offsets[middle]! <= offset) low = middle;
    else high = middle - 1;
  }
  return low;
}

/** The indexes to render, ascending. Always includes `kept`, because the focused row must stay in the DOM. */
export function renderedRows(
  offsets: Float64Array,
  { from, to, kept }: { readonly from: number; readonly to: number; readonly kept: number },
): number[] {
  if (offsets.length < 2) return [];
  const [first, last] = [rowAt(offsets, from), rowAt(offsets, to)];
  const near = Array.from({ length: last - first + 1 }, (_, index) => first + index);
  return [...(kept < first ? [kept] : []), ...near, ...(kept > last ? [kept] : [])];
}
