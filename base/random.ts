import { webcrypto } from "node:crypto";

/** Injected wherever randomness matters, so that simulations can replay a run from a seed. */
export interface Random {
  /** A number in [0, 1). */
  next(): number;
  /** 64 random bits, as an unsigned integer. */
  uint64(): bigint;
}

/** One getRandomValues call costs about the same for 256 numbers as for one. */
const pool = { words: new BigUint64Array(256), left: 0 };

export const systemRandom: Random = {
  next: () => Math.random(),
  uint64: () => {
    if (pool.left === 0) pool.left = webcrypto.getRandomValues(pool.words).length;
    pool.left -= 1;
    return pool.words[pool.left] as bigint;
  },
};
