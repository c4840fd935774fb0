import type { ConfChange } from "./conf-change.ts";
import type { ProgressView } from "./progress.ts";

/** The null member id: no known leader, or no vote cast. */
export const NONE = 0n;

/** A log entry. Terms and indexes are safe integers, and the first index is 1. Member ids are 64-bit. */
export interface Entry extends ProposedEntry {
  readonly term: number;
  readonly index: number;
}

export interface ProposedEntry {
  readonly kind: EntryKind;
  /** Shared and read-only. Empty in a new leader's no-op entry and in a leave-joint "confChange". */
  readonly data: Uint8Array;
}

/** The data of a "confChange" is an encoded {@link ConfChange}. */
export type EntryKind = "normal" | "confChange";

/** Identifies an entry. {0, 0} is the position before the first entry. */
export interface EntryId {
  readonly term: number;
  readonly index: number;
}

/** Must be persisted before sending any message that depends on it (Raft figure 2, "Persistent state"). */
export interface HardState {
  readonly term: number;
  readonly vote: bigint;
  readonly commit: number;
}

/** The configuration as of an applied entry (etcd raftpb.ConfState). Ids are in ascending order. */
export interface ConfState {
  readonly voters: readonly bigint[];
  /** The old configuration's voters. Empty unless the configuration is joint. */
  readonly votersOutgoing: readonly bigint[];
  readonly learners: readonly bigint[];
  /** Outgoing voters that become learners when the joint configuration is left. */
  readonly learnersNext: readonly bigint[];
  /** Whether the leader leaves the joint configuration automatically. */
  readonly autoLeave: boolean;
}

/** A snapshot's last included entry, and the configuration as of that entry. */
export interface SnapshotMeta extends EntryId {
  readonly confState: ConfState;
}

export type Role = "follower" | "preCandidate" | "candidate" | "leader";

/** The result of the ReadIndex request `context`: the read can be served once `index` is applied. */
export interface ReadState {
  readonly index: number;
  readonly context: bigint;
}

/** The storage work of one Ready (etcd MsgStorageAppend). Report writes in order with {@link RaftCore.persisted}. */
export interface Write {
  /** Undefined if unchanged. Its commit index never exceeds the entries submitted so far. */
  readonly hardState: HardState | undefined;
  /** May overwrite a previously written suffix. */
  readonly entries: readonly Entry[];
  /** Replaces the log and the state machine. Install it before appending `entries` and reporting the write. */
  readonly snapshot: SnapshotMeta | undefined;
  /** False if at most the commit index changed, in which case the write can be deferred. */
  readonly mustSync: boolean;
  /**
   * Send these after this write and all earlier ones are durable. Pass self-addressed ones to {@link RaftCore.step}
   * before reporting the write.
   */
  readonly responses: readonly Message[];
  /** The last log entry when the write was created, or undefined if the whole log was already stable. */
  readonly upTo: EntryId | undefined;
  /** The current term when the write was created. */
  readonly term: number;
}

/**
 * A batch of work for the driver. It may call `ready()` again while earlier batches are outstanding, and reports their
 * completion in order with `persisted` and `applied`.
 */
export interface Ready {
  readonly write: Write | undefined;
  /** Can be sent immediately. None is self-addressed. */
  readonly messages: readonly Message[];
  /** Entries to apply, in order and exactly once. They are committed and locally persisted. */
  readonly committed: readonly Entry[];
  readonly readStates: readonly ReadState[];
  /** Undefined if unchanged. */
  readonly softState: SoftState | undefined;
}

export interface SoftState {
  readonly role: Role;
  readonly leader: bigint;
  readonly term: number;
}

/** The persisted state that a member starts from. */
export interface RaftStart {
  readonly id: bigint;
  /** As of `applied`. Empty if the member hasn't applied the bootstrap entries or a snapshot yet. */
  readonly confState: ConfState;
  readonly hardState: HardState;
  /** Persisted, and contiguous from `compacted`. */
  readonly entries: readonly Entry[];
  /** The last entry dropped from the log. The backend durably contains its effect. */
  readonly compacted: EntryId;
  /** The backend's durable applied index. Entries up to it aren't applied again. */
  readonly applied: number;
}

