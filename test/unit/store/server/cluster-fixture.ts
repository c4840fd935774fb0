import { systemClock } from "../../../../base/async/clock.ts";
import type { ApplyOutcome } from "../../../../store/apply/types.ts";
import { bootstrapEntries } from "../../../../store/membership/bootstrap.ts";
import { toConfChange } from "../../../../store/membership/member-codec.ts";
import { votersOf } from "../../../../store/membership/quorum-rules.ts";
import { type Member, unstartedMember } from "../../../../store/membership/types.ts";
import { type ConfChange, encodeConfChange } from "../../../../store/raft/conf-change.ts";
import type { ProgressView } from "../../../../store/raft/progress.ts";
import type { RaftStatus } from "../../../../store/raft/types.ts";
import type { Replica } from "../../../../store/replica/replica.ts";
import { clusterService, type ForwardPromote } from "../../../../store/server/cluster/cluster-service.ts";
import { MemberChanges } from "../../../../store/server/cluster/member-changes.ts";
import { ResponseHeaders } from "../../../../store/server/rpc/response-header.ts";
import { StateFixture } from "../apply/state-fixture.ts";

export const CLUSTER = 0xc1n;

/** A started member: 1n is "m1", at http://m1:2380. */
export function started(id: bigint, isLearner = false): Member {
  const name = `m${id}`;
  return { ...unstartedMember(id, [`http://${name}:2380`], isLearner), name };
}

/** Member 1n with a real state machine and a fake replica that applies each proposal immediately. */
export class ClusterFixture {
  readonly fixture = new StateFixture();
  readonly proposed: string[] = [];
  readonly transfers: bigint[] = [];
  readonly replica: Replica;
  reads = 0;
  leader = 1n;
  connected = new Set<bigint>();
  /** How long each member has been connected. The default is forever. */
  readonly connectedMs = new Map<bigint, number>();
  progress = new Map<bigint, ProgressView>();
  forwardPromote: ForwardPromote = () => Promise.reject(new Error("unexpected call to the leader"));
  #requestId = 0n;

  constructor(members: readonly Member[]) {
    for (const entry of bootstrapEntries(votersOf(members))) this.fixture.applyEntry(entry);
    for (const member of members.filter(({ isLearner }) => isLearner)) {
      this.#apply(toConfChange({ kind: "add", member, learnersMax: members.length }, 0n));
    }
    this.connected = new Set(members.map(({ id }) => id));
    const self = this;
    this.replica = {
      clusterId: CLUSTER,
      memberId: 1n,
      state: this.fixture.state,
      get term() {
        return this.status.term;
      },
      get status(): RaftStatus {
        return statusOf(self.leader, self.fixture.state.appliedIndex);
      },
      propose: () => Promise.reject(new Error("only changes of the configuration are proposed here")),
      proposeConfChange: async (requestId, change) => {
        this.proposed.push(`${requestId} ${change.changes.map(({ kind, id }) => `${kind} ${id}`).join()}`);
        return this.#apply(change);
      },
      transferLeader: async (to) => void this.transfers.push(to),
      onLeadership: () => () => undefined,
      progress: () => this.progress,
      readIndex: async () => {
        this.reads += 1;
      },
      compacted: async () => undefined,
      nextRequestId: () => {
        this.#requestId += 1n;
        return this.#requestId;
      },
    };
  }

  #apply(change: ConfChange): ApplyOutcome {
    const index = this.fixture.log.length + 1;
    return this.fixture.applyEntry({ term: 2, index, kind: "confChange", data: encodeConfChange(change) });
  }

  /** Sets the match index of each member. */
  matches(of: Readonly<Record<string, number>>): void {
    const view = (match: number): ProgressView => ({
      state: "replicate",
      match,
      next: match + 1,
      pendingSnapshot: 0,
      recentActive: true,
      isPaused: false,
      isLearner: false,
      inflights: { count: 0, isFull: false },
    });
    this.progress = new Map(Object.entries(of).map(([id, match]) => [BigInt(id), view(match)]));
  }

  table(options: { readonly isStrict?: boolean; readonly learnersMax?: number } = {}) {
    const { isStrict = true, learnersMax = 1 } = options;
    const isConnected = (id: bigint, forMs: number) =>
      this.connected.has(id) && (this.connectedMs.get(id) ?? Number.POSITIVE_INFINITY) >= forMs;
    const changes = new MemberChanges({ replica: this.replica, isStrict, learnersMax, isConnected });
    return clusterService({
      replica: this.replica,
      headers: new ResponseHeaders(this.replica),
      changes,
      forwardPromote: (id, signal) => this.forwardPromote(id, signal),
      clock: systemClock,
    });
  }
}

function statusOf(leader: bigint, index: number): RaftStatus {
  return {
    id: 1n,
    role: leader === 1n ? "leader" : "follower",
    leader,
    term: 7,
    vote: leader,
    commit: index,
    applied: index,
    lastIndex: index,
    isLearner: false,
    transferee: 0n,
  };
}
