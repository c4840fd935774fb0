import type { AppendAccepted, AppendRejected, HeartbeatResponse } from "./message.ts";
import type { Raft } from "./raft.ts";
import { releasePostponedReads, respondToConfirmedReads } from "./reads.ts";
import { broadcastAppend, broadcastHeartbeat, sendAppend } from "./replication.ts";
import { NONE, type ProposedEntry, type ProposeOutcome } from "./types.ts";

/** The leader's tick. */
export function tickHeartbeat(raft: Raft): void {
  const { electionTicks, heartbeatTicks } = raft.options.limits;
  raft.heartbeatElapsed += 1;
  raft.electionElapsed += 1;
  if (raft.electionElapsed >= electionTicks) {
    raft.electionElapsed = 0;
    if (raft.options.policy.checkQuorum) checkQuorum(raft);
    // Abort a leadership transfer that hasn't finished within an election timeout.
    raft.transferee = NONE;
  }
  if (raft.role !== "leader" || raft.heartbeatElapsed < heartbeatTicks) return;
  raft.heartbeatElapsed = 0;
  broadcastHeartbeat(raft);
}

/** Appends a proposal and replicates it, or returns the reason for dropping it. */
export function proposeAsLeader(raft: Raft, entry: ProposedEntry): ProposeOutcome {
  if (!raft.tracker.progress.has(raft.id)) return "removed";
  if (raft.transferee !== NONE) return "transferring";
  const { length } = entry.data;
  // Followers can commit entries while the local disk stalls, so limit the unstable bytes too.
  const waitingBytes = Math.max(raft.uncommittedBytes, raft.log.unstableBytes);
  const isTooMany = waitingBytes + length > raft.options.limits.uncommittedBytes;
  // Never drop an empty entry: it is a new leader's no-op, or leaves a joint configuration.
  if (isTooMany && waitingBytes > 0 && length > 0) return "tooManyUncommitted";
  addToLog(raft, entry);
  raft.hasBatchedProposals = true;
  if (raft.options.policy.batchProposals !== true) flushProposals(raft);
  return "accepted";
}

/** Replicates the batched proposals. Entries that don't fit in one append go out after the follower responds. */
export function flushProposals(raft: Raft): void {
  if (!raft.hasBatchedProposals) return;
  raft.hasBatchedProposals = false;
  acknowledgeSelf(raft);
  broadcastAppend(raft);
}

/** Appends to the leader's log without broadcasting. */
export function appendEntry(raft: Raft, entry: ProposedEntry): void {
  addToLog(raft, entry);
  acknowledgeSelf(raft);
}

export function handleAppendResponse(raft: Raft, message: AppendAccepted | AppendRejected): void {
  const progress = raft.tracker.progress.get(message.from);
  if (progress === undefined) return;
  progress.recentActive = true;
  if (message.reject) handleAppendRejected(raft, message);
  else handleAppendAccepted(raft, message);
}

export function handleHeartbeatResponse(raft: Raft, { from, readPosition }: HeartbeatResponse): void {
  const progress = raft.tracker.progress.get(from);
  if (progress === undefined) return;
  progress.recentActive = true;
  progress.appendFlowPaused = false;
  // In-flight appends may have been lost. The response to another append reveals that.
  if (progress.match < raft.log.lastIndex || progress.state === "probe") sendAppend(raft, from);
  if (readPosition === 0) return;
  raft.reads.acknowledge(from, readPosition);
  respondToConfirmedReads(raft);
}

export function handleUnreachable(raft: Raft, id: bigint): void {
  const progress = raft.tracker.progress.get(id);
  // Pipelined appends were probably lost.
  if (progress?.state === "replicate") progress.becomeProbe();
}

export function handleSnapshotReport(raft: Raft, id: bigint, outcome: "delivered" | "failed"): void {
  const progress = raft.tracker.progress.get(id);
  if (progress?.state !== "snapshot") return;
  if (outcome === "failed") progress.pendingSnapshot = 0;
  progress.becomeProbe();
  // On success, wait for the follower's append response. On failure, retry after the next heartbeat response.
  progress.appendFlowPaused = true;
}

