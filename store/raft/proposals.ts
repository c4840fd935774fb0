import { proposeAsLeader } from "./leader.ts";
import type { ProposeMessage } from "./message.ts";
import type { Raft } from "./raft.ts";
import { proposeConfChangeAsLeader } from "./reconfiguration.ts";
import { NONE, type ProposedEntry, type ProposeOutcome } from "./types.ts";

/** How many forwarded proposal ids the leader remembers for deduplication. Far more than can be in flight. */
const SEEN_PROPOSALS_MAX = 16_384;

/** Appends the entry on the leader. A follower forwards it, and the leader may still drop it. */
export function propose(raft: Raft, entry: ProposedEntry): ProposeOutcome {
  if (raft.role === "leader") {
    return entry.kind === "confChange"
      ? proposeConfChangeAsLeader(raft, entry)
      : proposeAsLeader(raft, entry);
  }
  if (raft.role !== "follower" || raft.leader === NONE) return "noLeader";
  raft.send({ kind: "propose", to: raft.leader, id: raft.options.random.uint64(), entry });
  return "accepted";
}

/**
 * Appends a forwarded proposal at most once. Deduplicating per term is enough: step() drops proposals of earlier terms,
 * and a member becomes leader at most once in a term.
 */
export function handlePropose(raft: Raft, { id, entry }: ProposeMessage): void {
  if (raft.seenProposals.has(id) || propose(raft, entry) !== "accepted") return;
  raft.seenProposals.add(id);
  if (raft.seenProposals.size <= SEEN_PROPOSALS_MAX) return;
  for (const oldest of raft.seenProposals) {
    raft.seenProposals.delete(oldest);
    return;
  }
}
