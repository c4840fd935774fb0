export interface Ranked {
  readonly priority: number;
  readonly weight: number;
}

/** What a weight of 0 counts beside others. RFC 2782 asks for a very small chance. */
const LEAST_WEIGHT = 0.01;

/**
 * Chooses among the targets with the lowest priority: by weight if any has one, and otherwise in turn. `turn` counts the choices
 * so far, and `chance` is in [0, 1).
 */
export function chooseTarget<Target extends Ranked>(
  targets: readonly Target[],
  { turn, chance }: { readonly turn: number; readonly chance: number },
): Target | undefined {
  const priority = Math.min(...targets.map((target) => target.priority));
  const best = targets.filter((target) => target.priority === priority);
  if (best.every(({ weight }) => weight === 0)) return best[turn % best.length];
  let left = chance * best.reduce((sum, { weight }) => sum + (weight || LEAST_WEIGHT), 0);
  for (const target of best) {
    left -= target.weight || LEAST_WEIGHT;
    if (left < 0) return target;
  }
  return best.at(-1);
}
