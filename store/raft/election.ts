import { appendOwn } from "./leader.ts";
import type { VoteMessage, VoteResponse } from "./message.ts";
import type { RaftNode } from "./raft-node.ts";
import { broadcastAppend } from "./replication.ts";
import { NONE } from "./types.ts";

type Campaign = "preElection" | "election" | "transfer";

/** The tick of followers and candidates. */
export function tickElection(node: RaftNode): void {
  node.electionElapsed += 1;
  if (!node.isPromotable) return;
  // A sole voter has no leader to wait for, so it skips the election timeout.
  const isAlone = node.role === "follower" && node.tracker.isSingleton;
  if (!isAlone && node.electionElapsed < node.electionTimeout) return;
  if (isOwnVoteUnwritten(node)) return;
  node.electionElapsed = 0;
  campaign(node);
}

/** Starts an election, with a PreVote phase if enabled. A no-op if this member can't campaign. */
export function campaign(node: RaftNode): void {
  hup(node, node.options.policy.preVote ? "preElection" : "election");
}

/** Leadership transfer (thesis §3.10). Skips PreVote, because the leader itself requested the election. */
export function handleTimeoutNow(node: RaftNode): void {
  hup(node, "transfer");
}

/** Handles RequestVote or PreVote (Raft §5.2, §5.4.1). The message's term is at least the current term. */
export function handleVote(node: RaftNode, message: VoteMessage): void {
  const { from, last, kind } = message;
  const isFuture = kind === "preVote" && message.term > node.term;
  const isFree = node.vote === NONE && node.leader === NONE;
  const response = kind === "vote" ? "voteResponse" : "preVoteResponse";
  // Learners vote too: a learner may have been promoted without having applied that change yet.
  if ((node.vote === from || isFree || isFuture) && node.log.isUpToDate(last)) {
    // Use the request's term. A pre-candidate would drop a response with an older term as stale.
    node.respond({ kind: response, to: from, reject: false }, message.term);
    if (kind === "preVote") return;
    node.electionElapsed = 0;
    node.vote = from;
  } else {
    node.respond({ kind: response, to: from, reject: true });
  }
}

export function handleVoteResponse(node: RaftNode, message: VoteResponse): void {
  const expected = node.role === "preCandidate" ? "preVoteResponse" : "voteResponse";
  if (message.kind !== expected) return;
  node.tracker.recordVote(message.from, !message.reject);
  switch (node.tracker.tally().result) {
    case "won":
      if (node.role === "preCandidate") stand(node, "election");
      else becomeLeader(node);
      break;
    case "lost":
      node.becomeFollower(node.term, NONE);
      break;
    case "pending":
  }
}

function hup(node: RaftNode, kind: Campaign): void {
  if (node.role === "leader" || !node.isPromotable) return;
  // A committed but unapplied configuration change may have changed the quorum.
  if (node.log.hasUnapplied("confChange")) return;
  stand(node, kind);
}

function stand(node: RaftNode, kind: Campaign): void {
  if (kind === "preElection") askForPreVotes(node);
  else askForVotes(node, { isTransfer: kind === "transfer" });
}

/** Requests pre-votes for term + 1 without incrementing the current term (thesis §9.6). */
function askForPreVotes(node: RaftNode): void {
  becomePreCandidate(node);
  const term = node.term + 1;
  const { last } = node.log;
  for (const to of node.tracker.voterIds()) {
    if (to === node.id) node.respond({ kind: "preVoteResponse", to, reject: false }, term);
    else node.send({ kind: "preVote", to, last, isTransfer: false }, term);
  }
}

/**
 * Like the candidate's own vote, the requests wait until term, vote and log are persisted. Otherwise it could crash and
 * campaign in the same term again: with a shorter log but the votes granted to the longer one, or to lead a term in
 * which it has already sent entries.
 */
function askForVotes(node: RaftNode, { isTransfer }: { readonly isTransfer: boolean }): void {
  becomeCandidate(node);
  const { last } = node.log;
  for (const to of node.tracker.voterIds()) {
    if (to === node.id) node.respond({ kind: "voteResponse", to, reject: false });
    else node.respond({ kind: "vote", to, last, isTransfer });
  }
}

function becomePreCandidate(node: RaftNode): void {
  node.tracker.resetVotes();
  node.role = "preCandidate";
  node.leader = NONE;
}

function becomeCandidate(node: RaftNode): void {
  node.reset(node.term + 1);
  node.role = "candidate";
  node.vote = node.id;
}

function becomeLeader(node: RaftNode): void {
  node.reset(node.term);
  node.role = "leader";
  node.leader = node.id;
  const own = node.tracker.progress.get(node.id);
  own?.becomeReplicate();
  if (own !== undefined) own.recentActive = true;
  // The uncommitted tail may hold a configuration change. Assume that it does, which is cheaper than a scan.
  node.pendingConfIndex = node.log.lastIndex;
  // Append a no-op: entries of earlier terms commit only through an entry of the current term (Raft §5.4.2).
  appendOwn(node, { kind: "normal", data: new Uint8Array(0) });
  broadcastAppend(node);
}

/**
 * True while a candidate waits for its disk. If the disk is slower than the election timeout, restarting the election
 * would only increment the term forever.
 */
function isOwnVoteUnwritten(node: RaftNode): boolean {
  return (node.role === "candidate" || node.role === "preCandidate") && !node.tracker.votes.has(node.id);
}