/** Brings the transferee's log up to date, then sends it TimeoutNow (thesis §3.10). */
export function handleTransferLeader(raft: Raft, transferee: bigint): void {
  const progress = raft.tracker.progress.get(transferee);
  if (progress === undefined || progress.isLearner || raft.transferee === transferee) return;
  raft.transferee = NONE;
  if (transferee === raft.id) return;
  raft.electionElapsed = 0;
  raft.transferee = transferee;
  if (progress.match === raft.log.lastIndex) raft.send({ kind: "timeoutNow", to: transferee });
  else sendAppend(raft, transferee);
}

/** Advances the commit index to the quorum's match index. If it returns true, the caller should broadcast. */
export function maybeCommit(raft: Raft): boolean {
  const { log } = raft;
  const before = log.committed;
  const index = raft.tracker.committed();
  // Only entries of the current term are committed by counting replicas (Raft §5.4.2).
  if (index <= before || log.term(index) !== raft.term) return false;
  log.commitTo(index);
  // Clamp at 0, because entries of earlier terms were never added to uncommittedBytes.
  raft.uncommittedBytes = Math.max(0, raft.uncommittedBytes - log.dataBytes(before, index));
  return true;
}

function addToLog(raft: Raft, { kind, data }: ProposedEntry): void {
  raft.uncommittedBytes += data.length;
  raft.log.push({ term: raft.term, index: raft.log.lastIndex + 1, kind, data });
}

/** Like a follower, the leader acknowledges its entries only after it has persisted them. */
function acknowledgeSelf(raft: Raft): void {
  raft.sendAfterPersist({ kind: "appendResponse", to: raft.id, reject: false, index: raft.log.lastIndex });
}

/** Backs off `next` after a rejected append. The hint skips whole terms that can't match (Raft §5.3). */
function handleAppendRejected(raft: Raft, { from, index, hint }: AppendRejected): void {
  const progress = raft.tracker.progress.get(from);
  if (progress === undefined) return;
  const match = hint.term > 0 ? raft.log.findConflictByTerm(hint.index, hint.term).index : hint.index;
  if (!progress.maybeDecrementTo(index, match)) return;
  if (progress.state === "replicate") progress.becomeProbe();
  sendAppend(raft, from);
}

function handleAppendAccepted(raft: Raft, { from, index }: AppendAccepted): void {
  const { log } = raft;
  const progress = raft.tracker.progress.get(from);
  if (progress === undefined) return;
  const isUpdated = progress.maybeUpdate(index) || (progress.match === index && progress.state === "probe");
  if (!isUpdated) return;
  if (progress.state === "probe") {
    progress.becomeReplicate();
  } else if (progress.state === "replicate") {
    progress.inflights.freeTo(index);
  } else if (progress.match >= log.compacted.index) {
    // The follower can continue from the log, regardless of which snapshot got it there.
    progress.becomeProbe();
    progress.becomeReplicate();
  }
  if (maybeCommit(raft)) {
    releasePostponedReads(raft);
    broadcastAppend(raft);
  } else if (from !== raft.id && progress.canBumpCommit(log.committed)) {
    sendAppend(raft, from);
  }
  if (from !== raft.id) while (sendAppend(raft, from, { sendIfEmpty: false }));
  if (from === raft.transferee && progress.match === log.lastIndex) {
    raft.send({ kind: "timeoutNow", to: from });
  }
}

/** Steps down if no quorum has responded within an election timeout (thesis §6.2). */
function checkQuorum(raft: Raft): void {
  if (!raft.tracker.quorumActive()) raft.becomeFollower(raft.term, NONE);
  for (const [id, progress] of raft.tracker.progress) if (id !== raft.id) progress.recentActive = false;
}
