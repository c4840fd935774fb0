import { bytesOf } from "./entry-bytes.ts";
import type { RaftNode } from "./raft-node.ts";

/** Sends an append, possibly empty, to every follower that isn't paused. */
export function broadcastAppend(node: RaftNode): void {
  const { progress } = node.tracker;
  if (progress.size === 1 && progress.has(node.id)) return;
  for (const id of node.tracker.ids()) if (id !== node.id) sendAppend(node, id);
}

/** Like broadcastAppend, but skips followers that have no entries to receive. */
export function broadcastNews(node: RaftNode): void {
  for (const id of node.tracker.ids()) if (id !== node.id) sendAppend(node, id, { evenIfEmpty: false });
}

export function broadcastHeartbeat(node: RaftNode): void {
  for (const id of node.tracker.ids()) if (id !== node.id) sendHeartbeat(node, id);
}

/**
 * Sends the entries starting at the follower's `next`, or a snapshot if they are compacted. Returns whether a message
 * was sent.
 */
export function sendAppend(node: RaftNode, to: bigint, { evenIfEmpty } = { evenIfEmpty: true }): boolean {
  const progress = node.tracker.progress.get(to);
  if (progress === undefined || progress.isPaused) return false;
  const { log } = node;
  const previous = progress.next - 1;
  const term = log.term(previous);
  if (term === undefined) return sendSnapshot(node, to);
  // Send an empty append even if the window is full. Otherwise losing all in-flight appends would stall replication.
  const isFull = progress.state === "replicate" && progress.inflights.isFull;
  const entries = isFull ? [] : log.entriesFrom(progress.next, node.options.limits.appendBytes);
  if (entries.length === 0 && !evenIfEmpty) return false;
  node.send({ kind: "append", to, prev: { term, index: previous }, entries, commit: log.committed });
  progress.sentEntries(entries.length, bytesOf(entries));
  progress.sentCommit(log.committed);
  return true;
}

/** Skips inactive followers, because snapshots are expensive. */
function sendSnapshot(node: RaftNode, to: bigint): boolean {
  const progress = node.tracker.progress.get(to);
  if (progress === undefined || !progress.recentActive) return false;
  const snapshot = node.options.snapshot();
  if (snapshot === undefined) return false;
  progress.becomeSnapshot(snapshot.index);
  node.send({ kind: "snapshot", to, snapshot });
  return true;
}

/** Caps the commit index at `match`, because the follower's log may diverge after that. */
function sendHeartbeat(node: RaftNode, to: bigint): void {
  const progress = node.tracker.progress.get(to);
  if (progress === undefined) return;
  const commit = Math.min(progress.match, node.log.committed);
  node.send({ kind: "heartbeat", to, commit, readPosition: node.reads.position });
  progress.sentCommit(commit);
}
