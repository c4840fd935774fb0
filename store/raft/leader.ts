import type { AppendAccepted, AppendRejected, HeartbeatResponse } from "./message.ts";
import type { RaftNode } from "./raft-node.ts";
import { answerConfirmed, releasePostponedReads } from "./reads.ts";
import { broadcastAppend, broadcastHeartbeat, sendAppend } from "./replication.ts";
import { NONE, type ProposedEntry, type ProposeOutcome } from "./types.ts";

/** The leader's tick. */
export function tickHeartbeat(node: RaftNode): void {
  const { electionTicks, heartbeatTicks } = node.options.limits;
  node.heartbeatElapsed += 1;
  node.electionElapsed += 1;
  if (node.electionElapsed >= electionTicks) {
    node.electionElapsed = 0;
    if (node.options.policy.checkQuorum) checkQuorum(node);
    // Abort a leadership transfer that hasn't finished within an election timeout.
    node.transferee = NONE;
  }
  if (node.role !== "leader" || node.heartbeatElapsed < heartbeatTicks) return;
  node.heartbeatElapsed = 0;
  broadcastHeartbeat(node);
}

/** Appends a proposal and replicates it, or returns the reason for dropping it. */
export function proposeAsLeader(node: RaftNode, entry: ProposedEntry): ProposeOutcome {
  if (!node.tracker.progress.has(node.id)) return "removed";
  if (node.transferee !== NONE) return "transferring";
  const { length } = entry.data;
  // Followers can commit entries while the local disk stalls, so limit the unstable bytes too.
  const waitingBytes = Math.max(node.uncommittedBytes, node.log.unstableBytes);
  const isTooMany = waitingBytes + length > node.options.limits.uncommittedBytes;
  // Never drop an empty entry: it is a new leader's no-op, or leaves a joint configuration.
  if (isTooMany && waitingBytes > 0 && length > 0) return "tooManyUncommitted";
  addToLog(node, entry);
  node.hasGathered = true;
  if (node.options.policy.gatherProposals !== true) announceGathered(node);
  return "accepted";
}

/** Replicates the batched proposals. Entries that don't fit in one append go out after the follower responds. */
export function announceGathered(node: RaftNode): void {
  if (!node.hasGathered) return;
  node.hasGathered = false;
  acknowledgeOwn(node);
  broadcastAppend(node);
}

/** Appends to the leader's log without broadcasting. */
export function appendOwn(node: RaftNode, entry: ProposedEntry): void {
  addToLog(node, entry);
  acknowledgeOwn(node);
}

export function handleAppendResponse(node: RaftNode, message: AppendAccepted | AppendRejected): void {
  const progress = node.tracker.progress.get(message.from);
  if (progress === undefined) return;
  progress.recentActive = true;
  if (message.reject) handleRejected(node, message);
  else handleAccepted(node, message);
}

export function handleHeartbeatResponse(node: RaftNode, { from, readPosition }: HeartbeatResponse): void {
  const progress = node.tracker.progress.get(from);
  if (progress === undefined) return;
  progress.recentActive = true;
  progress.appendFlowPaused = false;
  // In-flight appends may have been lost. The response to another append reveals that.
  if (progress.match < node.log.lastIndex || progress.state === "probe") sendAppend(node, from);
  if (readPosition === 0) return;
  node.reads.acknowledge(from, readPosition);
  answerConfirmed(node);
}

export function handleUnreachable(node: RaftNode, id: bigint): void {
  const progress = node.tracker.progress.get(id);
  // Pipelined appends were probably lost.
  if (progress?.state === "replicate") progress.becomeProbe();
}

export function handleSnapshotReport(node: RaftNode, id: bigint, outcome: "delivered" | "failed"): void {
  const progress = node.tracker.progress.get(id);
  if (progress?.state !== "snapshot") return;
  if (outcome === "failed") progress.pendingSnapshot = 0;
  progress.becomeProbe();
  // On success, wait for the follower's append response. On failure, retry after the next heartbeat response.
  progress.appendFlowPaused = true;
}

/** Brings the transferee's log up to date, then sends it TimeoutNow (thesis §3.10). */
export function handleTransferLeader(node: RaftNode, transferee: bigint): void {
  const progress = node.tracker.progress.get(transferee);
  if (progress === undefined || progress.isLearner || node.transferee === transferee) return;
  node.transferee = NONE;
  if (transferee === node.id) return;
  node.electionElapsed = 0;
  node.transferee = transferee;
  if (progress.match === node.log.lastIndex) node.send({ kind: "timeoutNow", to: transferee });
  else sendAppend(node, transferee);
}

/** Advances the commit index to the quorum's match index. If it returns true, the caller should broadcast. */
export function advanceCommit(node: RaftNode): boolean {
  const { log } = node;
  const before = log.committed;
  const index = node.tracker.committed();
  // Only entries of the current term are committed by counting replicas (Raft §5.4.2).
  if (index <= before || log.term(index) !== node.term) return false;
  log.commitTo(index);
  // Clamp at 0, because entries of earlier terms were never added to uncommittedBytes.
  node.uncommittedBytes = Math.max(0, node.uncommittedBytes - log.dataBytes(before, index));
  return true;
}

function addToLog(node: RaftNode, { kind, data }: ProposedEntry): void {
  node.uncommittedBytes += data.length;
  node.log.push({ term: node.term, index: node.log.lastIndex + 1, kind, data });
}

/** Like a follower, the leader acknowledges its entries only after it has persisted them. */
function acknowledgeOwn(node: RaftNode): void {
  node.respond({ kind: "appendResponse", to: node.id, reject: false, index: node.log.lastIndex });
}

/** Backs off `next` after a rejected append. The hint skips whole terms that can't match (Raft §5.3). */
function handleRejected(node: RaftNode, { from, index, hint }: AppendRejected): void {
  const progress = node.tracker.progress.get(from);
  if (progress === undefined) return;
  const match = hint.term > 0 ? node.log.lastPossibleMatch(hint.index, hint.term).index : hint.index;
  if (!progress.maybeDecrementTo(index, match)) return;
  if (progress.state === "replicate") progress.becomeProbe();
  sendAppend(node, from);
}

function handleAccepted(node: RaftNode, { from, index }: AppendAccepted): void {
  const { log } = node;
  const progress = node.tracker.progress.get(from);
  if (progress === undefined) return;
  const isNews = progress.maybeUpdate(index) || (progress.match === index && progress.state === "probe");
  if (!isNews) return;
  if (progress.state === "probe") {
    progress.becomeReplicate();
  } else if (progress.state === "replicate") {
    progress.inflights.freeTo(index);
  } else if (progress.match >= log.compacted.index) {
    // The follower can continue from the log, regardless of which snapshot got it there.
    progress.becomeProbe();
    progress.becomeReplicate();
  }
  if (advanceCommit(node)) {
    releasePostponedReads(node);
    broadcastAppend(node);
  } else if (from !== node.id && progress.canBumpCommit(log.committed)) {
    sendAppend(node, from);
  }
  if (from !== node.id) while (sendAppend(node, from, { evenIfEmpty: false }));
  if (from === node.transferee && progress.match === log.lastIndex) {
    node.send({ kind: "timeoutNow", to: from });
  }
}

/** Steps down if no quorum has responded within an election timeout (thesis §6.2). */
function checkQuorum(node: RaftNode): void {
  if (!node.tracker.quorumActive()) node.becomeFollower(node.term, NONE);
  for (const [id, progress] of node.tracker.progress) if (id !== node.id) progress.recentActive = false;
}
