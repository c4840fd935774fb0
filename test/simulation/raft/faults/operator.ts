import type { Member } from "../../../../store/membership/types.ts";
import {
  MemberAddRequest,
  MemberAddResponse,
  MemberListRequest,
  MemberListResponse,
  type Member as MemberMessage,
  MemberPromoteRequest,
  MemberRemoveRequest,
} from "../../../../store/proto/gen/rpc.ts";
import type { SimCluster } from "../cluster/sim-cluster.ts";
import type { Caller, CallResult } from "../runtime/caller.ts";
import type { MessageLog } from "../runtime/message-log.ts";
import type { SplittableRng } from "../runtime/splittable-rng.ts";

const CLUSTER = "/etcdserverpb.Cluster/";
const TIMEOUT_MS = 5000;
const MEMBERS_MAX = 5;
/**
 * Members are removed only from clusters with at least this many voters. With two, if the removed member exits before
 * the other learns of the commit, the survivor never regains quorum (see doc.go in etcd-io/raft).
 */
const VOTERS_MIN = 3;
/** How often the operator checks whether it should stop. */
const POLL_MS = 500;

export interface OperatorOptions {
  readonly cluster: SimCluster;
  readonly caller: Caller;
  readonly rng: SplittableRng;
  readonly log: MessageLog;
  /** Typical time between membership changes. */
  readonly pauseMs: number;
  readonly onViolation: (violation: unknown) => void;
}

/**
 * Changes the membership as a human operator would: adds and starts members, promotes learners, removes members, and
 * replaces one that lost its disk. It learns the outcome of a timed-out call from the member list.
 */
export class Operator {
  readonly #options: OperatorOptions;
  /** Members that lost their disk and must be removed. */
  readonly #lost = new Set<bigint>();
  #isStopped = false;
  #isSettled = true;
  #added = 0;
  changes = 0;

  constructor(options: OperatorOptions) {
    this.#options = options;
  }

  start(): void {
    this.#isSettled = false;
    this.#run().catch(this.#options.onViolation);
  }

  /** Starts no new changes, but completes those in progress. */
  stop(): void {
    this.#isStopped = true;
  }

  /** True if the machines match the member list, and no member has lost its disk. */
  get isSettled(): boolean {
    return this.#isSettled;
  }

  async #run(): Promise<void> {
    const { caller, rng, pauseMs } = this.#options;
    while (!this.#isStopped || !this.#isSettled) {
      const nextMs = caller.process.nowMs + rng.longTail(pauseMs);
      do await caller.process.delay(POLL_MS);
      while (!this.#isStopped && caller.process.nowMs < nextMs);
      const members = await this.#list({ linearizable: true });
      if (members === undefined) {
        // An add may have committed despite its error, and the cluster may need the new voter for quorum.
        this.#startMissing((await this.#list({ linearizable: false })) ?? []);
        continue;
      }
      this.#isSettled = this.#reconcile(members);
      const [lost] = [...this.#lost].filter((id) => members.some(({ ID }) => ID === id));
      if (lost !== undefined) await this.#remove(lost);
      else if (!this.#isStopped) await this.#change(members);
    }
  }

  async #change(members: readonly MemberMessage[]): Promise<void> {
    const { rng } = this.#options;
    const learner = members.find(({ isLearner }) => isLearner);
    const voters = members.filter(({ isLearner }) => !isLearner);
    const one = rng.pick(voters).ID;
    if (learner !== undefined) await (rng.chance(0.8) ? this.#promote(learner.ID) : this.#remove(learner.ID));
    else if (members.length < MEMBERS_MAX && rng.chance(members.length < 3 ? 0.9 : 0.4)) await this.#add();
    else if (voters.length < VOTERS_MIN) return;
    else if (rng.chance(0.5)) this.#loseDisk(one);
    else await this.#remove(one);
  }

  /** Gives each member a machine, and retires the machines of removed members. Returns true if they match. */
  #reconcile(members: readonly MemberMessage[]): boolean {
    const { cluster, rng } = this.#options;
    const ids = members.map(({ ID }) => ID);
    this.#startMissing(members);
    for (const id of cluster.ids()) {
      if (ids.includes(id)) continue;
      cluster.external.after(this.#isStopped ? 0 : rng.longTail(1000), () => cluster.retire(id));
    }
    for (const id of [...this.#lost]) if (!ids.includes(id)) this.#lost.delete(id);
    return this.#lost.size === 0 && cluster.ids().every((id) => ids.includes(id));
  }

  #startMissing(members: readonly MemberMessage[]): void {
    const { cluster, log } = this.#options;
    for (const { ID: id } of members) {
      if (cluster.machines.has(id)) continue;
      log.note(`${id.toString(16)} is a member, and gets a machine`);
      cluster.join(id, members.map(fromMessage));
    }
  }

  async #list(how: { readonly linearizable: boolean }): Promise<readonly MemberMessage[] | undefined> {
    const result = await this.#call("MemberList", MemberListRequest.encode(how).finish());
    if (result.kind === "error") return undefined;
    return MemberListResponse.decode(Buffer.from(result.bytes)).members;
  }

  async #add(): Promise<void> {
    const { cluster, rng } = this.#options;
    this.#added += 1;
    this.#isSettled = false;
    const peerURLs = [`http://new${this.#added}:2380`];
    const request = MemberAddRequest.encode({ peerURLs, isLearner: rng.chance(0.6) }).finish();
    const result = await this.#call("MemberAdd", request);
    this.#note("add", peerURLs.join(), result);
    if (result.kind === "error") return;
    const { member, members } = MemberAddResponse.decode(Buffer.from(result.bytes));
    if (member !== undefined) cluster.join(member.ID, members.map(fromMessage));
  }

  async #promote(id: bigint): Promise<void> {
    const result = await this.#call("MemberPromote", MemberPromoteRequest.encode({ ID: id }).finish());
    this.#note("promote", id.toString(16), result);
  }

  async #remove(id: bigint): Promise<void> {
    this.#isSettled = false;
    const result = await this.#call("MemberRemove", MemberRemoveRequest.encode({ ID: id }).finish());
    this.#note("remove", id.toString(16), result);
  }

  /** Loses only one disk at a time, so that no committed entry is lost. */
  #loseDisk(id: bigint): void {
    const { cluster, log } = this.#options;
    if (this.#lost.size > 0 || !cluster.ids().includes(id)) return;
    log.note(`${id.toString(16)} loses its disk`);
    this.#lost.add(id);
    this.#isSettled = false;
    cluster.retire(id);
  }

  #call(method: string, request: Uint8Array): Promise<CallResult> {
    const { cluster, caller, rng } = this.#options;
    return caller.call(rng.pick(cluster.endpoints()), CLUSTER + method, request, {
      timeoutMs: TIMEOUT_MS,
    });
  }

  #note(what: string, whom: string, result: CallResult): void {
    if (result.kind === "response") this.changes += 1;
    const outcome = result.kind === "response" ? "done" : result.code;
    this.#options.log.note(`operator: ${what} ${whom}: ${outcome}`);
  }
}

function fromMessage({ ID, name, peerURLs, clientURLs, isLearner }: MemberMessage): Member {
  return { id: ID, name, peerUrls: peerURLs, clientUrls: clientURLs, isLearner };
}
