import { toConfChange } from "../../membership/member-codec.ts";
import {
  isReadyToAddVoter,
  isReadyToPromote,
  isReadyToRemoveVoter,
  votersOf,
} from "../../membership/quorum-rules.ts";
import { findMember, type Member, type MemberChange } from "../../membership/types.ts";
import { StoreError } from "../../proto/errors.ts";
import { majority } from "../../raft/quorum.ts";
import type { Replica } from "../../replica/replica.ts";

/** Fraction of the leader's log that a learner needs for promotion (etcd server.go readyPercentThreshold). */
const LEARNER_READY_RATIO = 0.9;

/** How long a member must be connected to count as healthy in a reconfiguration (etcd server.go HealthInterval). */
const CONNECTED_MS_MIN = 5_000;

/** Whether this member has been connected to member `id` for at least `forMs`. */
export type IsConnected = (id: bigint, forMs: number) => boolean;

export interface MemberChangesOptions {
  readonly replica: Replica;
  /** etcd `--strict-reconfig-check`: reject changes that would lose the quorum. */
  readonly isStrict: boolean;
  /** etcd `--max-learners`. */
  readonly learnersMax: number;
  readonly isConnected: IsConnected;
}

/**
 * Validates and proposes membership changes (etcd server.go mayAddMember, mayRemoveMember, mayPromoteMember). Methods
 * return the marshalled response without its header. They reject with a StoreError from the checks, from apply, or from
 * {@link Replica.proposeConfChange}.
 */
export class MemberChanges {
  readonly #options: MemberChangesOptions;

  constructor(options: MemberChangesOptions) {
    this.#options = options;
  }

  async add(member: Member, options: { readonly signal: AbortSignal }): Promise<Uint8Array> {
    const { isStrict, learnersMax } = this.#options;
    if (isStrict) this.#checkAdd(member);
    return this.#propose({ kind: "add", member, learnersMax }, options);
  }

  async remove(id: bigint, options: { readonly signal: AbortSignal }): Promise<Uint8Array> {
    if (this.#options.isStrict) this.#checkRemove(id);
    return this.#propose({ kind: "remove", id }, options);
  }

  update(
    id: bigint,
    peerUrls: readonly string[],
    options: { readonly signal: AbortSignal },
  ): Promise<Uint8Array> {
    return this.#propose({ kind: "update", id, peerUrls }, options);
  }

  /** Throws NotLeader on a follower, because only the leader tracks a learner's progress. */
  async promote(id: bigint, options: { readonly signal: AbortSignal }): Promise<Uint8Array> {
    const { replica, isStrict } = this.#options;
    // The local membership may be stale.
    if (replica.status.role === "leader") await replica.readIndex(options);
    this.#checkLearner(id);
    if (isStrict && !isReadyToPromote(replica.state.members)) throw new StoreError("MemberNotEnoughStarted");
    return this.#propose({ kind: "promote", id }, options);
  }

  async #propose(change: MemberChange, options: { readonly signal: AbortSignal }): Promise<Uint8Array> {
    const { replica } = this.#options;
    const requestId = replica.nextRequestId();
    const outcome = await replica.proposeConfChange(requestId, toConfChange(change, requestId), options);
    if (outcome.kind === "refused") throw outcome.error;
    return outcome.response;
  }

  #checkAdd({ isLearner }: Member): void {
    const { members } = this.#options.replica.state;
    if (!isLearner && !isReadyToAddVoter(members)) throw new StoreError("MemberNotEnoughStarted");
    const voters = votersOf(members);
    // The new member counts as offline. A single-member cluster may always grow.
    if (voters.length !== 1 && this.#connected(voters) < majority(voters.length + 1)) {
      throw new StoreError("Unhealthy");
    }
  }

  #checkRemove(id: bigint): void {
    const { replica, isConnected } = this.#options;
    const { members } = replica.state;
    if (findMember(members, id)?.isLearner) return;
    if (!isReadyToRemoveVoter(members, id)) throw new StoreError("MemberNotEnoughStarted");
    // Removing an offline member doesn't reduce the active quorum.
    if (id !== replica.memberId && !isConnected(id, 0)) return;
    const voters = votersOf(members);
    if (this.#connected(voters) - 1 < majority(voters.length - 1)) throw new StoreError("Unhealthy");
  }

  #checkLearner(id: bigint): void {
    const { replica } = this.#options;
    const progress = replica.progress();
    const leader = progress.get(replica.memberId);
    if (replica.status.role !== "leader" || leader === undefined) throw new StoreError("NotLeader");
    const learner = progress.get(id);
    if (learner === undefined) throw new StoreError("MemberNotFound");
    if (learner.match < leader.match * LEARNER_READY_RATIO) throw new StoreError("LearnerNotReady");
  }

  /** Counts this member and those connected for at least {@link CONNECTED_MS_MIN}. */
  #connected(members: readonly Member[]): number {
    const { replica, isConnected } = this.#options;
    return members.filter(({ id }) => id === replica.memberId || isConnected(id, CONNECTED_MS_MIN)).length;
  }
}