export interface RaftOptions {
  readonly limits: RaftLimits;
  readonly policy: RaftPolicy;
  readonly random: { next(): number; uint64(): bigint };
  /** Returns the metadata of a snapshot taken now, or undefined if none is available. */
  readonly snapshot: () => SnapshotMeta | undefined;
}

/** The Raft core as its driver sees it. It has no clock and does no I/O. */
export interface RaftCore {
  /** Advances the logical clock that drives elections and heartbeats. */
  tick(): void;
  /** Handles a message from a peer, or a self-addressed one from {@link Write.responses}. */
  step(message: Message): void;
  /** Starts an election now, unless this member is the leader or isn't promotable. */
  campaign(): void;
  /** Appends a proposal, or forwards it to the leader. Takes ownership of `data`. */
  propose(data: Uint8Array): ProposeOutcome;
  /** Like `propose`. If an earlier change may still be unapplied, the leader appends a no-op instead. */
  proposeConfChange(change: ConfChange): ProposeOutcome;
  /**
   * Call this while applying each "confChange" that the state machine accepts, before reporting it with `applied`.
   * Returns the new configuration, which must be persisted with the applied index.
   */
  applyConfChange(change: ConfChange): ConfState;
  /**
   * Requests a read index, which arrives as a {@link ReadState} with the same `context`. Contexts must be unique across
   * members and restarts. An accepted request can be lost, so retry with a new context. Returns "tooMany" at {@link
   * RaftLimits.pendingReads}.
   */
  readIndex(context: bigint): "accepted" | "noLeader" | "tooMany";
  /** Transfers leadership to a voter (thesis §3.10). A no-op without a leader. See {@link RaftStatus.transferee}. */
  transferLeader(transferee: bigint): void;
  /** Reports a failed send, which makes the leader probe that follower again. */
  reportUnreachable(id: bigint): void;
  reportSnapshot(id: bigint, outcome: "delivered" | "failed"): void;
  /** Returns the pending work, or undefined if there is none. */
  ready(): Ready | undefined;
  /** Reports the oldest outstanding write as durable, with its snapshot installed and its local responses stepped. */
  persisted(write: Write): void;
  /** Reports that all entries up to `index` are applied. */
  applied(index: number): void;
  /**
   * Discards entries up to `index`, which must be durable in the backend, except the tail that `keep` retains. Returns
   * the compacted index.
   */
  compact(index: number, keep: KeptEntries): number;
  readonly status: RaftStatus;
  /** The next three are read for every request, so they avoid the allocation of `status`. */
  readonly term: number;
  readonly leader: bigint;
  readonly unappliedEntries: number;
  readonly confState: ConfState;
  /** Each member's replication progress, in ascending id order. Empty unless this member is the leader. */
  progress(): ReadonlyMap<bigint, ProgressView>;
}

/**
 * - "transferring": a leadership transfer is in progress.
 * - "tooManyUncommitted": the proposal would exceed {@link RaftLimits.uncommittedBytes}.
 * - "removed": this member is the leader, but no longer in the configuration.
 */
export type ProposeOutcome = "accepted" | "noLeader" | "transferring" | "tooManyUncommitted" | "removed";

/** How much of the applied log to retain, so that slow followers can catch up without a snapshot. */
export interface KeptEntries {
  readonly entries: number;
  /** Payload bytes. */
  readonly bytes: number;
}

/** A single entry may exceed any of the byte limits. */
export interface RaftLimits {
  /** The election timeout in ticks. The actual timeout is randomized in [n, 2n) (Raft §5.2). */
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  /** Payload bytes in the leader's log that are uncommitted, or not yet persisted locally. */
  readonly uncommittedBytes: number;
  /** Payload bytes per append message. */
  readonly appendBytes: number;
  /** Unacknowledged append messages per follower, and their payload bytes. */
  readonly inflightMessages: number;
  readonly inflightBytes: number;
  /** Payload bytes returned in `Ready.committed` but not yet reported as applied. */
  readonly applyingBytes: number;
  /** ReadIndex requests queued on the leader. */
  readonly pendingReads: number;
}

