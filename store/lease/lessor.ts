import { runAtOnce, sortInSteps } from "../../base/async/steps.ts";
import { invariant } from "../../base/invariant.ts";
import { type Backend, visitBucket } from "../backend/backend.ts";
import { compareLatin1 } from "../backend/encoding.ts";
import type { LeaseBindings } from "../mvcc/types.ts";
import { StoreError } from "../proto/errors.ts";
import { decodeLease, encodeLease, encodeLeaseKey } from "./lease-record.ts";
import type { Lease, Lessor } from "./types.ts";

/** etcd lessor.go MaxLeaseTTL, in seconds. */
export const LEASE_TTL_SECONDS_MAX = 9_000_000_000;
/** An expired lease that hasn't been revoked is reported again after this interval (as in etcd lessor.go). */
export const EXPIRED_RETRY_MS = 3000;
/** Rebuild the heap when stale items make it this many times larger than the number of leases. */
const STALE_DEADLINES_FACTOR = 8;
const STALE_DEADLINES_MIN = 1024;

const NO_LEASE = 0n;

class LeaseState implements Lease {
  readonly id: bigint;
  readonly grantedTtlSeconds: number;
  readonly keys = new Set<string>();
  /** The remaining TTL at the last checkpoint. 0 means the full TTL. */
  remainingSeconds: number;
  /** On the monotonic clock. Undefined unless this member is the leader. */
  deadlineMs: number | undefined;
  /** The time of this lease's current heap item. Items with any other time are stale. */
  queuedMs: number | undefined;

  constructor(id: bigint, grantedTtlSeconds: number, remainingSeconds: number) {
    this.id = id;
    this.grantedTtlSeconds = grantedTtlSeconds;
    this.remainingSeconds = remainingSeconds;
  }
}

/**
 * Manages the leases of one member (etcd lease/lessor.go). The state machine calls `grant`, `beginRevoke`, `endRevoke`,
 * `checkpoint`, `attach` and `detach` in log order. The methods that take a time are for the leader only.
 */
export class ReplicatedLessor implements Lessor, LeaseBindings {
  readonly #backend: Backend;
  readonly #minTtlSeconds: number;
  #leases = new Map<bigint, LeaseState>();
  #leaseOfKey = new Map<string, bigint>();
  readonly #deadlines = new DeadlineHeap();
  /** Newly granted leases. Their deadlines start at the next call that passes the current time. */
  readonly #newLeases = new Set<LeaseState>();
  #isPrimary = false;

  /** Loads the leases from the backend. MVCC attaches their keys afterwards. */
  constructor(backend: Backend, options: { readonly minTtlSeconds: number }) {
    this.#backend = backend;
    this.#minTtlSeconds = options.minTtlSeconds;
    runAtOnce(this.reload());
  }

  get size(): number {
    return this.#leases.size;
  }

