import type { WrittenContent } from "./journal.ts";

/** A whole line, or a fragment of one that a rotation split. `from` and `to` are offsets in the log's stream. */
export interface Piece {
  readonly from: number;
  readonly to: number;
  /** Index of the content that contains it. */
  readonly content: number;
}

/** All possible records: the stream split at line starts (which must be ascending) and at content boundaries. */
export function piecesOf(
  contents: readonly WrittenContent[],
  lineStarts: readonly number[],
): readonly Piece[] {
  return contents.flatMap(({ from, to }, content) => {
    if (from === to) return [];
    const inside = lineStarts.slice(firstAbove(lineStarts, from), firstAbove(lineStarts, to - 1));
    const edges = [from, ...inside, to];
    return edges.slice(0, -1).map((edge, index) => ({ from: edge, to: edges[index + 1] ?? to, content }));
  });
}

/** Index of the first number above `bound`. */
function firstAbove(sorted: readonly number[], bound: number): number {
  let low = 0;
  let high = sorted.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((sorted[middle] ?? 0) > bound) high = middle;
    else low = middle + 1;
  }
  return low;
}
