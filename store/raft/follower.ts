import { restoreConfig } from "./conf-changer.ts";
import type { AppendMessage, HeartbeatMessage, SnapshotMessage } from "./message.ts";
import type { Raft } from "./raft.ts";
import { switchToConfig } from "./reconfiguration.ts";
import { ProgressTracker } from "./tracker.ts";
import type { ConfState, SnapshotMeta } from "./types.ts";

/** Handles contact from the current leader: a candidate steps down, and the election timer restarts. */
export function acceptLeader(raft: Raft, leader: bigint): void {
  if (raft.role !== "follower") raft.becomeFollower(raft.term, leader);
  raft.electionElapsed = 0;
  raft.leader = leader;
}

export function handleAppendEntries(raft: Raft, { from, prev, entries, commit }: AppendMessage): void {
  const { log } = raft;
  if (prev.index < log.committed) {
    raft.sendAfterPersist({ kind: "appendResponse", to: from, reject: false, index: log.committed });
    return;
  }
  const index = log.maybeAppend(prev, entries);
  if (index !== undefined) {
    // Figure 2: min(leaderCommit, index of last new entry). Later entries may conflict with the leader's.
    log.commitTo(Math.min(commit, index));
    raft.sendAfterPersist({ kind: "appendResponse", to: from, reject: false, index });
    return;
  }
  // The leader's terms up to `prev` are at most prev.term, so local entries with a higher term can't match.
  const hint = log.findConflictByTerm(Math.min(prev.index, log.lastIndex), prev.term);
  raft.sendAfterPersist({ kind: "appendResponse", to: from, reject: true, index: prev.index, hint });
}

export function handleHeartbeat(raft: Raft, { from, commit, readPosition }: HeartbeatMessage): void {
  raft.log.commitTo(commit);
  raft.send({ kind: "heartbeatResponse", to: from, readPosition });
}

export function handleSnapshot(raft: Raft, { from, snapshot }: SnapshotMessage): void {
  const isRestored = restore(raft, snapshot);
  const index = isRestored ? raft.log.lastIndex : raft.log.committed;
  raft.sendAfterPersist({ kind: "appendResponse", to: from, reject: false, index });
}

/** Resets the tracker to `confState`, at startup or from a snapshot. */
export function restoreConfState(raft: Raft, confState: ConfState): void {
  raft.tracker = new ProgressTracker();
  switchToConfig(raft, restoreConfig(confState, raft.freshProgress));
}

/** InstallSnapshot (Raft §7). Returns false if the snapshot isn't needed or doesn't include this member. */
function restore(raft: Raft, snapshot: SnapshotMeta): boolean {
  const { log } = raft;
  if (snapshot.index <= log.committed) return false;
  const { voters, votersOutgoing, learners } = snapshot.confState;
  if (![...voters, ...votersOutgoing, ...learners].includes(raft.id)) return false;
  if (log.matchTerm(snapshot)) {
    // The log already has these entries, and applying them is cheaper than installing the snapshot.
    log.commitTo(snapshot.index);
    return false;
  }
  log.restore(snapshot);
  restoreConfState(raft, snapshot.confState);
  return true;
}
