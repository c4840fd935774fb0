import { ourNameOf } from "../other-names.ts";

/** A typo is at most this part of the longer name away from what was meant. */
const TYPO_SHARE_MAX = 0.5;

/** The name of `known` that `name` was most likely meant to be; undefined when nothing is near. Case does not count. */
export function nearestName(name: string, known: readonly string[]): string | undefined {
  let best: string | undefined;
  let bestDistance = Number.POSITIVE_INFINITY;
  for (const candidate of known) {
    const distance = editDistance(name.toLowerCase(), candidate.toLowerCase());
    const limit = Math.max(1, Math.max(name.length, candidate.length) * TYPO_SHARE_MAX);
    if (distance <= limit && distance < bestDistance) {
      best = candidate;
      bestDistance = distance;
    }
  }
  return best;
}

/** `, did you mean "path"?`, or `otherwise` when nothing is near. */
export function nearestHint(
  name: string,
  known: readonly string[],
  otherwise = `, known are ${known.join(", ")}`,
): string {
  const nearest = ourNameOf(name, known) ?? nearestName(name, known);
  return nearest === undefined ? otherwise : `, did you mean "${nearest}"?`;
}

/** Whether one slip of the finger leads from one name to the other: a character too many, too few or wrong, or two swapped. */
export function isOneSlipAway(a: string, b: string): boolean {
  return editDistance(a, b) <= 1;
}

/** Edits (insert, delete, replace, swap of neighbours) that turn one name into the other: optimal string alignment. */
function editDistance(a: string, b: string): number {
  let beforePrevious: number[] = [];
  let previous = Array.from({ length: b.length + 1 }, (_, column) => column);
  for (let row = 1; row <= a.length; row += 1) {
    const current = [row];
    for (let column = 1; column <= b.length; column += 1) {
      const replaced = (previous[column - 1] ?? 0) + (a[row - 1] === b[column - 1] ? 0 : 1);
      const inserted = (current[column - 1] ?? 0) + 1;
      const deleted = (previous[column] ?? 0) + 1;
      let least = Math.min(replaced, inserted, deleted);
      const isSwap = row > 1 && column > 1 && a[row - 1] === b[column - 2] && a[row - 2] === b[column - 1];
      if (isSwap) least = Math.min(least, (beforePrevious[column - 2] ?? 0) + 1);
      current.push(least);
    }
    beforePrevious = previous;
    previous = current;
  }
  return previous[b.length] ?? 0;
}
