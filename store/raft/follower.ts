import { restoreConfig } from "./conf-changer.ts";
import type { AppendMessage, HeartbeatMessage, SnapshotMessage } from "./message.ts";
import type { RaftNode } from "./raft-node.ts";
import { switchToConfig } from "./reconfiguration.ts";
import { ProgressTracker } from "./tracker.ts";
import type { ConfState, SnapshotMeta } from "./types.ts";

/** Handles contact from the current leader: a candidate steps down, and the election timer restarts. */
export function hearLeader(node: RaftNode, leader: bigint): void {
  if (node.role !== "follower") node.becomeFollower(node.term, leader);
  node.electionElapsed = 0;
  node.leader = leader;
}

export function handleAppend(node: RaftNode, { from, prev, entries, commit }: AppendMessage): void {
  const { log } = node;
  if (prev.index < log.committed) {
    node.respond({ kind: "appendResponse", to: from, reject: false, index: log.committed });
    return;
  }
  const index = log.appendBehind(prev, entries);
  if (index !== undefined) {
    // Figure 2: min(leaderCommit, index of last new entry). Later entries may conflict with the leader's.
    log.commitTo(Math.min(commit, index));
    node.respond({ kind: "appendResponse", to: from, reject: false, index });
    return;
  }
  // The leader's terms up to `prev` are at most prev.term, so local entries with a higher term can't match.
  const hint = log.lastPossibleMatch(Math.min(prev.index, log.lastIndex), prev.term);
  node.respond({ kind: "appendResponse", to: from, reject: true, index: prev.index, hint });
}

export function handleHeartbeat(node: RaftNode, { from, commit, readPosition }: HeartbeatMessage): void {
  node.log.commitTo(commit);
  node.send({ kind: "heartbeatResponse", to: from, readPosition });
}

export function handleSnapshot(node: RaftNode, { from, snapshot }: SnapshotMessage): void {
  const isRestored = restore(node, snapshot);
  const index = isRestored ? node.log.lastIndex : node.log.committed;
  node.respond({ kind: "appendResponse", to: from, reject: false, index });
}

/** Resets the tracker to `confState`, at startup or from a snapshot. */
export function restoreConfState(node: RaftNode, confState: ConfState): void {
  node.tracker = new ProgressTracker();
  switchToConfig(node, restoreConfig(confState, node.freshProgress));
}

/** InstallSnapshot (Raft §7). Returns false if the snapshot isn't needed or doesn't include this member. */
function restore(node: RaftNode, snapshot: SnapshotMeta): boolean {
  const { log } = node;
  if (snapshot.index <= log.committed) return false;
  const { voters, votersOutgoing, learners } = snapshot.confState;
  if (![...voters, ...votersOutgoing, ...learners].includes(node.id)) return false;
  if (log.holds(snapshot)) {
    // The log already has these entries, and applying them is cheaper than installing the snapshot.
    log.commitTo(snapshot.index);
    return false;
  }
  log.restore(snapshot);
  restoreConfState(node, snapshot.confState);
  return true;
}
