import type { ApplyOutcome, StateMachine } from "../apply/types.ts";
import type { ConfChange } from "../raft/conf-change.ts";
import type { ProgressView } from "../raft/progress.ts";
import type { RaftStatus, SoftState } from "../raft/types.ts";

export interface ProposeOptions {
  readonly signal: AbortSignal;
  /**
   * If set, fails with NotLeader unless this member is the leader in this term. Otherwise the proposal is forwarded to
   * the current leader.
   */
  readonly leaderTerm?: number;
}

/** The replicated state machine as the services see it. Hides Raft, the WAL and the size of the cluster. */
export interface Replica {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  readonly status: RaftStatus;
  /** Equal to `status.term` but allocation-free, because every response header needs it. */
  readonly term: number;
  readonly state: StateMachine;
  /**
   * Proposes a marshalled InternalRaftRequest whose header carries `requestId`. Resolves once a quorum has persisted it
   * and this member has applied it. Rejects with StoreError, such as Timeout, Stopped or TooManyRequests.
   */
  propose(requestId: bigint, data: Uint8Array, options: ProposeOptions): Promise<ApplyOutcome>;
  /** Like `propose`, for a configuration change whose context carries `requestId` (configuration.proto). */
  proposeConfChange(
    requestId: bigint,
    change: ConfChange,
    options: { readonly signal: AbortSignal },
  ): Promise<ApplyOutcome>;
  /**
   * Transfers leadership to a voter, and resolves when this member sees it as the leader. Rejects with StoreError
   * TimeoutLeaderTransfer after an election timeout.
   */
  transferLeader(to: bigint, options: { readonly signal: AbortSignal }): Promise<void>;
  /** Calls `listener` after each change of role, leader or term. It must not throw. Returns an unsubscribe function. */
  onLeadership(listener: (state: SoftState) => void): () => void;
  /** Each member's replication progress. Empty unless this member is the leader. */
  progress(): ReadonlyMap<bigint, ProgressView>;
  /** Resolves when the applied state may serve a linearizable read that arrived before the call. */
  readIndex(options: { readonly signal: AbortSignal }): Promise<void>;
  /** Resolves when all applied compactions have physically finished. Rejects with StoreError Stopped. */
  compacted(options: { readonly signal: AbortSignal }): Promise<void>;
  /** Returns an id that is unique across members and restarts (etcd `idutil`). */
  nextRequestId(): bigint;
}
