import assert from "node:assert/strict";
import type { Random } from "../../../base/random.ts";
import { seededRandom } from "../../support/simulation/seeded-random.ts";

/** A seeded PRNG with sampling helpers. */
export class Rng {
  readonly random: Random;

  constructor(seed: number) {
    this.random = seededRandom(seed);
  }

  /** Returns an integer in [0, limit). */
  below(limit: number): number {
    return Math.floor(this.random.next() * limit);
  }

  chance(share: number): boolean {
    return this.random.next() < share;
  }

  pick<T>(among: readonly T[]): T {
    assert.ok(among.length > 0);
    return among[this.below(among.length)] as T;
  }

  /** Includes each item with probability `share`, in random order. */
  some<T>(among: readonly T[], share: number): T[] {
    const chosen: T[] = [];
    for (const one of among) if (this.chance(share)) chosen.splice(this.below(chosen.length + 1), 0, one);
    return chosen;
  }
}
