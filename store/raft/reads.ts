import type { ReadIndexMessage } from "./message.ts";
import type { RaftNode } from "./raft-node.ts";
import type { AnsweredRead, ReadRequest } from "./read-index.ts";
import { broadcastHeartbeat } from "./replication.ts";

/** Queues a ReadIndex request on the leader (thesis §6.4). Returns false if the queue is full. */
export function askAsLeader(node: RaftNode, request: ReadRequest): boolean {
  if (node.reads.isFull) return false;
  const commit = node.knownCommit;
  node.reads.add(request, commit);
  if (commit !== undefined) confirmReads(node);
  return true;
}

/** Drops the request if the queue is full. The follower retries. */
export function handleReadIndex(node: RaftNode, { from, context }: ReadIndexMessage): void {
  askAsLeader(node, { from, context });
}

/** Starts confirming the reads that were waiting for the first commit in this term. */
export function releasePostponedReads(node: RaftNode): void {
  const commit = node.knownCommit;
  if (commit === undefined || !node.reads.hasPostponed) return;
  node.reads.releasePostponed(commit);
  confirmReads(node);
}

export function answerConfirmed(node: RaftNode): void {
  for (const read of node.reads.takeConfirmed(node.tracker.config.voters)) answer(node, read);
}

/** Counts the leader's own acknowledgement, and sends heartbeats unless that is already a quorum. */
function confirmReads(node: RaftNode): void {
  node.reads.acknowledge(node.id, node.reads.position);
  answerConfirmed(node);
  if (node.reads.position > 0) broadcastHeartbeat(node);
}

function answer(node: RaftNode, { from, context, index }: AnsweredRead): void {
  if (from === node.id) node.readStates.push({ index, context });
  else node.send({ kind: "readIndexResponse", to: from, context, index });
}
