import { CodedError } from "../../base/errors.ts";
import { decodeConfChange, encodeConfChange } from "../raft/conf-change.ts";
import { idText } from "../raft/id-text.ts";
import type { Entry } from "../raft/types.ts";
import { fromConfChange, toConfChange } from "./member-codec.ts";
import type { Member, MemberChange } from "./types.ts";

type MemberRoles = Map<bigint, { readonly isLearner: boolean }>;

/**
 * Returns the encoded configuration changes that make `memberId` the only member and a voter (etcd
 * `--force-new-cluster`). `members` is the applied membership, and `unapplied` is the rest of the log. Throws
 * CodedError EBOOTSTRAP if `memberId` isn't a member.
 */
export function forceNewClusterChanges(
  memberId: bigint,
  { members, unapplied }: { readonly members: readonly Member[]; readonly unapplied: readonly Entry[] },
): Uint8Array[] {
  const roles: MemberRoles = new Map(members.map(({ id, isLearner }) => [id, { isLearner }]));
  for (const entry of unapplied) trackChange(roles, entry);
  const own = roles.get(memberId);
  if (own === undefined) {
    throw new CodedError(
      "EBOOTSTRAP",
      `Cannot force a new cluster: member ${idText(memberId)} is not in the data directory's member list, ` +
        `expected one of ${[...roles.keys()].map(idText).join(", ")}`,
    );
  }
  const changes: MemberChange[] = own.isLearner ? [{ kind: "promote", id: memberId }] : [];
  for (const id of roles.keys()) if (id !== memberId) changes.push({ kind: "remove", id });
  return changes.map((change) => encodeConfChange(toConfChange(change, 0n)));
}

/** Tracks a membership change. Ignores a duplicate add and a change to an unknown member, as the state machine does. */
function trackChange(roles: MemberRoles, { kind, data }: Entry): void {
  if (kind !== "confChange") return;
  const change = fromConfChange(decodeConfChange(data))?.change;
  switch (change?.kind) {
    case "add":
      if (!roles.has(change.member.id)) roles.set(change.member.id, { isLearner: change.member.isLearner });
      break;
    case "promote":
      if (roles.has(change.id)) roles.set(change.id, { isLearner: false });
      break;
    case "remove":
      roles.delete(change.id);
      break;
    default:
  }
}
