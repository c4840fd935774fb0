import type { Clock } from "../../../base/async/clock.ts";
import { StoreError } from "../../proto/errors.ts";
import { type Cancellable, Cancellation } from "../../replica/cancellation.ts";
import { PendingCall } from "../../replica/pending-call.ts";
import type { QueryLeader } from "../peers/call-leader.ts";
import { RENEW_CALL } from "../peers/peer-calls.ts";
import {
  decodeLeaseSeconds,
  encodeLeaseSeconds,
  LEASE_EXPIRING,
  type LeaderLeases,
} from "./leader-leases.ts";

/** Leases per peer call, whose request is limited to 16 KiB. */
const BATCH_MAX = 1_000;
/** Poll interval for an expired lease that hasn't been revoked yet. */
const EXPIRING_RETRY_MS = 100;

interface PendingRenewal {
  readonly id: bigint;
  readonly call: PendingCall<number>;
}

/**
 * Batches this member's lease renewals and forwards them to the leader, one batch in flight at a time. A fleet
 * connected to a follower therefore costs one peer call per batch, not per renewal.
 */
export class LeaseRenewals {
  readonly #queryLeader: QueryLeader;
  readonly #leases: Pick<LeaderLeases, "renew">;
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  readonly #stopping = new AbortController();
  #waiting: PendingRenewal[] = [];
  #running: Promise<void> | undefined;

  /** `timeoutMs` limits the wait for an expired lease to be revoked. */
  constructor(options: {
    readonly queryLeader: QueryLeader;
    readonly leases: Pick<LeaderLeases, "renew">;
    readonly clock: Clock;
    readonly timeoutMs: number;
  }) {
    this.#queryLeader = options.queryLeader;
    this.#leases = options.leases;
    this.#clock = options.clock;
    this.#timeoutMs = options.timeoutMs;
  }

  /** Resolves with the new TTL in seconds, or 0 if the lease doesn't exist. Rejects like {@link QueryLeader}. */
  renew(id: bigint, caller: Cancellable): Promise<number> {
    if (this.#stopping.signal.aborted) return Promise.reject(new StoreError("Stopped"));
    const reason = Cancellation.reasonOf(caller);
    if (reason !== undefined) return Promise.reject(reason);
    const call = new PendingCall<number>({
      deadlineMs: this.#clock.monotonicMs() + this.#timeoutMs,
      caller,
    });
    this.#add({ id, call });
    return call.promise;
  }

  /** Rejects pending renewals. Idempotent. */
  async close(): Promise<void> {
    this.#stopping.abort(new StoreError("Stopped"));
    await this.#running;
  }

  #add(waiting: PendingRenewal): void {
    this.#waiting.push(waiting);
    this.#running ??= this.#run();
  }

  async #run(): Promise<void> {
    // Let renewals from the same tick join the batch.
    await Promise.resolve();
    while (this.#waiting.length > 0) {
      const batch = this.#waiting.splice(0, BATCH_MAX);
      try {
        this.#settle(batch, await this.#renewBatch(batch));
      } catch (error) {
        // Also fail the renewals queued meanwhile: they would get the same error.
        for (const { call } of [...batch, ...this.#waiting.splice(0)]) call.reject(error);
      }
    }
    this.#running = undefined;
  }

  #renewBatch(batch: readonly PendingRenewal[]): Promise<ReadonlyMap<bigint, number>> {
    const ids = batch.map(({ id }) => id);
    const call = () => ({ method: RENEW_CALL, body: encodeLeaseSeconds(new Map(ids.map((id) => [id, 0]))) });
    return this.#queryLeader(
      {
        local: (options) => this.#leases.renew(ids, options),
        remote: (send) => send(call()).then(decodeLeaseSeconds),
      },
      this.#stopping,
    );
  }

  #settle(batch: readonly PendingRenewal[], seconds: ReadonlyMap<bigint, number>): void {
    for (const waiting of batch) {
      const ttl = seconds.get(waiting.id);
      if (ttl === undefined) waiting.call.reject(new StoreError("Timeout"));
      else if (ttl === LEASE_EXPIRING) void this.#retryLater(waiting);
      else waiting.call.resolve(ttl);
    }
  }

  /** Report TTL 0 only after the revocation, because the client then abandons the lease (etcd lessor.go Renew). */
  async #retryLater(waiting: PendingRenewal): Promise<void> {
    try {
      await this.#clock.sleep(EXPIRING_RETRY_MS, this.#stopping);
      if (this.#clock.monotonicMs() > waiting.call.deadlineMs) throw new StoreError("Timeout");
      this.#add(waiting);
    } catch (error) {
      waiting.call.reject(error);
    }
  }
}
