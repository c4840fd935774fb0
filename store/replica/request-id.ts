import type { Clock } from "../../base/async/clock.ts";

const LOW_16 = 0xffffn;
const LOW_40 = (1n << 40n) - 1n;

/**
 * Generates request ids that are unique across members and restarts, in the layout of etcd's `idutil`: 16 bits of
 * member id, 40 bits of wall time in milliseconds, and an 8-bit counter that overflows into the time. Below 256 ids per
 * millisecond, it never overtakes the clock.
 */
export function createRequestIds(memberId: bigint, clock: Clock): () => bigint {
  const prefix = (memberId & LOW_16) << 48n;
  let suffix = (BigInt(Math.floor(clock.wallMs())) & LOW_40) << 8n;
  return () => {
    suffix = BigInt.asUintN(48, suffix + 1n);
    return BigInt.asUintN(64, prefix | suffix);
  };
}
