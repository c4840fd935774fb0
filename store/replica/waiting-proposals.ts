import { invariant } from "../../base/invariant.ts";
import type { ApplyOutcome } from "../apply/types.ts";
import { StoreError } from "../proto/errors.ts";
import type { ProposeOutcome } from "../raft/types.ts";
import type { Waits } from "./cancellation.ts";
import { PendingCall } from "./pending-call.ts";

/** "notLeader": this member does not lead as the proposal asks for. */
type SendOutcome = ProposeOutcome | "notLeader";

const RENEWAL_ADDS_MIN = 2048;
const words = new DataView(new ArrayBuffer(8));

interface Waiting {
  readonly requestId: bigint;
  readonly call: PendingCall<ApplyOutcome>;
  readonly sinceMs: number;
  /** Gives it to the core; undefined once the core, or a leader, may have it: from then on it is never sent again. */
  send: (() => SendOutcome) | undefined;
}

/** The callers of propose, by request id, until their entry is applied. */
export class WaitingProposals {
  /** In the order of adding, which is that of deadlines. */
  #calls = new Map<number, Waiting>();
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
      readonly caller: Waits;
    },
  ): Promise<ApplyOutcome> {
    if (--this.#addsUntilRenewal === 0) this.#renewMap();
    const { deadlineMs, caller } = options;
    const call = new PendingCall<ApplyOutcome>({
      deadlineMs,
      caller,
      onAbort: () => this.#forget(requestId),
    });
    const waiting = { requestId, call, sinceMs: options.nowMs, send: options.send };
    const { size } = this.#calls;
    if (this.#calls.set(keyOf(requestId), waiting).size === size)
      invariant(false, `request id ${requestId} is used once`);
    this.#unsent += 1;
    if (this.#unsent === 1) this.#send(waiting);
    return call.promise;
  }

  /** There may be a leader now. */
  sendAgain(): void {
    if (this.#unsent === 0) return;
    for (const waiting of this.#calls.values()) {
      if (waiting.send !== undefined && !this.#send(waiting)) return;
    }
  }

  /** Gives a caller its outcome; nobody waits for an entry of an earlier run, or for one whose caller gave up. */
  settle(requestId: bigint, outcome: ApplyOutcome): void {
    this.#forget(requestId)?.resolve(outcome);
  }

  /** Rejects what has waited until `nowMs`, with the error for its time of coming. Its entry may still be applied. */
  expire(nowMs: number, errorFor: (sinceMs: number) => StoreError): void {
    for (const { requestId, call, sinceMs } of this.#calls.values()) {
      if (call.deadlineMs > nowMs) return;
      this.#forget(requestId)?.reject(errorFor(sinceMs));
    }
  }

  /** Rejects what has not been sent: nothing will come of it. */
  rejectUnsent(error: StoreError): void {
    for (const { requestId, send } of this.#calls.values()) {
      if (send !== undefined) this.#forget(requestId)?.reject(error);
    }
  }

  rejectAll(error: StoreError): void {
    for (const { requestId } of [...this.#calls.values()]) this.#forget(requestId)?.reject(error);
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
  #send(waiting: Waiting): boolean {
    const { requestId } = waiting;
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
    const key = keyOf(requestId);
    const waiting = this.#calls.get(key);
    // An entry of another member may have the same key.
    if (waiting === undefined || waiting.requestId !== requestId) return undefined;
    if (waiting.send !== undefined) this.#unsent -= 1;
    this.#calls.delete(key);
    return waiting.call;
  }
}

/** A small integer hashes much faster than a bigint. A member counts its ids up, so those that wait differ in the low bits. */
function keyOf(requestId: bigint): number {
  words.setBigUint64(0, requestId, true);
  return words.getInt32(0, true);
}
