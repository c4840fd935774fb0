import { type ConfChange, decodeConfChange, entersJoint, leavesJoint } from "./conf-change.ts";
import { enterJoint, leaveJoint, simpleChange } from "./conf-changer.ts";
import { maybeCommit, proposeAsLeader } from "./leader.ts";
import type { Raft } from "./raft.ts";
import { respondToConfirmedReads } from "./reads.ts";
import { broadcastAppend, broadcastPendingEntries } from "./replication.ts";
import type { TrackerState } from "./tracker.ts";
import { type ConfState, NONE, type ProposedEntry, type ProposeOutcome } from "./types.ts";

/** Has no payload, so the limit on uncommitted bytes never drops it. */
const LEAVE_JOINT: ProposedEntry = { kind: "confChange", data: new Uint8Array(0) };

/**
 * Allows one unapplied configuration change at a time (thesis §4.1). As in etcd, a change that isn't allowed is
 * replaced with a no-op entry.
 */
export function proposeConfChangeAsLeader(raft: Raft, entry: ProposedEntry): ProposeOutcome {
  const index = raft.log.lastIndex + 1;
  const isAllowed =
    !raft.options.policy.validateConfChanges || isConfChangeAllowed(raft, decodeConfChange(entry.data));
  const outcome = proposeAsLeader(raft, isAllowed ? entry : { kind: "normal", data: new Uint8Array(0) });
  if (isAllowed && outcome === "accepted") raft.pendingConfIndex = index;
  return outcome;
}

/** Applies a committed change. Throws CodedError ECONFCHANGE if it is invalid for the current configuration. */
export function applyConfChange(raft: Raft, change: ConfChange): ConfState {
  const { config, progress } = raft.tracker;
  const current = { config, progress, fresh: raft.freshProgress };
  const joint = entersJoint(change);
  const next = leavesJoint(change)
    ? leaveJoint(current)
    : joint !== undefined
      ? enterJoint(current, joint, change.changes)
      : simpleChange(current, change.changes);
  return switchToConfig(raft, next);
}

/** Installs a configuration. On the leader, also reacts to the new quorum. */
export function switchToConfig(raft: Raft, { config, progress }: TrackerState): ConfState {
  raft.tracker.config = config;
  raft.tracker.progress = progress;
  const confState = raft.tracker.confState();
  if (raft.role !== "leader") return confState;
  const own = progress.get(raft.id);
  if (own === undefined || own.isLearner) {
    if (raft.options.policy.stepDownOnRemoval) raft.becomeFollower(raft.term, NONE);
    return confState;
  }
  if (confState.voters.length === 0) return confState;
  // A smaller quorum may commit more entries. Otherwise probe new members without waiting for a heartbeat.
  if (maybeCommit(raft)) broadcastAppend(raft);
  else broadcastPendingEntries(raft);
  // The new quorum may already have confirmed reads, and a sole voter gets no heartbeat response to trigger this.
  respondToConfirmedReads(raft);
  if (!raft.tracker.voterIds().includes(raft.transferee)) raft.transferee = NONE;
  return confState;
}

/** Proposes to leave an auto-leave joint configuration once the leader has applied the entry that entered it. */
export function maybeLeaveJoint(raft: Raft): void {
  const isDue = raft.tracker.config.autoLeave && raft.log.applied >= raft.pendingConfIndex;
  if (isDue && raft.role === "leader") proposeConfChangeAsLeader(raft, LEAVE_JOINT);
}

function isConfChangeAllowed(raft: Raft, change: ConfChange): boolean {
  if (raft.pendingConfIndex > raft.log.applied) return false;
  const isJoint = raft.tracker.config.voters.outgoing.size > 0;
  return isJoint === (change.changes.length === 0);
}
