import type { Clock } from "../../../base/async/clock.ts";
import { StoreError } from "../../proto/errors.ts";
import { Cancellation, type Waits } from "../../replica/cancellation.ts";
import { PendingCall } from "../../replica/pending-call.ts";
import type { AskQuestion } from "../peers/call-leader.ts";
import { RENEW_CALL } from "../peers/peer-calls.ts";
import {
  decodeLeaseSeconds,
  encodeLeaseSeconds,
  LEASE_EXPIRING,
  type LeasesAtLeader,
} from "./leader-leases.ts";

/** Leases in one question: a question between members has 16 KiB at most. */
const BATCH_MAX = 1_000;
/** Until it is looked again whether a lease that expires is gone. */
const EXPIRING_RETRY_MS = 100;

interface Waiting {
  readonly id: bigint;
  readonly call: PendingCall<number>;
}

/**
 * Renewals of one member's clients on their way to the leader: one question at a time, with all leases that came meanwhile.
 * A fleet whose agents are at a follower costs two members a connection now and then, not one for each renewal.
 */
export class LeaseRenewals {
  readonly #askLeader: AskQuestion;
  readonly #leases: Pick<LeasesAtLeader, "renew">;
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  readonly #stopping = new AbortController();
  #waiting: Waiting[] = [];
  #running: Promise<void> | undefined;

  /** `timeoutMs`: how long a lease that expires may take to be gone. */
  constructor(options: {
    readonly askLeader: AskQuestion;
    readonly leases: Pick<LeasesAtLeader, "renew">;
    readonly clock: Clock;
    readonly timeoutMs: number;
  }) {
    this.#askLeader = options.askLeader;
    this.#leases = options.leases;
    this.#clock = options.clock;
    this.#timeoutMs = options.timeoutMs;
  }

  /** The TTL in seconds from now on; 0: the lease is gone. Rejects like {@link AskQuestion}. */
  renew(id: bigint, caller: Waits): Promise<number> {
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

  /** Rejects what waits. Idempotent. */
  async close(): Promise<void> {
    this.#stopping.abort(new StoreError("Stopped"));
    await this.#running;
  }

  #add(waiting: Waiting): void {
    this.#waiting.push(waiting);
    this.#running ??= this.#run();
  }

  async #run(): Promise<void> {
    // Those of the same turn go together.
    await Promise.resolve();
    while (this.#waiting.length > 0) {
      const batch = this.#waiting.splice(0, BATCH_MAX);
      try {
        this.#settle(batch, await this.#ask(batch));
      } catch (error) {
        // Whoever came meanwhile has not waited as long, and would learn the same: there is nobody to ask.
        for (const { call } of [...batch, ...this.#waiting.splice(0)]) call.reject(error);
      }
    }
    this.#running = undefined;
  }

  #ask(batch: readonly Waiting[]): Promise<ReadonlyMap<bigint, number>> {
    const ids = batch.map(({ id }) => id);
    const call = () => ({ method: RENEW_CALL, body: encodeLeaseSeconds(new Map(ids.map((id) => [id, 0]))) });
    return this.#askLeader(
      {
        here: (options) => this.#leases.renew(ids, options),
        there: (send) => send(call()).then(decodeLeaseSeconds),
      },
      this.#stopping,
    );
  }

  #settle(batch: readonly Waiting[], seconds: ReadonlyMap<bigint, number>): void {
    for (const waiting of batch) {
      const ttl = seconds.get(waiting.id);
      if (ttl === undefined) waiting.call.reject(new StoreError("Timeout"));
      else if (ttl === LEASE_EXPIRING) void this.#askLater(waiting);
      else waiting.call.resolve(ttl);
    }
  }

  /** "Gone" is said only of what is gone: a client forgets the lease then (etcd lessor.go Renew). */
  async #askLater(waiting: Waiting): Promise<void> {
    try {
      await this.#clock.sleep(EXPIRING_RETRY_MS, this.#stopping);
      if (this.#clock.monotonicMs() > waiting.call.deadlineMs) throw new StoreError("Timeout");
      this.#add(waiting);
    } catch (error) {
      waiting.call.reject(error);
    }
  }
}
