import { type ConfChange, decodeConfChange, entersJoint, leavesJoint } from "./conf-change.ts";
import { enterJoint, leaveJoint, simpleChange } from "./conf-changer.ts";
import { advanceCommit, proposeAsLeader } from "./leader.ts";
import type { RaftNode } from "./raft-node.ts";
import { answerConfirmed } from "./reads.ts";
import { broadcastAppend, broadcastNews } from "./replication.ts";
import type { TrackerState } from "./tracker.ts";
import { type ConfState, NONE, type ProposedEntry, type ProposeOutcome } from "./types.ts";

/** Has no payload, so the limit on uncommitted bytes never drops it. */
const LEAVE_JOINT: ProposedEntry = { kind: "confChange", data: new Uint8Array(0) };

/**
 * Allows one unapplied configuration change at a time (thesis §4.1). As in etcd, a change that isn't allowed is
 * replaced with a no-op entry.
 */
export function proposeConfChangeAsLeader(node: RaftNode, entry: ProposedEntry): ProposeOutcome {
  const index = node.log.lastIndex + 1;
  const fits =
    !node.options.policy.validateConfChanges || isConfChangeFit(node, decodeConfChange(entry.data));
  const outcome = proposeAsLeader(node, fits ? entry : { kind: "normal", data: new Uint8Array(0) });
  if (fits && outcome === "accepted") node.pendingConfIndex = index;
  return outcome;
}

/** Applies a committed change. Throws CodedError ECONFCHANGE if it is invalid for the current configuration. */
export function applyConfChange(node: RaftNode, change: ConfChange): ConfState {
  const { config, progress } = node.tracker;
  const now = { config, progress, fresh: node.freshProgress };
  const joint = entersJoint(change);
  const next = leavesJoint(change)
    ? leaveJoint(now)
    : joint !== undefined
      ? enterJoint(now, joint, change.changes)
      : simpleChange(now, change.changes);
  return switchToConfig(node, next);
}

/** Installs a configuration. On the leader, also reacts to the new quorum. */
export function switchToConfig(node: RaftNode, { config, progress }: TrackerState): ConfState {
  node.tracker.config = config;
  node.tracker.progress = progress;
  const confState = node.tracker.confState();
  if (node.role !== "leader") return confState;
  const own = progress.get(node.id);
  if (own === undefined || own.isLearner) {
    if (node.options.policy.stepDownOnRemoval) node.becomeFollower(node.term, NONE);
    return confState;
  }
  if (confState.voters.length === 0) return confState;
  // A smaller quorum may commit more entries. Otherwise probe new members without waiting for a heartbeat.
  if (advanceCommit(node)) broadcastAppend(node);
  else broadcastNews(node);
  // The new quorum may already have confirmed reads, and a sole voter gets no heartbeat response to trigger this.
  answerConfirmed(node);
  if (!node.tracker.voterIds().includes(node.transferee)) node.transferee = NONE;
  return confState;
}

/** Proposes to leave an auto-leave joint configuration once the leader has applied the entry that entered it. */
export function leaveJointIfDue(node: RaftNode): void {
  const isDue = node.tracker.config.autoLeave && node.log.applied >= node.pendingConfIndex;
  if (isDue && node.role === "leader") proposeConfChangeAsLeader(node, LEAVE_JOINT);
}

function isConfChangeFit(node: RaftNode, change: ConfChange): boolean {
  if (node.pendingConfIndex > node.log.applied) return false;
  const isJoint = node.tracker.config.voters.outgoing.size > 0;
  return isJoint === (change.changes.length === 0);
}
