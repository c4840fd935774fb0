import { handleTimeoutNow, handleVote, handleVoteResponse } from "./election.ts";
import { handleAppend, handleHeartbeat, handleSnapshot, hearLeader } from "./follower.ts";
import { handleAppendResponse, handleHeartbeatResponse, handleTransferLeader } from "./leader.ts";
import type { AppendMessage, HeartbeatMessage, Message, SnapshotMessage } from "./message.ts";
import { handlePropose } from "./proposals.ts";
import type { RaftNode } from "./raft-node.ts";
import { handleReadIndex } from "./reads.ts";
import { NONE } from "./types.ts";

/** Handles an incoming message: first its term (Raft §5.1), then its kind. */
export function step(node: RaftNode, message: Message): void {
  // Drop responses from non-members, whose term could depose the leader. Accept their requests, because the local
  // configuration may be the outdated one.
  if (isResponse(message) && !node.tracker.progress.has(message.from)) return;
  if (message.term < node.term) answerPast(node, message);
  else if (message.term === node.term || adopts(node, message)) take(node, message);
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
function answerPast(node: RaftNode, message: Message): void {
  const { preVote, checkQuorum } = node.options.policy;
  if (message.kind === "append" || message.kind === "heartbeat") {
    // With PreVote or CheckQuorum, this member's vote requests don't advance the others' terms, so it would be stuck
    // ahead of the leader. Respond with the higher term to make the leader step down.
    if (!preVote && !checkQuorum) return;
    node.respond({ kind: "appendResponse", to: message.from, reject: false, index: 0 });
  } else if (message.kind === "preVote") {
    // Reject explicitly. Otherwise a member with the longer log and one with the higher term would deadlock.
    node.respond({ kind: "preVoteResponse", to: message.from, reject: true });
  }
}

/** Becomes a follower in the message's term, with the exceptions below. Returns false to drop the message. */
function adopts(node: RaftNode, message: Message): boolean {
  const { kind, from, term } = message;
  if (kind === "vote" || kind === "preVote") {
    // Ignore vote requests while the leader is live, so a removed member can't disrupt it (thesis §4.2.3).
    const hearsLeader = node.leader !== NONE && node.electionElapsed < node.options.limits.electionTicks;
    if (node.options.policy.checkQuorum && hearsLeader && !message.isTransfer) return false;
  }
  // PreVote requests and grants don't advance the term (thesis §9.6). A rejection carries the voter's real term.
  if (kind === "preVote" || (kind === "preVoteResponse" && !message.reject)) return true;
  const isFromLeader = kind === "append" || kind === "heartbeat" || kind === "snapshot";
  node.becomeFollower(term, isFromLeader ? from : NONE);
  return true;
}

function take(node: RaftNode, message: Message): void {
  const { kind } = message;
  switch (kind) {
    case "vote":
    case "preVote":
      handleVote(node, message);
      break;
    case "voteResponse":
    case "preVoteResponse":
      if (node.role === "candidate" || node.role === "preCandidate") handleVoteResponse(node, message);
      break;
    case "append":
    case "heartbeat":
    case "snapshot":
      // There is at most one leader per term (Raft §5.2), so a leader ignores these.
      if (node.role !== "leader") takeFromLeader(node, message);
      break;
    case "timeoutNow":
      if (node.role === "follower") handleTimeoutNow(node);
      break;
    case "readIndexResponse":
      if (node.role !== "leader") node.readStates.push({ index: message.index, context: message.context });
      break;
    case "appendResponse":
      if (node.role === "leader") handleAppendResponse(node, message);
      break;
    case "heartbeatResponse":
      if (node.role === "leader") handleHeartbeatResponse(node, message);
      break;
    case "propose":
      if (node.role === "leader") handlePropose(node, message);
      break;
    case "readIndex":
      if (node.role === "leader") handleReadIndex(node, message);
      break;
    case "transferLeader":
      if (node.role === "leader") handleTransferLeader(node, message.transferee);
      break;
    default:
      kind satisfies never;
  }
}

function takeFromLeader(node: RaftNode, message: AppendMessage | HeartbeatMessage | SnapshotMessage): void {
  hearLeader(node, message.from);
  if (message.kind === "append") handleAppend(node, message);
  else if (message.kind === "heartbeat") handleHeartbeat(node, message);
  else handleSnapshot(node, message);
}
