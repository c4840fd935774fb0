/**
 * Decisions need a majority of `incoming` and, during joint consensus, also of `outgoing` (Raft thesis §4.3; etcd
 * quorum.JointConfig). An empty set always agrees.
 */
export interface JointVoters {
  readonly incoming: ReadonlySet<bigint>;
  /** The old configuration's voters. Empty unless the configuration is joint. */
  readonly outgoing: ReadonlySet<bigint>;
}

export type VoteResult = "won" | "lost" | "pending";

export function majority(count: number): number {
  return Math.floor(count / 2) + 1;
}

/**
 * Returns the highest index acknowledged by a majority of both sets, or Number.MAX_SAFE_INTEGER if there are no voters.
 * An undefined `ackedOf` counts as 0.
 */
export function committedIndex(voters: JointVoters, ackedOf: (id: bigint) => number | undefined): number {
  return Math.min(majorityIndex(voters.incoming, ackedOf), majorityIndex(voters.outgoing, ackedOf));
}

/**
 * An election is won with a majority of both sets (or with no voters), and lost once either majority is impossible.
 * `voteOf` returns undefined for a voter that hasn't responded.
 */
export function voteResult(voters: JointVoters, voteOf: (id: bigint) => boolean | undefined): VoteResult {
  const incoming = majorityResult(voters.incoming, voteOf);
  const outgoing = majorityResult(voters.outgoing, voteOf);
  if (incoming === outgoing) return incoming;
  return incoming === "lost" || outgoing === "lost" ? "lost" : "pending";
}

function majorityIndex(voters: ReadonlySet<bigint>, ackedOf: (id: bigint) => number | undefined): number {
  if (voters.size === 0) return Number.MAX_SAFE_INTEGER;
  if (voters.size === 1) for (const id of voters) return ackedOf(id) ?? 0;
  const descending = Array.from(voters, (id) => ackedOf(id) ?? 0).sort((a, b) => b - a);
  return descending[majority(voters.size) - 1] ?? 0;
}

function majorityResult(
  voters: ReadonlySet<bigint>,
  voteOf: (id: bigint) => boolean | undefined,
): VoteResult {
  if (voters.size === 0) return "won";
  let granted = 0;
  let pending = 0;
  for (const id of voters) {
    const vote = voteOf(id);
    if (vote === undefined) pending += 1;
    else if (vote) granted += 1;
  }
  const needed = majority(voters.size);
  if (granted >= needed) return "won";
  return granted + pending >= needed ? "pending" : "lost";
}
