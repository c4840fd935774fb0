import { type Clock, sleepUnlessAborted } from "../../../base/async/clock.ts";
import { errorMessage } from "../../../base/errors.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { Lessor } from "../../lease/types.ts";
import { StoreError } from "../../proto/errors.ts";
import { LeaseRevokeRequest } from "../../proto/gen/rpc.ts";
import { idText } from "../../raft/id-text.ts";
import type { SoftState } from "../../raft/types.ts";
import type { Replica } from "../../replica/replica.ts";
import { confirmedTerm } from "../peers/confirmed-term.ts";
import type { Proposals } from "../rpc/proposals.ts";

/** Expiry check interval, and the maximum revocations per check (etcd lessor: 500 ms, 1000 per second). */
const TICK_MS = 500;
const REVOKE_MAX = 500;

export interface LeaseExpiryOptions {
  readonly replica: Pick<Replica, "status" | "onLeadership" | "readIndex">;
  readonly lessor: Pick<Lessor, "promote" | "demote" | "expired">;
  readonly proposals: Pick<Proposals, "propose">;
  readonly clock: Clock;
  readonly logger: Logger;
  /** After a process pause longer than this, all leases are extended, because renewals may have been missed. */
  readonly pauseMs: number;
}

/** One term as leader. */
interface Leadership {
  readonly term: number;
  readonly ending: AbortController;
}

/**
 * Expires leases on the leader. Promotes the lessor on election, which resets all deadlines, and demotes it on
 * step-down. Revocations are tied to the leader's term and never forwarded, because a new leader has extended the
 * lease. A failed revocation is retried on the next tick.
 */
export class LeaseExpiry implements AsyncDisposable {
  readonly #options: LeaseExpiryOptions;
  readonly #revoking = new Set<bigint>();
  readonly #running = new Set<Promise<void>>();
  readonly #unsubscribe: () => void;
  #leadership: Leadership | undefined;

  constructor(options: LeaseExpiryOptions) {
    this.#options = options;
    this.#unsubscribe = options.replica.onLeadership((state) => this.#onRoleChange(state));
    this.#onRoleChange(options.replica.status);
  }

  /** Idempotent. */
  async close(): Promise<void> {
    this.#unsubscribe();
    this.#leadership?.ending.abort();
    await Promise.all(this.#running);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #onRoleChange({ role, term }: SoftState): void {
    const { lessor, clock } = this.#options;
    const leads = role === "leader";
    if (this.#leadership?.term === term && leads) return;
    if (this.#leadership !== undefined) {
      this.#leadership.ending.abort();
      this.#leadership = undefined;
      lessor.demote();
    }
    if (!leads) return;
    const leadership = { term, ending: new AbortController() };
    this.#leadership = leadership;
    lessor.promote(clock.monotonicMs());
    const running = this.#run(leadership).finally(() => this.#running.delete(running));
    this.#running.add(running);
  }

  async #run({ term, ending: { signal } }: Leadership): Promise<void> {
    const { lessor, clock, logger, pauseMs } = this.#options;
    while (!signal.aborted) {
      const beforeMs = clock.monotonicMs();
      await sleepUnlessAborted(clock, TICK_MS, { signal });
      if (signal.aborted) return;
      const nowMs = clock.monotonicMs();
      const lateMs = nowMs - beforeMs - TICK_MS;
      if (lateMs > pauseMs) {
        logger.warn({ lateMs: Math.round(lateMs) }, "process was paused, extending all leases");
        lessor.promote(nowMs);
      }
      await this.#revokeExpired(term, signal);
    }
  }

  async #revokeExpired(term: number, signal: AbortSignal): Promise<void> {
    const { replica, lessor, clock, logger } = this.#options;
    const ids = lessor.expired(clock.monotonicMs(), REVOKE_MAX);
    if (ids.length === 0) return;
    try {
      if ((await confirmedTerm(replica, { signal })) !== term) return;
    } catch (error) {
      if (signal.aborted) return;
      logger.warn(
        { leases: ids.length, reason: errorMessage(error) },
        "cannot confirm leadership to revoke expired leases, will retry",
      );
      return;
    }
    for (const id of ids) this.#revoke(id, term, signal);
  }

  #revoke(id: bigint, leaderTerm: number, signal: AbortSignal): void {
    if (this.#revoking.has(id)) return;
    this.#revoking.add(id);
    const request = LeaseRevokeRequest.encode({ ID: id }).finish();
    const { proposals, logger } = this.#options;
    proposals
      .propose("leaseRevoke", request, { signal, leaderTerm })
      .catch((error: unknown) => {
        if (signal.aborted || isLeaseNotFound(error)) return;
        logger.warn(
          { leaseId: idText(id), reason: errorMessage(error) },
          "failed to revoke lease, will retry",
        );
      })
      .finally(() => this.#revoking.delete(id));
  }
}

/** The lease was already revoked, which counts as success. */
function isLeaseNotFound(error: unknown): boolean {
  return error instanceof StoreError && error.code === "LeaseNotFound";
}
