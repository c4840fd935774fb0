import type { Random } from "../../../../base/random.ts";
import { seededRandom } from "../../../support/simulation/seeded-random.ts";

/** A seeded PRNG. Each component forks its own, so that an extra draw in one does not shift the others' sequences. */
export class SplittableRng implements Random {
  readonly #random: Random;

  constructor(seed: number) {
    this.#random = seededRandom(scramble(seed));
  }

  next(): number {
    return this.#random.next();
  }

  uint64(): bigint {
    return this.#random.uint64();
  }

  fork(): SplittableRng {
    return new SplittableRng(Math.floor(this.next() * 2 ** 32));
  }

  /** Returns true with the given probability. */
  chance(probability: number): boolean {
    return this.next() < probability;
  }

  /** Returns an integer in [0, limit). */
  below(limit: number): number {
    return Math.floor(this.next() * limit);
  }

  between(from: number, to: number): number {
    return from + this.next() * (to - from);
  }

  pick<T>(from: readonly T[]): T {
    return from[this.below(from.length)] as T;
  }

  /** Returns a heavy-tailed delay, between 0.3 and about 10 times `typical`. */
  longTail(typical: number): number {
    return typical * (0.2 + 1 / (0.01 + this.next()) / 10);
  }

  shuffled<T>(from: readonly T[]): T[] {
    const items = [...from];
    for (let i = items.length - 1; i > 0; i -= 1) {
      const j = this.below(i + 1);
      [items[i], items[j]] = [items[j] as T, items[i] as T];
    }
    return items;
  }
}

/** The MurmurHash3 finalizer, which decorrelates consecutive seeds. */
function scramble(seed: number): number {
  let x = seed >>> 0;
  x = Math.imul(x ^ (x >>> 16), 0x85ebca6b);
  x = Math.imul(x ^ (x >>> 13), 0xc2b2ae35);
  return (x ^ (x >>> 16)) >>> 0;
}
