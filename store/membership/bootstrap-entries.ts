import { encodeConfChange } from "../raft/conf-change.ts";
import type { Entry } from "../raft/types.ts";
import { toConfChange } from "./member-codec.ts";
import { type Member, sortById } from "./types.ts";

/** No client waits for a bootstrap entry. */
const NO_REQUEST_ID = 0n;
const BOOTSTRAP_TERM = 1;

/**
 * The first log entries of a new cluster: one per initial member, sorted by id so that all members create the same log
 * (etcd raft Bootstrap). They count as committed without an election.
 */
export function bootstrapEntries(members: readonly Member[]): Entry[] {
  return sortById(members).map((member, position) => ({
    term: BOOTSTRAP_TERM,
    index: position + 1,
    kind: "confChange",
    // Initial members are never learners, so the limit is irrelevant.
    data: encodeConfChange(toConfChange({ kind: "add", member, learnersMax: 0 }, NO_REQUEST_ID)),
  }));
}
