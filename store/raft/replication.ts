import { payloadSize } from "./entry-bytes.ts";
import type { Raft } from "./raft.ts";

/** Sends an append, possibly empty, to every follower that isn't paused. */
export function broadcastAppend(raft: Raft): void {
  const { progress } = raft.tracker;
  if (progress.size === 1 && progress.has(raft.id)) return;
  for (const id of raft.tracker.ids()) if (id !== raft.id) sendAppend(raft, id);
}

/** Like broadcastAppend, but skips followers that have no entries to receive. */
export function broadcastPendingEntries(raft: Raft): void {
  for (const id of raft.tracker.ids()) if (id !== raft.id) sendAppend(raft, id, { sendIfEmpty: false });
}

export function broadcastHeartbeat(raft: Raft): void {
  for (const id of raft.tracker.ids()) if (id !== raft.id) sendHeartbeat(raft, id);
}

/**
 * Sends the entries starting at the follower's `next`, or a snapshot if they are compacted. Returns whether a message
 * was sent.
 */
export function sendAppend(raft: Raft, to: bigint, { sendIfEmpty } = { sendIfEmpty: true }): boolean {
  const progress = raft.tracker.progress.get(to);
  if (progress === undefined || progress.isPaused) return false;
  const { log } = raft;
  const previous = progress.next - 1;
  const term = log.term(previous);
  if (term === undefined) return sendSnapshot(raft, to);
  // Send an empty append even if the window is full. Otherwise losing all in-flight appends would stall replication.
  const isFull = progress.state === "replicate" && progress.inflights.isFull;
  const entries = isFull ? [] : log.entriesFrom(progress.next, raft.options.limits.appendBytes);
  if (entries.length === 0 && !sendIfEmpty) return false;
  raft.send({ kind: "append", to, prev: { term, index: previous }, entries, commit: log.committed });
  progress.sentEntries(entries.length, payloadSize(entries));
  progress.sentCommit(log.committed);
  return true;
}

/** Skips inactive followers, because snapshots are expensive. */
function sendSnapshot(raft: Raft, to: bigint): boolean {
  const progress = raft.tracker.progress.get(to);
  if (progress === undefined || !progress.recentActive) return false;
  const snapshot = raft.options.snapshot();
  if (snapshot === undefined) return false;
  progress.becomeSnapshot(snapshot.index);
  raft.send({ kind: "snapshot", to, snapshot });
  return true;
}

/** Caps the commit index at `match`, because the follower's log may diverge after that. */
function sendHeartbeat(raft: Raft, to: bigint): void {
  const progress = raft.tracker.progress.get(to);
  if (progress === undefined) return;
  const commit = Math.min(progress.match, raft.log.committed);
  raft.send({ kind: "heartbeat", to, commit, readPosition: raft.reads.position });
  progress.sentCommit(commit);
}
