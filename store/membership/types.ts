/** A cluster member (etcd rpc.proto Member). */
export interface Member {
  readonly id: bigint;
  /** Empty until the member has started once. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  /** Empty until the member has started once. */
  readonly clientUrls: readonly string[];
  /** A learner receives the log but doesn't vote. */
  readonly isLearner: boolean;
}

/** What a member publishes about itself at startup (etcd membershippb.Attributes). */
export type MemberAttributes = Pick<Member, "name" | "clientUrls">;

/** A membership change in the Raft log. */
export type MemberChange =
  /** Adds a voter, or a learner if `member.isLearner`. */
  | { readonly kind: "add"; readonly member: Member; readonly learnersMax: number }
  | { readonly kind: "promote"; readonly id: bigint }
  | { readonly kind: "remove"; readonly id: bigint }
  | { readonly kind: "update"; readonly id: bigint; readonly peerUrls: readonly string[] };

/** A member that hasn't published its attributes yet. */
export function unstartedMember(id: bigint, peerUrls: readonly string[], isLearner = false): Member {
  return { id, name: "", peerUrls, clientUrls: [], isLearner };
}

/** Returns a sorted copy. All member lists use this order. */
export function sortById(members: Iterable<Member>): Member[] {
  return [...members].sort((one, other) => (one.id < other.id ? -1 : 1));
}

export function findMember(members: readonly Member[], id: bigint): Member | undefined {
  return members.find((member) => member.id === id);
}
