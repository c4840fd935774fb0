import type { Random } from "../../../base/random.ts";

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
