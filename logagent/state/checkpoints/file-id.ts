import type { Random } from "../../../base/random.ts";

/** Among 10^9 files in a fleet, the probability of any collision is about 1 in 9,000. */
const RANDOM_BITS = 72n;
const ID_LENGTH = 14;

/** A random id of 14 base-36 characters, unique in the fleet without coordination. */
export function newFileId(random: Random): string {
  const bits = ((random.uint64() << 64n) | random.uint64()) & ((1n << RANDOM_BITS) - 1n);
  return bits.toString(36).padStart(ID_LENGTH, "0");
}
