import { majority } from "../raft/quorum.ts";
import type { Member } from "./types.ts";

/**
 * Whether the started voters would still form a quorum (etcd membership/cluster.go IsReadyTo…). A member that has never
 * started may have a mistyped URL, and so never vote. `members` is the whole cluster.
 */
export function isReadyToAddVoter(members: readonly Member[]): boolean {
  const voters = votersOf(members);
  const started = startedCount(voters);
  // Lets a cluster that was restored from one member grow again.
  if (voters.length === 1 && started === 1) return true;
  return started >= majority(voters.length + 1);
}

export function isReadyToRemoveVoter(members: readonly Member[], id: bigint): boolean {
  const rest = votersOf(members).filter((member) => member.id !== id);
  return startedCount(rest) >= majority(rest.length);
}

/** The promoted learner counts as started, because it has caught up. */
export function isReadyToPromote(members: readonly Member[]): boolean {
  const voters = votersOf(members);
  return startedCount(voters) + 1 >= majority(voters.length + 1);
}

export function votersOf(members: readonly Member[]): Member[] {
  return members.filter(({ isLearner }) => !isLearner);
}

function startedCount(members: readonly Member[]): number {
  return members.filter(({ name }) => name !== "").length;
}
