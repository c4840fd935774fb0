export interface Ranked {
  readonly priority: number;
  readonly weight: number;
}

/** The effective weight of a target with weight 0. RFC 2782 gives it a very small chance of selection. */
const LEAST_WEIGHT = 0.01;

/**
 * Picks among the targets with the lowest priority value: by weight if any has one, otherwise round-robin. `sequence`
 * counts previous picks, and `random` is in [0, 1).
 */
export function chooseTarget<Target extends Ranked>(
  targets: readonly Target[],
  { sequence, random }: { readonly sequence: number; readonly random: number },
): Target | undefined {
  const priority = Math.min(...targets.map((target) => target.priority));
  const best = targets.filter((target) => target.priority === priority);
  if (best.every(({ weight }) => weight === 0)) return best[sequence % best.length];
  let left = random * best.reduce((sum, { weight }) => sum + (weight || LEAST_WEIGHT), 0);
  for (const target of best) {
    left -= target.weight || LEAST_WEIGHT;
    if (left < 0) return target;
  }
  return best.at(-1);
}
