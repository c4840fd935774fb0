import assert from "node:assert/strict";
import { type Random, seededRandom } from "../../../../base/random.ts";

/** All chance of one simulation. */
export class Dice {
  readonly random: Random;

  constructor(seed: number) {
    this.random = seededRandom(seed);
  }

  /** A whole number from 0 on. */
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

  /** Each with that chance, in any order. */
  some<T>(among: readonly T[], share: number): T[] {
    const chosen: T[] = [];
    for (const one of among) if (this.chance(share)) chosen.splice(this.below(chosen.length + 1), 0, one);
    return chosen;
  }
}
