import { handleTimeoutNow, handleVote, handleVoteResponse } from "./election.ts";
import { acceptLeader, handleAppendEntries, handleHeartbeat, handleSnapshot } from "./follower.ts";
import { handleAppendResponse, handleHeartbeatResponse, handleTransferLeader } from "./leader.ts";
import type { AppendMessage, HeartbeatMessage, Message, SnapshotMessage } from "./message.ts";
import { handlePropose } from "./proposals.ts";
import type { Raft } from "./raft.ts";
import { handleReadIndex } from "./reads.ts";
import { NONE } from "./types.ts";

/** Handles an incoming message: first its term (Raft §5.1), then its kind. */
export function step(raft: Raft, message: Message): void {
  // Drop responses from non-members, whose term could depose the leader. Accept their requests, because the local
  // configuration may be the outdated one.
  if (isResponse(message) && !raft.tracker.progress.has(message.from)) return;
  if (message.term < raft.term) handleStaleTerm(raft, message);
  else if (message.term === raft.term || handleHigherTerm(raft, message)) dispatch(raft, message);
}

function isResponse({ kind }: Message): boolean {
  switch (kind) {
    case "appendResponse":
    case "voteResponse":
    case "preVoteResponse":
    case "heartbeatResponse":
    case "readIndexResponse":
      return true;
    default:
      return false;
  }
}

/** Ignores a message from an earlier term, except where the sender needs to learn the current term. */
function handleStaleTerm(raft: Raft, message: Message): void {
  const { preVote, checkQuorum } = raft.options.policy;
  if (message.kind === "append" || message.kind === "heartbeat") {
    // With PreVote or CheckQuorum, this member's vote requests don't advance the others' terms, so it would be stuck
    // ahead of the leader. Respond with the higher term to make the leader step down.
    if (!preVote && !checkQuorum) return;
    raft.sendAfterPersist({ kind: "appendResponse", to: message.from, reject: false, index: 0 });
  } else if (message.kind === "preVote") {
    // Reject explicitly. Otherwise a member with the longer log and one with the higher term would deadlock.
    raft.sendAfterPersist({ kind: "preVoteResponse", to: message.from, reject: true });
  }
}

/** Becomes a follower in the message's term, with the exceptions below. Returns false to drop the message. */
function handleHigherTerm(raft: Raft, message: Message): boolean {
  const { kind, from, term } = message;
  if (kind === "vote" || kind === "preVote") {
    // Ignore vote requests while the leader is live, so a removed member can't disrupt it (thesis §4.2.3).
    const inLease = raft.leader !== NONE && raft.electionElapsed < raft.options.limits.electionTicks;
    if (raft.options.policy.checkQuorum && inLease && !message.isTransfer) return false;
  }
  // PreVote requests and grants don't advance the term (thesis §9.6). A rejection carries the voter's real term.
  if (kind === "preVote" || (kind === "preVoteResponse" && !message.reject)) return true;
  const isFromLeader = kind === "append" || kind === "heartbeat" || kind === "snapshot";
  raft.becomeFollower(term, isFromLeader ? from : NONE);
  return true;
}

function dispatch(raft: Raft, message: Message): void {
  const { kind } = message;
  switch (kind) {
    case "vote":
    case "preVote":
      handleVote(raft, message);
      break;
    case "voteResponse":
    case "preVoteResponse":
      if (raft.role === "candidate" || raft.role === "preCandidate") handleVoteResponse(raft, message);
      break;
    case "append":
    case "heartbeat":
    case "snapshot":
      // There is at most one leader per term (Raft §5.2), so a leader ignores these.
      if (raft.role !== "leader") handleLeaderMessage(raft, message);
      break;
    case "timeoutNow":
      if (raft.role === "follower") handleTimeoutNow(raft);
      break;
    case "readIndexResponse":
      if (raft.role !== "leader") raft.readStates.push({ index: message.index, context: message.context });
      break;
    case "appendResponse":
      if (raft.role === "leader") handleAppendResponse(raft, message);
      break;
    case "heartbeatResponse":
      if (raft.role === "leader") handleHeartbeatResponse(raft, message);
      break;
    case "propose":
      if (raft.role === "leader") handlePropose(raft, message);
      break;
    case "readIndex":
      if (raft.role === "leader") handleReadIndex(raft, message);
      break;
    case "transferLeader":
      if (raft.role === "leader") handleTransferLeader(raft, message.transferee);
      break;
    default:
      kind satisfies never;
  }
}

function handleLeaderMessage(raft: Raft, message: AppendMessage | HeartbeatMessage | SnapshotMessage): void {
  acceptLeader(raft, message.from);
  if (message.kind === "append") handleAppendEntries(raft, message);
  else if (message.kind === "heartbeat") handleHeartbeat(raft, message);
  else handleSnapshot(raft, message);
}
