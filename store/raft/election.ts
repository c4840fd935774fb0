import { appendEntry } from "./leader.ts";
import type { VoteMessage, VoteResponse } from "./message.ts";
import type { Raft } from "./raft.ts";
import { broadcastAppend } from "./replication.ts";
import { NONE } from "./types.ts";

type CampaignKind = "preElection" | "election" | "transfer";

/** The tick of followers and candidates. */
export function tickElection(raft: Raft): void {
  raft.electionElapsed += 1;
  if (!raft.isPromotable) return;
  // A sole voter has no leader to wait for, so it skips the election timeout.
  const isSoleVoter = raft.role === "follower" && raft.tracker.isSingleton;
  if (!isSoleVoter && raft.electionElapsed < raft.randomizedElectionTimeout) return;
  if (isOwnVoteUnpersisted(raft)) return;
  raft.electionElapsed = 0;
  campaign(raft);
}

/** Starts an election, with a PreVote phase if enabled. A no-op if this member can't campaign. */
export function campaign(raft: Raft): void {
  hup(raft, raft.options.policy.preVote ? "preElection" : "election");
}

/** Leadership transfer (thesis §3.10). Skips PreVote, because the leader itself requested the election. */
export function handleTimeoutNow(raft: Raft): void {
  hup(raft, "transfer");
}

/** Handles RequestVote or PreVote (Raft §5.2, §5.4.1). The message's term is at least the current term. */
export function handleVote(raft: Raft, message: VoteMessage): void {
  const { from, last, kind } = message;
  const isFuturePreVote = kind === "preVote" && message.term > raft.term;
  const isUndecided = raft.vote === NONE && raft.leader === NONE;
  const response = kind === "vote" ? "voteResponse" : "preVoteResponse";
  // Learners vote too: a learner may have been promoted without having applied that change yet.
  if ((raft.vote === from || isUndecided || isFuturePreVote) && raft.log.isUpToDate(last)) {
    // Use the request's term. A pre-candidate would drop a response with an older term as stale.
    raft.sendAfterPersist({ kind: response, to: from, reject: false }, message.term);
    if (kind === "preVote") return;
    raft.electionElapsed = 0;
    raft.vote = from;
  } else {
    raft.sendAfterPersist({ kind: response, to: from, reject: true });
  }
}

export function handleVoteResponse(raft: Raft, message: VoteResponse): void {
  const expected = raft.role === "preCandidate" ? "preVoteResponse" : "voteResponse";
  if (message.kind !== expected) return;
  raft.tracker.recordVote(message.from, !message.reject);
  switch (raft.tracker.tallyVotes().result) {
    case "won":
      if (raft.role === "preCandidate") startElection(raft, "election");
      else becomeLeader(raft);
      break;
    case "lost":
      raft.becomeFollower(raft.term, NONE);
      break;
    case "pending":
  }
}

function hup(raft: Raft, kind: CampaignKind): void {
  if (raft.role === "leader" || !raft.isPromotable) return;
  // A committed but unapplied configuration change may have changed the quorum.
  if (raft.log.hasUnapplied("confChange")) return;
  startElection(raft, kind);
}

function startElection(raft: Raft, kind: CampaignKind): void {
  if (kind === "preElection") requestPreVotes(raft);
  else requestVotes(raft, { isTransfer: kind === "transfer" });
}

/** Requests pre-votes for term + 1 without incrementing the current term (thesis §9.6). */
function requestPreVotes(raft: Raft): void {
  becomePreCandidate(raft);
  const term = raft.term + 1;
  const { last } = raft.log;
  for (const to of raft.tracker.voterIds()) {
    if (to === raft.id) raft.sendAfterPersist({ kind: "preVoteResponse", to, reject: false }, term);
    else raft.send({ kind: "preVote", to, last, isTransfer: false }, term);
  }
}

/**
 * Like the candidate's own vote, the requests wait until term, vote and log are persisted. Otherwise it could crash and
 * campaign in the same term again: with a shorter log but the votes granted to the longer one, or to lead a term in
 * which it has already sent entries.
 */
function requestVotes(raft: Raft, { isTransfer }: { readonly isTransfer: boolean }): void {
  becomeCandidate(raft);
  const { last } = raft.log;
  for (const to of raft.tracker.voterIds()) {
    if (to === raft.id) raft.sendAfterPersist({ kind: "voteResponse", to, reject: false });
    else raft.sendAfterPersist({ kind: "vote", to, last, isTransfer });
  }
}

function becomePreCandidate(raft: Raft): void {
  raft.tracker.resetVotes();
  raft.role = "preCandidate";
  raft.leader = NONE;
}

function becomeCandidate(raft: Raft): void {
  raft.reset(raft.term + 1);
  raft.role = "candidate";
  raft.vote = raft.id;
}

function becomeLeader(raft: Raft): void {
  raft.reset(raft.term);
  raft.role = "leader";
  raft.leader = raft.id;
  const own = raft.tracker.progress.get(raft.id);
  own?.becomeReplicate();
  if (own !== undefined) own.recentActive = true;
  // The uncommitted tail may hold a configuration change. Assume that it does, which is cheaper than a scan.
  raft.pendingConfIndex = raft.log.lastIndex;
  // Append a no-op: entries of earlier terms commit only through an entry of the current term (Raft §5.4.2).
  appendEntry(raft, { kind: "normal", data: new Uint8Array(0) });
  broadcastAppend(raft);
}

/**
 * True while a candidate waits for its disk. If the disk is slower than the election timeout, restarting the election
 * would only increment the term forever.
 */
function isOwnVoteUnpersisted(raft: Raft): boolean {
  return (raft.role === "candidate" || raft.role === "preCandidate") && !raft.tracker.votes.has(raft.id);
}