  /** Demotes the lessor and reloads the leases after a snapshot install. MVCC attaches their keys afterwards. */
  *reload(): Generator<undefined, void> {
    this.demote();
    const leases = new Map<bigint, LeaseState>();
    yield* visitBucket(this.#backend, "lease", ({ value }) => {
      const { id, ttlSeconds, remainingSeconds } = decodeLease(value);
      leases.set(id, new LeaseState(id, Math.max(ttlSeconds, this.#minTtlSeconds), remainingSeconds));
    });
    this.#leases = leases;
    this.#leaseOfKey = new Map();
  }

  /** Adds a lease with at least the minimum TTL. Throws LeaseNotFound (for id 0), LeaseExist, LeaseTTLTooLarge. */
  grant(id: bigint, ttlSeconds: number): Lease {
    if (id === NO_LEASE) throw new StoreError("LeaseNotFound");
    if (ttlSeconds > LEASE_TTL_SECONDS_MAX) throw new StoreError("LeaseTTLTooLarge");
    if (this.#leases.has(id)) throw new StoreError("LeaseExist");
    const lease = new LeaseState(id, Math.max(ttlSeconds, this.#minTtlSeconds), 0);
    this.#leases.set(id, lease);
    this.#persist(lease);
    if (this.#isPrimary) this.#newLeases.add(lease);
    return lease;
  }

  /** Returns the lease's keys in key order. The caller deletes them, which detaches them. Throws LeaseNotFound. */
  beginRevoke(id: bigint): Generator<undefined, readonly string[]> {
    return sortInSteps([...this.#find(id).keys], compareLatin1);
  }

  /** Removes the lease. Its keys must already be deleted. */
  endRevoke(id: bigint): void {
    const lease = this.#find(id);
    invariant(lease.keys.size === 0, "a revoked lease has no key left");
    this.#leases.delete(id);
    this.#newLeases.delete(lease);
    this.#backend.delete("lease", encodeLeaseKey(id));
  }

  /** Persists the remaining TTL for the next leader (etcd LeaseCheckpoint). Ignores an unknown id. */
  checkpoint(id: bigint, remainingSeconds: number): void {
    const lease = this.#leases.get(id);
    if (lease === undefined) return;
    lease.remainingSeconds = remainingSeconds;
    this.#persist(lease);
  }

  leaseOf(key: string): bigint {
    return this.#leaseOfKey.get(key) ?? NO_LEASE;
  }

  attach(id: bigint, key: string): void {
    const lease = this.#leases.get(id);
    if (lease === undefined) invariant(false, `key is attached to lease ${id}, which exists`);
    lease.keys.add(key);
    this.#leaseOfKey.set(key, id);
  }

  detach(id: bigint, key: string): void {
    this.#leases.get(id)?.keys.delete(key);
    this.#leaseOfKey.delete(key);
  }

  promote(nowMs: number): void {
    this.demote();
    this.#isPrimary = true;
    for (const lease of this.#leases.values()) {
      const seconds = lease.remainingSeconds > 0 ? lease.remainingSeconds : lease.grantedTtlSeconds;
      this.#setDeadline(lease, nowMs + seconds * 1000);
    }
  }

  demote(): void {
    this.#isPrimary = false;
    this.#deadlines.clear();
    this.#newLeases.clear();
    for (const lease of this.#leases.values()) {
      lease.deadlineMs = undefined;
      lease.queuedMs = undefined;
    }
  }

  renew(id: bigint, nowMs: number): number {
    const lease = this.#findAsPrimary(id, nowMs);
    this.#setDeadline(lease, nowMs + lease.grantedTtlSeconds * 1000);
    return lease.grantedTtlSeconds;
  }

  remainingSeconds(id: bigint, nowMs: number): number {
    const lease = this.#findAsPrimary(id, nowMs);
    return Math.floor(((lease.deadlineMs as number) - nowMs) / 1000);
  }

  lookup(id: bigint): Lease | undefined {
    return this.#leases.get(id);
  }

  all(): Iterable<Lease> {
    return [...this.#leases.values()].sort((a, b) => deadlineOf(a) - deadlineOf(b) || (a.id < b.id ? -1 : 1));
  }

  expired(nowMs: number, limit: number): readonly bigint[] {
    this.#startNewDeadlines(nowMs);
    const ids: bigint[] = [];
    while (ids.length < limit) {
      const first = this.#deadlines.peek();
      if (first === undefined || first.atMs > nowMs) break;
      this.#deadlines.pop();
      const lease = this.#leases.get(first.id);
      if (lease === undefined || lease.queuedMs !== first.atMs) continue;
      ids.push(lease.id);
      this.#queue(lease, nowMs + EXPIRED_RETRY_MS);
    }
    return ids;
  }

  nextDeadlineMs(): number | undefined {
    if (this.#newLeases.size > 0) return 0;
    for (let first = this.#deadlines.peek(); first !== undefined; first = this.#deadlines.peek()) {
      if (this.#leases.get(first.id)?.queuedMs === first.atMs) return first.atMs;
      this.#deadlines.pop();
    }
    return undefined;
  }

  #find(id: bigint): LeaseState {
    const lease = this.#leases.get(id);
    if (lease === undefined) throw new StoreError("LeaseNotFound");
    return lease;
  }

  /** Treats an expired lease as not found, because its revocation may already be proposed. */
  #findAsPrimary(id: bigint, nowMs: number): LeaseState {
    if (!this.#isPrimary) throw new StoreError("NotLeader");
    this.#startNewDeadlines(nowMs);
    const lease = this.#find(id);
    if (lease.deadlineMs === undefined || lease.deadlineMs <= nowMs) throw new StoreError("LeaseNotFound");
    return lease;
  }

  /** Starts the deadlines of new leases. `grant` can't, because the state machine has no clock. */
  #startNewDeadlines(nowMs: number): void {
    if (this.#newLeases.size === 0) return;
    for (const lease of this.#newLeases) this.#setDeadline(lease, nowMs + lease.grantedTtlSeconds * 1000);
    this.#newLeases.clear();
  }

  #setDeadline(lease: LeaseState, deadlineMs: number): void {
    this.#newLeases.delete(lease);
    lease.deadlineMs = deadlineMs;
    this.#queue(lease, deadlineMs);
  }

  #queue(lease: LeaseState, atMs: number): void {
    lease.queuedMs = atMs;
    this.#deadlines.push(lease.id, atMs);
    if (this.#deadlines.size <= STALE_DEADLINES_MIN + STALE_DEADLINES_FACTOR * this.#leases.size) return;
    this.#deadlines.clear();
    for (const { id, queuedMs } of this.#leases.values()) {
      if (queuedMs !== undefined) this.#deadlines.push(id, queuedMs);
    }
  }

  #persist(lease: LeaseState): void {
    const { id, grantedTtlSeconds, remainingSeconds } = lease;
    const record = encodeLease({ id, ttlSeconds: grantedTtlSeconds, remainingSeconds });
    this.#backend.put("lease", encodeLeaseKey(id), record);
  }
}

/** Sort key: leases without a deadline come last. */
function deadlineOf(lease: LeaseState): number {
  return lease.deadlineMs ?? Number.MAX_VALUE;
}

interface Deadline {
  readonly id: bigint;
  readonly atMs: number;
}

/** Min-heap of lease deadlines. A renewal pushes a new item, so the caller of `pop()` must skip stale ones. */
class DeadlineHeap {
  readonly #items: Deadline[] = [];

  get size(): number {
    return this.#items.length;
  }

  peek(): Deadline | undefined {
    return this.#items[0];
  }

  push(id: bigint, atMs: number): void {
    const item = { id, atMs };
    let at = this.#items.push(item) - 1;
    while (at > 0) {
      const parent = (at - 1) >> 1;
      const above = this.#items[parent] as Deadline;
      if (above.atMs <= atMs) break;
      this.#items[at] = above;
      at = parent;
    }
    this.#items[at] = item;
  }

  pop(): Deadline | undefined {
    const first = this.#items[0];
    const last = this.#items.pop();
    if (last !== undefined && this.#items.length > 0) this.#siftDown(last);
    return first;
  }

  clear(): void {
    this.#items.length = 0;
  }

  #siftDown(item: Deadline): void {
    const { length } = this.#items;
    let at = 0;
    for (;;) {
      let child = at * 2 + 1;
      if (child >= length) break;
      const right = this.#items[child + 1];
      if (right !== undefined && right.atMs < (this.#items[child] as Deadline).atMs) child += 1;
      const least = this.#items[child] as Deadline;
      if (least.atMs >= item.atMs) break;
      this.#items[at] = least;
      at = child;
    }
    this.#items[at] = item;
  }
}