/** Optional protocol features, as in etcd's raft.Config. */
export interface RaftPolicy {
  /** Check that an election can be won before incrementing the term (thesis §9.6). */
  readonly preVote: boolean;
  /**
   * A leader steps down without an active quorum, and followers of a live leader ignore vote requests (thesis §6.2,
   * §4.2.3).
   */
  readonly checkQuorum: boolean;
  /** A leader steps down when it applies its own removal or demotion. */
  readonly stepDownOnRemoval: boolean;
  /** Check configuration changes when they are proposed. */
  readonly validateConfChanges: boolean;
  /** Not in etcd: all proposals in one Ready share an append and an acknowledgement. */
  readonly batchProposals?: boolean;
}

export interface RaftStatus extends SoftState {
  readonly id: bigint;
  readonly vote: bigint;
  readonly commit: number;
  readonly applied: number;
  readonly lastIndex: number;
  readonly isLearner: boolean;
  /** The target of the leadership transfer in progress, or 0n. */
  readonly transferee: bigint;
}

/** `term` is the sender's current term. In a PreVote request or a granted pre-vote, it is the proposed term. */
interface Envelope {
  readonly from: bigint;
  readonly to: bigint;
  readonly term: number;
}

/** AppendEntries (Raft §5.3). With no entries, it probes the follower or updates its commit index. */
export interface AppendMessage extends Envelope {
  readonly kind: "append";
  readonly prev: EntryId;
  readonly entries: readonly Entry[];
  readonly commit: number;
}

/** The follower's log is persisted and matches the leader's up to `index`. */
export interface AppendAccepted extends Envelope {
  readonly kind: "appendResponse";
  readonly reject: false;
  readonly index: number;
}

/**
 * The consistency check failed for the append whose `prev.index` is `index`. `hint` is the follower's last entry that
 * may still match (term 0 if unknown), which lets the leader skip whole terms (Raft §5.3).
 */
export interface AppendRejected extends Envelope {
  readonly kind: "appendResponse";
  readonly reject: true;
  readonly index: number;
  readonly hint: EntryId;
}

/** RequestVote (Raft §5.2), or PreVote (thesis §9.6), which changes no state. `last` ends the candidate's log. */
export interface VoteMessage extends Envelope {
  readonly kind: "vote" | "preVote";
  readonly last: EntryId;
  /** Part of a leadership transfer, so voters must respond even if they have a live leader (thesis §4.2.3). */
  readonly isTransfer: boolean;
}

export interface VoteResponse extends Envelope {
  readonly kind: "voteResponse" | "preVoteResponse";
  readonly reject: boolean;
}

/** `commit` never exceeds the receiver's match index. */
export interface HeartbeatMessage extends Envelope {
  readonly kind: "heartbeat";
  readonly commit: number;
  /** The response confirms the leader's queued reads up to this position. 0 if there are none. */
  readonly readPosition: number;
}

export interface HeartbeatResponse extends Envelope {
  readonly kind: "heartbeatResponse";
  readonly readPosition: number;
}

/** InstallSnapshot (Raft §7). Carries only metadata: the driver transfers the content. */
export interface SnapshotMessage extends Envelope {
  readonly kind: "snapshot";
  readonly snapshot: SnapshotMeta;
}

/** Makes the receiver campaign immediately, for a leadership transfer (thesis §3.10). */
interface TimeoutNowMessage extends Envelope {
  readonly kind: "timeoutNow";
}

/** A proposal that a follower forwards to the leader. `id` is unique in the cluster, and lets the leader drop duplicates. */
export interface ProposeMessage extends Envelope {
  readonly kind: "propose";
  readonly id: bigint;
  readonly entry: ProposedEntry;
}

/** A follower's ReadIndex request (thesis §6.4). `context` is unique in the cluster. */
export interface ReadIndexMessage extends Envelope {
  readonly kind: "readIndex";
  readonly context: bigint;
}

interface ReadIndexResponse extends Envelope {
  readonly kind: "readIndexResponse";
  readonly context: bigint;
  readonly index: number;
}

/** A leadership transfer request that a follower forwards to the leader. */
interface TransferLeaderMessage extends Envelope {
  readonly kind: "transferLeader";
  readonly transferee: bigint;
}

/** etcd's raftpb.Message, as a tagged union. */
export type Message =
  | AppendMessage
  | AppendAccepted
  | AppendRejected
  | VoteMessage
  | VoteResponse
  | HeartbeatMessage
  | HeartbeatResponse
  | SnapshotMessage
  | TimeoutNowMessage
  | ProposeMessage
  | ReadIndexMessage
  | ReadIndexResponse
  | TransferLeaderMessage;
