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

/** A deterministic generator (mulberry32, 32 bits of state). */
export function seededRandom(seed: number): Random {
  let state = seed >>> 0;
  const uint32 = () => {
    state = (state + 0x6d2b79f5) >>> 0;
    let t = state;
    t = Math.imul(t ^ (t >>> 15), t | 1);
    t ^= t + Math.imul(t ^ (t >>> 7), t | 61);
    return (t ^ (t >>> 14)) >>> 0;
  };
  return {
    next: () => uint32() / 2 ** 32,
    uint64: () => (BigInt(uint32()) << 32n) | BigInt(uint32()),
  };
}
