/**
 * Grants and revocations are replicated through Raft. Deadlines exist only on the leader, on a monotonic clock that the
 * caller passes in, so renewals bypass Raft.
 */
export interface Lease {
  readonly id: bigint;
  readonly grantedTtlSeconds: number;
  /** The attached keys as latin1 strings, in attachment order. */
  readonly keys: ReadonlySet<string>;
}

export interface Lessor {
  readonly size: number;
  /** Call on becoming leader. Restarts every deadline from now, with the checkpointed or else the full TTL. */
  promote(nowMs: number): void;
  demote(): void;
  /** Returns the TTL in seconds. Throws StoreError NotLeader, or LeaseNotFound if the lease is unknown or expired. */
  renew(id: bigint, nowMs: number): number;
  /** Rounded down, as in etcd. Throws like `renew`. */
  remainingSeconds(id: bigint, nowMs: number): number;
  lookup(id: bigint): Lease | undefined;
  all(): Iterable<Lease>;
  /** Leader only. Returns up to `limit` expired leases, whose revocation the caller should propose. */
  expired(nowMs: number, limit: number): readonly bigint[];
  /**
   * When to call {@link expired} next: undefined if there are no deadlines, and 0 if a new lease's deadline hasn't
   * started yet.
   */
  nextDeadlineMs(): number | undefined;
}
