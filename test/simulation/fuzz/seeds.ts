import assert from "node:assert/strict";
import type { Random } from "../../../base/random.ts";
import { TEST_SEED } from "../../support/seed.ts";
import { seededRandom } from "../../support/simulation/seeded-random.ts";

/** `FUZZ_TIMES=100` runs 100 times as many seeds. `FUZZ_SEED=17` runs only that seed. */
const TIMES = Number(process.env.FUZZ_TIMES ?? 1);
const ONLY = process.env.FUZZ_SEED === undefined ? undefined : Number(process.env.FUZZ_SEED);

export interface SeedOptions<Outcome extends string> {
  readonly count: number;
  /** Each outcome must occur at least once, which shows that the cases reach the intended code. */
  readonly expected: readonly Outcome[];
  readonly report: { diagnostic(message: string): void };
}

/** Runs one case per seed, starting at TEST_SEED, and reports the count of each outcome. A failure includes its seed. */
export async function forSeeds<Outcome extends string>(
  { count, expected, report }: SeedOptions<NoInfer<Outcome>>,
  runCase: (random: Random, seed: number) => Outcome | Promise<Outcome>,
): Promise<void> {
  const outcomes = new Map<Outcome, number>();
  for (let seed = ONLY ?? TEST_SEED; seed <= (ONLY ?? TEST_SEED + count * TIMES - 1); seed += 1) {
    try {
      const outcome = await runCase(seededRandom(seed), seed);
      outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + 1);
    } catch (cause) {
      throw new Error(`FUZZ_SEED=${seed} fails: ${cause}`, { cause });
    }
  }
  report.diagnostic(Array.from(outcomes, ([outcome, times]) => `${outcome}: ${times}`).join(", "));
  if (ONLY === undefined)
    for (const outcome of expected) assert.ok(outcomes.has(outcome), `no case is ${outcome}`);
}

export function below(random: Random, limit: number): number {
  return Math.floor(random.next() * limit);
}

export function pick<Item>(random: Random, items: readonly Item[]): Item {
  return items[below(random, items.length)] as Item;
}
