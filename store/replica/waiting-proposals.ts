import { invariant } from "../../base/invariant.ts";
import type { ApplyOutcome } from "../apply/types.ts";
import { StoreError } from "../proto/errors.ts";
import type { ProposeOutcome } from "../raft/types.ts";
import { PendingCall } from "./pending-call.ts";

/** "notLeader": this member does not lead as the proposal asks for. */
type SendOutcome = ProposeOutcome | "notLeader";

const RENEWAL_ADDS_MIN = 2048;

interface Waiting {
  readonly call: PendingCall<ApplyOutcome>;
  readonly sinceMs: number;
  /** Gives it to the core; undefined once the core, or a leader, may have it: from then on it is never sent again. */
  send: (() => SendOutcome) | undefined;
}

/** The callers of propose, by request id, until their entry is applied. */
export class WaitingProposals {
  /** In the order of adding, which is that of deadlines. */
  #calls = new Map<bigint, Waiting>();
  #unsent = 0;
  #addsUntilRenewal = RENEWAL_ADDS_MIN;

  get size(): number {
    return this.#calls.size;
  }

  /**
   * Sends a proposal, now or, while there is no leader to take it, by {@link sendAgain}. `send` is called until it says
   * anything but "noLeader" or "transferring", in the order of adding.
   */
  add(
    requestId: bigint,
    options: {
      readonly send: () => SendOutcome;
      readonly nowMs: number;
      readonly deadlineMs: number;
      readonly signal: AbortSignal;
    },
  ): Promise<ApplyOutcome> {
    if (--this.#addsUntilRenewal === 0) this.#renewMap();
    const { deadlineMs, signal } = options;
    const call = new PendingCall<ApplyOutcome>({
      deadlineMs,
      signal,
      onAbort: () => this.#forget(requestId),
    });
    const waiting = { call, sinceMs: options.nowMs, send: options.send };
    const { size } = this.#calls;
    if (this.#calls.set(requestId, waiting).size === size)
      invariant(false, `request id ${requestId} is used once`);
    this.#unsent += 1;
    if (this.#unsent === 1) this.#send(requestId, waiting);
    return call.promise;
  }

  /** There may be a leader now. */
  sendAgain(): void {
    if (this.#unsent === 0) return;
    for (const [requestId, waiting] of this.#calls) {
      if (waiting.send !== undefined && !this.#send(requestId, waiting)) return;
    }
  }

  /** Gives a caller its outcome; nobody waits for an entry of an earlier run, or for one whose caller gave up. */
  settle(requestId: bigint, outcome: ApplyOutcome): void {
    this.#forget(requestId)?.resolve(outcome);
  }

  /** Rejects what has waited until `nowMs`, with the error for its time of coming. Its entry may still be applied. */
  expire(nowMs: number, errorFor: (sinceMs: number) => StoreError): void {
    for (const [requestId, { call, sinceMs }] of this.#calls) {
      if (call.deadlineMs > nowMs) return;
      this.#forget(requestId)?.reject(errorFor(sinceMs));
    }
  }

  /** Rejects what has not been sent: nothing will come of it. */
  rejectUnsent(error: StoreError): void {
    for (const [requestId, { send }] of this.#calls) {
      if (send !== undefined) this.#forget(requestId)?.reject(error);
    }
  }

  rejectAll(error: StoreError): void {
    for (const requestId of [...this.#calls.keys()]) this.#forget(requestId)?.reject(error);
  }

  /**
   * V8 puts each new table of an old Map into the old generation, and a table that was left keeps its entries until a full
   * collection. So every finished call would be copied twice and grow old. A young Map does not do that.
   */
  #renewMap(): void {
    this.#calls = new Map(this.#calls);
    this.#addsUntilRenewal = Math.max(RENEWAL_ADDS_MIN, 2 * this.#calls.size);
  }

  /** False when it stays unsent. */
  #send(requestId: bigint, waiting: Waiting): boolean {
    const outcome = waiting.send?.();
    if (outcome === "noLeader" || outcome === "transferring") return false;
    waiting.send = undefined;
    this.#unsent -= 1;
    if (outcome === "tooManyUncommitted") this.#forget(requestId)?.reject(new StoreError("TooManyRequests"));
    else if (outcome === "notLeader") this.#forget(requestId)?.reject(new StoreError("NotLeader"));
    else if (outcome === "removed") this.#forget(requestId)?.reject(new StoreError("Stopped"));
    return true;
  }

  #forget(requestId: bigint): PendingCall<ApplyOutcome> | undefined {
    const waiting = this.#calls.get(requestId);
    if (waiting?.send !== undefined) this.#unsent -= 1;
    this.#calls.delete(requestId);
    return waiting?.call;
  }
}
