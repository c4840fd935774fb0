import { proposeAsLeader } from "./leader.ts";
import type { ProposeMessage } from "./message.ts";
import type { RaftNode } from "./raft-node.ts";
import { proposeConfChangeAsLeader } from "./reconfiguration.ts";
import { NONE, type ProposedEntry, type ProposeOutcome } from "./types.ts";

/** How many forwarded proposal ids the leader remembers for deduplication. Far more than can be in flight. */
const SEEN_PROPOSALS_MAX = 16_384;

/** Appends the entry on the leader. A follower forwards it, and the leader may still drop it. */
export function propose(node: RaftNode, entry: ProposedEntry): ProposeOutcome {
  if (node.role === "leader") {
    return entry.kind === "confChange"
      ? proposeConfChangeAsLeader(node, entry)
      : proposeAsLeader(node, entry);
  }
  if (node.role !== "follower" || node.leader === NONE) return "noLeader";
  node.send({ kind: "propose", to: node.leader, id: node.options.random.uint64(), entry });
  return "accepted";
}

/**
 * Appends a forwarded proposal at most once. Deduplicating per term is enough: step() drops proposals of earlier terms,
 * and a member becomes leader at most once in a term.
 */
export function handlePropose(node: RaftNode, { id, entry }: ProposeMessage): void {
  if (node.seenProposals.has(id) || propose(node, entry) !== "accepted") return;
  node.seenProposals.add(id);
  if (node.seenProposals.size <= SEEN_PROPOSALS_MAX) return;
  for (const oldest of node.seenProposals) {
    node.seenProposals.delete(oldest);
    return;
  }
}
