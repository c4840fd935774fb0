import type { Clock } from "../../base/async/clock.ts";
import type { Applied, ApplyOutcome } from "../apply/types.ts";
import { StoreError } from "../proto/errors.ts";
import type { ConfChange } from "../raft/conf-change.ts";
import { NONE, type ProposeOutcome, type RaftCore, type ReadState } from "../raft/types.ts";
import { type Cancellable, Cancellation } from "./cancellation.ts";
import type { Leadership } from "./leadership.ts";
import type { ProposeOptions } from "./replica.ts";
import type { ReplicaLimits } from "./replica-limits.ts";
import { WaitingProposals } from "./waiting-proposals.ts";
import { WaitingReads } from "./waiting-reads.ts";

export interface WaitingCallsOptions {
  readonly core: RaftCore;
  readonly clock: Clock;
  readonly limits: ReplicaLimits;
  readonly leadership: Pick<Leadership, "timeoutError">;
  readonly nextContext: () => bigint;
  /** Whether this leader is local or currently connected. */
  readonly isReachable: (leader: bigint) => boolean;
  /** Whether the unflushed bytes exceed their limit. */
  readonly isFlushBehind: () => boolean;
  /** Wakes up the loop. */
  readonly onCall: () => void;
}

/** Admission control, deadlines and retries for outstanding proposals and linearizable reads. */
export class WaitingCalls {
  readonly #options: WaitingCallsOptions;
  readonly #proposals = new WaitingProposals();
  readonly #reads: WaitingReads;
  #isStopped = false;

  constructor(options: WaitingCallsOptions) {
    this.#options = options;
    this.#reads = new WaitingReads(options.nextContext);
  }

  get isEmpty(): boolean {
    return this.#proposals.size === 0 && this.#reads.size === 0;
  }

  propose(requestId: bigint, data: Uint8Array, options: ProposeOptions): Promise<ApplyOutcome> {
    return this.#propose(requestId, data, options);
  }

  proposeConfChange(requestId: bigint, change: ConfChange, options: Cancellable): Promise<ApplyOutcome> {
    return this.#propose(requestId, change, options);
  }

  readIndex(caller: Cancellable): Promise<void> {
    const error = this.#admissionError(caller, this.#reads.size >= this.#options.limits.waitingReads);
    if (error !== undefined) return Promise.reject(error);
    const { clock, limits, onCall } = this.#options;
    onCall();
    return this.#reads.add({ deadlineMs: clock.monotonicMs() + limits.requestTimeoutMs, caller });
  }

  /** Passes unsent proposals and the next read batch to the Raft core. */
  submit(): void {
    const { core, clock } = this.#options;
    this.#proposals.sendUnsent();
    this.#reads.requestIndex((context) => core.readIndex(context), clock.monotonicMs());
  }

  settle({ requestId, outcome }: Applied): void {
    this.#proposals.settle(requestId, outcome);
  }

  handleReadState(state: ReadState): void {
    this.#reads.handleReadState(state);
  }

  appliedTo(index: number): void {
    this.#reads.appliedTo(index);
  }

  /** Retries the in-flight read, which the old leader may never answer. */
  leaderChanged(): void {
    this.#reads.retry();
    if (this.#isStopped) this.#abortIfLeaderless();
  }

  /** Expires overdue requests, and retries a read that may have been lost. */
  tick(nowMs: number): void {
    const { leadership, limits } = this.#options;
    this.#proposals.expire(nowMs, (sinceMs) => leadership.timeoutError(sinceMs));
    this.#reads.expire(nowMs);
    this.#reads.retry(nowMs - limits.readRetryMs);
  }

  /** Rejects new requests and unsent proposals. The rest may finish, as long as there is a leader. */
  stop(): void {
    this.#isStopped = true;
    this.#proposals.rejectUnsent(new StoreError("Stopped"));
    this.#abortIfLeaderless();
  }

  /** Rejects all requests with Stopped. */
  abort(): void {
    this.#isStopped = true;
    const stopped = new StoreError("Stopped");
    this.#proposals.rejectAll(stopped);
    this.#reads.rejectAll(stopped);
  }

  /** During shutdown, don't wait for deadlines if there is no leader. Proposals already sent may still commit. */
  #abortIfLeaderless(): void {
    if (this.#options.core.status.leader === NONE) this.abort();
  }

  #propose(
    requestId: bigint,
    proposal: Uint8Array | ConfChange,
    caller: ProposeOptions,
  ): Promise<ApplyOutcome> {
    const { limits, clock, onCall } = this.#options;
    const isFull = this.#proposals.size >= limits.waitingProposals || this.#isOverloaded();
    const error = this.#admissionError(caller, isFull);
    if (error !== undefined) return Promise.reject(error);
    onCall();
    const nowMs = clock.monotonicMs();
    return this.#proposals.add(requestId, {
      send: () => this.#send(proposal, caller),
      nowMs,
      deadlineMs: nowMs + limits.requestTimeoutMs,
      caller,
    });
  }

  #send(proposal: Uint8Array | ConfChange, { leaderTerm }: ProposeOptions): ProposeOutcome | "notLeader" {
    const { core, isReachable } = this.#options;
    if (leaderTerm !== undefined && (core.status.role !== "leader" || core.term !== leaderTerm))
      return "notLeader";
    // Forwarding to an offline leader would lose the proposal, so hold it until a leader is reachable.
    if (!isReachable(core.leader)) return "noLeader";
    return proposal instanceof Uint8Array ? core.propose(proposal) : core.proposeConfChange(proposal);
  }

  #admissionError(caller: Cancellable, isFull: boolean): unknown {
    if (this.#isStopped) return new StoreError("Stopped");
    return Cancellation.reasonOf(caller) ?? (isFull ? new StoreError("TooManyRequests") : undefined);
  }

  /** Backpressure from a slow apply or flush (etcd maxGapBetweenApplyAndCommitIndex). */
  #isOverloaded(): boolean {
    const { core, limits, isFlushBehind } = this.#options;
    return core.unappliedEntries > limits.unappliedEntries || isFlushBehind();
  }
}
