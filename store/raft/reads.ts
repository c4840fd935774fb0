import type { ReadIndexMessage } from "./message.ts";
import type { Raft } from "./raft.ts";
import type { IndexedRead, ReadRequest } from "./read-index.ts";
import { broadcastHeartbeat } from "./replication.ts";

/** Queues a ReadIndex request on the leader (thesis §6.4). Returns false if the queue is full. */
export function addReadRequest(raft: Raft, request: ReadRequest): boolean {
  if (raft.reads.isFull) return false;
  const commit = raft.commitInCurrentTerm;
  raft.reads.add(request, commit);
  if (commit !== undefined) confirmReads(raft);
  return true;
}

/** Drops the request if the queue is full. The follower retries. */
export function handleReadIndex(raft: Raft, { from, context }: ReadIndexMessage): void {
  addReadRequest(raft, { from, context });
}

/** Starts confirming the reads that were waiting for the first commit in this term. */
export function releasePostponedReads(raft: Raft): void {
  const commit = raft.commitInCurrentTerm;
  if (commit === undefined || !raft.reads.hasPostponed) return;
  raft.reads.releasePostponed(commit);
  confirmReads(raft);
}

export function respondToConfirmedReads(raft: Raft): void {
  for (const read of raft.reads.takeConfirmed(raft.tracker.config.voters)) respondToRead(raft, read);
}

/** Counts the leader's own acknowledgement, and sends heartbeats unless that is already a quorum. */
function confirmReads(raft: Raft): void {
  raft.reads.acknowledge(raft.id, raft.reads.position);
  respondToConfirmedReads(raft);
  if (raft.reads.position > 0) broadcastHeartbeat(raft);
}

function respondToRead(raft: Raft, { from, context, index }: IndexedRead): void {
  if (from === raft.id) raft.readStates.push({ index, context });
  else raft.send({ kind: "readIndexResponse", to: from, context, index });
}
