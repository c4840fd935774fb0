import { invariant } from "../../base/invariant.ts";
import type { ApplyOutcome } from "../apply/types.ts";
import { StoreError } from "../proto/errors.ts";
import type { ProposeOutcome } from "../raft/types.ts";
import type { Cancellable } from "./cancellation.ts";
import { PendingCall } from "./pending-call.ts";

/** "notLeader": this member isn't the leader in the proposal's `leaderTerm`. */
type SendOutcome = ProposeOutcome | "notLeader";

const RENEWAL_ADDS_MIN = 2048;
const words = new DataView(new ArrayBuffer(8));

interface Waiting {
  readonly requestId: bigint;
  readonly call: PendingCall<ApplyOutcome>;
  readonly sinceMs: number;
  /** Submits the proposal to Raft. Cleared afterwards, because resending it could apply it twice. */
  send: (() => SendOutcome) | undefined;
}

/** Tracks proposals by request id until their entries are applied (etcd pkg/wait). */
export class WaitingProposals {
  /** In insertion order, which is also deadline order. */
  #calls = new Map<number, Waiting>();
  #unsent = 0;
  #addsUntilRenewal = RENEWAL_ADDS_MIN;

  get size(): number {
    return this.#calls.size;
  }

  /**
   * Sends a proposal. While `send` returns "noLeader" or "transferring", {@link sendUnsent} retries it, in insertion
   * order.
   */
  add(
    requestId: bigint,
    options: {
      readonly send: () => SendOutcome;
      readonly nowMs: number;
      readonly deadlineMs: number;
      readonly caller: Cancellable;
    },
  ): Promise<ApplyOutcome> {
    if (--this.#addsUntilRenewal === 0) this.#renewMap();
    const { deadlineMs, caller } = options;
    const call = new PendingCall<ApplyOutcome>({
      deadlineMs,
      caller,
      onAbort: () => this.#remove(requestId),
    });
    const waiting = { requestId, call, sinceMs: options.nowMs, send: options.send };
    const { size } = this.#calls;
    if (this.#calls.set(keyOf(requestId), waiting).size === size)
      invariant(false, `request id ${requestId} is used once`);
    this.#unsent += 1;
    if (this.#unsent === 1) this.#send(waiting);
    return call.promise;
  }

  sendUnsent(): void {
    if (this.#unsent === 0) return;
    for (const waiting of this.#calls.values()) {
      if (waiting.send !== undefined && !this.#send(waiting)) return;
    }
  }

  /** Resolves the request, if it is still waiting on this member. */
  settle(requestId: bigint, outcome: ApplyOutcome): void {
    this.#remove(requestId)?.resolve(outcome);
  }

  /** Rejects overdue proposals with the error for their start time. Their entries may still be applied. */
  expire(nowMs: number, errorFor: (sinceMs: number) => StoreError): void {
    for (const { requestId, call, sinceMs } of this.#calls.values()) {
      if (call.deadlineMs > nowMs) return;
      this.#remove(requestId)?.reject(errorFor(sinceMs));
    }
  }

  rejectUnsent(error: StoreError): void {
    for (const { requestId, send } of this.#calls.values()) {
      if (send !== undefined) this.#remove(requestId)?.reject(error);
    }
  }

  rejectAll(error: StoreError): void {
    for (const { requestId } of [...this.#calls.values()]) this.#remove(requestId)?.reject(error);
  }

  /**
   * V8 allocates the tables of a tenured Map in the old generation, where discarded tables keep their entries alive
   * until a full GC. That would promote every finished call. Replacing the Map regularly keeps it young.
   */
  #renewMap(): void {
    this.#calls = new Map(this.#calls);
    this.#addsUntilRenewal = Math.max(RENEWAL_ADDS_MIN, 2 * this.#calls.size);
  }

  /** Returns false if the proposal has to be retried. */
  #send(waiting: Waiting): boolean {
    const { requestId } = waiting;
    const outcome = waiting.send?.();
    if (outcome === "noLeader" || outcome === "transferring") return false;
    waiting.send = undefined;
    this.#unsent -= 1;
    if (outcome === "tooManyUncommitted") this.#remove(requestId)?.reject(new StoreError("TooManyRequests"));
    else if (outcome === "notLeader") this.#remove(requestId)?.reject(new StoreError("NotLeader"));
    else if (outcome === "removed") this.#remove(requestId)?.reject(new StoreError("Stopped"));
    return true;
  }

  #remove(requestId: bigint): PendingCall<ApplyOutcome> | undefined {
    const key = keyOf(requestId);
    const waiting = this.#calls.get(key);
    // Keys are truncated ids, so another member's entry can collide.
    if (waiting === undefined || waiting.requestId !== requestId) return undefined;
    if (waiting.send !== undefined) this.#unsent -= 1;
    this.#calls.delete(key);
    return waiting.call;
  }
}

/** An int32 hashes much faster than a bigint. Ids are sequential, so outstanding ones differ in their low bits. */
function keyOf(requestId: bigint): number {
  words.setBigUint64(0, requestId, true);
  return words.getInt32(0, true);
}
