import type { Entry, EntryId, ProposedEntry, SnapshotMeta } from "./types.ts";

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
export interface TimeoutNowMessage extends Envelope {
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

export interface ReadIndexResponse extends Envelope {
  readonly kind: "readIndexResponse";
  readonly context: bigint;
  readonly index: number;
}

/** A leadership transfer request that a follower forwards to the leader. */
export interface TransferLeaderMessage extends Envelope {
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
