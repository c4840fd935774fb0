import type { Clock } from "../../../base/async/clock.ts";
import type { Lessor } from "../../lease/types.ts";
import { StoreError } from "../../proto/errors.ts";
import { LeaseCheckpointRequest } from "../../proto/gen/rpc.ts";
import type { Replica } from "../../replica/replica.ts";
import { confirmedTerm } from "../peers/confirmed-term.ts";

/** Renewal result for a lease that doesn't exist. */
const LEASE_GONE = 0;
/** Renewal result for an expired lease whose revocation is pending. A new leader may still extend it. */
export const LEASE_EXPIRING = -1;

export interface LeaderLeasesOptions {
  readonly replica: Pick<Replica, "status" | "readIndex">;
  readonly lessor: Pick<Lessor, "lookup" | "renew" | "remainingSeconds">;
  readonly clock: Clock;
}

/** Lease operations that only the leader can serve. On other members they throw StoreError NotLeader. */
export class LeaderLeases {
  readonly #options: LeaderLeasesOptions;

  constructor(options: LeaderLeasesOptions) {
    this.#options = options;
  }

  /** Returns each lease's new TTL in seconds, {@link LEASE_GONE} or {@link LEASE_EXPIRING}. */
  async renew(
    ids: readonly bigint[],
    options: { readonly signal: AbortSignal },
  ): Promise<ReadonlyMap<bigint, number>> {
    const { replica, lessor, clock } = this.#options;
    await confirmedTerm(replica, options);
    const nowMs = clock.monotonicMs();
    return new Map(
      ids.map((id) => {
        const ttl = unlessNotFound(() => lessor.renew(id, nowMs));
        return [id, ttl ?? (lessor.lookup(id) === undefined ? LEASE_GONE : LEASE_EXPIRING)];
      }),
    );
  }

  /** Returns -1 if the lease is expired or doesn't exist. */
  async remainingSeconds(id: bigint, options: { readonly signal: AbortSignal }): Promise<number> {
    const { replica, lessor, clock } = this.#options;
    await confirmedTerm(replica, options);
    return unlessNotFound(() => lessor.remainingSeconds(id, clock.monotonicMs())) ?? -1;
  }
}

function unlessNotFound(read: () => number): number | undefined {
  try {
    return read();
  } catch (error) {
    if (error instanceof StoreError && error.code === "LeaseNotFound") return undefined;
    throw error;
  }
}

/** The peer wire format for renewals: lease IDs with TTLs, which are 0 in a request. */
export function encodeLeaseSeconds(leases: ReadonlyMap<bigint, number>): Buffer {
  const checkpoints = Array.from(leases, ([ID, remainingTTL]) => ({ ID, remainingTTL }));
  return LeaseCheckpointRequest.encode({ checkpoints }).finish();
}

export function decodeLeaseSeconds(bytes: Uint8Array): ReadonlyMap<bigint, number> {
  const { checkpoints } = LeaseCheckpointRequest.decode(bytes);
  return new Map(checkpoints.map(({ ID, remainingTTL }) => [ID, remainingTTL]));
}
