/** The mapping of keys to leases, which MVCC updates on every put and delete. */
export interface LeaseBindings {
  /** Returns the lease of a latin1 key, or 0n. */
  leaseOf(key: string): bigint;
  attach(id: bigint, key: string): void;
  detach(id: bigint, key: string): void;
}

/** A change to one key, from a write transaction or from history. */
export interface Change {
  /** A latin1 string. */
  readonly key: string;
  /** Main revision. */
  readonly revision: number;
  readonly kind: "create" | "update" | "delete";
  /** The stored, marshalled KeyValue. A tombstone has only the key. Shared and read-only. */
  readonly record: Uint8Array;
}
