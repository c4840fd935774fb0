import assert from "node:assert/strict";
import type {
  ConfState,
  Entry,
  Message,
  ProposeOutcome,
  RaftLimits,
  RaftPolicy,
} from "../../../store/raft/types.ts";
import { type MemberDisk, RaftMember } from "./member.ts";

export const LIMITS: RaftLimits = {
  electionTicks: 10,
  heartbeatTicks: 1,
  uncommittedBytes: 100_000,
  appendBytes: 10_000,
  inflightMessages: 256,
  inflightBytes: 1_000_000,
  applyingBytes: 100_000,
  pendingReads: 100,
};

const POLICY: RaftPolicy = {
  preVote: true,
  checkQuorum: true,
  stepDownOnRemoval: true,
  validateConfChanges: true,
};

/** A member's initial persistent state. */
export interface DiskStart {
  /** The terms of its entries, starting at index 1. */
  readonly terms?: readonly number[];
  /** Defaults to the term of the last entry. */
  readonly term?: number;
  readonly vote?: bigint;
  readonly commit?: number;
}

export interface RaftNetworkOptions {
  readonly voters: readonly bigint[];
  readonly learners?: readonly bigint[];
  readonly limits?: Partial<RaftLimits>;
  readonly policy?: Partial<RaftPolicy>;
  readonly disks?: ReadonlyMap<bigint, DiskStart>;
}

/** "hold" delays the message until {@link RaftNetwork.release}. */
export type MessageAction = "deliver" | "drop" | "hold";

/** settle() fails after this many rounds. */
const ROUNDS_MAX = 10_000;

/**
 * Raft cores connected in memory, with deterministic delivery and ticks. Election timeouts are always the maximum, so
 * the test decides who campaigns. It asserts Election Safety and State Machine Safety (Raft paper, Figure 3) as it
 * runs.
 */
export class RaftNetwork {
  readonly members = new Map<bigint, RaftMember>();
  /** Every message sent, in order. */
  readonly sent: Message[] = [];
  readonly limits: RaftLimits;
  readonly policy: RaftPolicy;
  /** Decides what happens to each message on a link that is not cut. */
  actionFor: (message: Message) => MessageAction = () => "deliver";
  readonly #confState: ConfState;
  readonly #snapshots = new Map<number, readonly string[]>();
  readonly #appliedAt = new Map<number, string>();
  readonly #leaders = new Map<number, bigint>();
  readonly #cut = new Set<string>();
  #queue: Message[] = [];
  #held: Message[] = [];
  #ids = 0n;

  constructor(options: RaftNetworkOptions) {
    const { voters, learners = [], limits, policy, disks } = options;
    this.limits = { ...LIMITS, ...limits };
    this.policy = { ...POLICY, ...policy };
    this.#confState = { voters, votersOutgoing: [], learners, learnersNext: [], autoLeave: false };
    for (const id of [...voters, ...learners]) this.join(id, disks?.get(id));
  }

  /** Starts another member, with the network's initial configuration. */
  join(id: bigint, start: DiskStart = {}): RaftMember {
    const { limits, policy } = this;
    const random = { next: () => 0.999, uint64: () => ++this.#ids };
    const member = new RaftMember(id, diskOf(start, this.#confState), { limits, policy, random }, this.#link);
    this.members.set(id, member);
    return member;
  }

  member(id: bigint): RaftMember {
    const member = this.members.get(id);
    assert.ok(member, `member ${id} is in the network`);
    return member;
  }

  /** The leader with the highest term. */
  get leader(): RaftMember {
    const leaders = [...this.members.values()].filter(({ core }) => core.status.role === "leader");
    const [leader] = leaders.sort((a, b) => b.core.status.term - a.core.status.term);
    assert.ok(leader, "somebody leads");
    return leader;
  }

  /** Steps until the cluster is idle. */
  settle(): void {
    for (let round = 0; this.step(); round += 1) assert.ok(round < ROUNDS_MAX, "the network comes to rest");
  }

  /** Handles each member's Readys, then delivers the queued messages. Returns false if there was nothing to do. */
  step(): boolean {
    let isBusy = false;
    for (const member of this.members.values()) {
      while (member.work()) isBusy = true;
      this.#countLeader(member);
    }
    const queue = this.#queue;
    this.#queue = [];
    for (const message of queue) this.members.get(message.to)?.core.step(message);
    return isBusy || queue.length > 0;
  }

  /** Ticks the given members (all by default), and settles after each tick. */
  tick(count = 1, ids: readonly bigint[] = [...this.members.keys()]): void {
    for (let i = 0; i < count; i += 1) {
      for (const id of ids) this.member(id).core.tick();
      this.settle();
    }
  }

  /** Ticks the non-leaders until their leader lease expires, then makes a member campaign. */
  elect(id: bigint): RaftMember {
    this.settle();
    for (const { core } of this.members.values()) {
      if (core.status.role !== "leader") for (let i = 0; i < this.limits.electionTicks; i += 1) core.tick();
    }
    this.member(id).core.campaign();
    this.settle();
    return this.member(id);
  }

  propose(id: bigint, text: string): ProposeOutcome {
    return this.member(id).core.propose(Buffer.from(text));
  }

  /** Drops all messages between two members, in both directions. */
  cut(a: bigint, b: bigint): void {
    this.#cut.add(`${a} ${b}`).add(`${b} ${a}`);
  }

  isolate(id: bigint): void {
    for (const other of this.members.keys()) if (other !== id) this.cut(id, other);
  }

  /** Restores all links and resets `actionFor`. */
  heal(): void {
    this.#cut.clear();
    this.actionFor = () => "deliver";
  }

  /** Queues the held messages for the next step, and returns them. */
  release(): readonly Message[] {
    const held = this.#held;
    this.#held = [];
    this.#queue.push(...held);
    return held;
  }

  get held(): readonly Message[] {
    return this.#held;
  }

  /** The messages of one kind sent since the last {@link forgetSent}. */
  sentOf<Kind extends Message["kind"]>(
    kind: Kind,
    ends: { readonly from?: bigint; readonly to?: bigint } = {},
  ): Extract<Message, { readonly kind: Kind }>[] {
    const { from, to } = ends;
    return this.sent.filter(
      (message): message is Extract<Message, { readonly kind: Kind }> =>
        message.kind === kind &&
        (from === undefined || message.from === from) &&
        (to === undefined || message.to === to),
    );
  }

  forgetSent(): void {
    this.sent.length = 0;
  }

  readonly #link = {
    snapshots: this.#snapshots,
    send: (message: Message) => {
      this.sent.push(message);
      const action = this.#cut.has(`${message.from} ${message.to}`) ? "drop" : this.actionFor(message);
      if (action === "hold") this.#held.push(message);
      else if (action === "deliver") this.#queue.push(message);
    },
    appliedEntry: (member: RaftMember, { index, term, data }: Entry) => {
      const text = `${term} ${Buffer.from(data).toString("hex")}`;
      const known = this.#appliedAt.get(index);
      assert.equal(text, known ?? text, `member ${member.id} applies at index ${index} what others do`);
      this.#appliedAt.set(index, text);
    },
  };

  #countLeader({ id, core }: RaftMember): void {
    const { role, term } = core.status;
    if (role !== "leader") return;
    assert.equal(this.#leaders.get(term) ?? id, id, `term ${term} has one leader`);
    this.#leaders.set(term, id);
  }
}

/** Entries with these terms, starting at index 1. The data is `TERM:INDEX`. */
export function entriesOf(terms: readonly number[]): Entry[] {
  return terms.map((term, i) => ({
    term,
    index: i + 1,
    kind: "normal",
    data: Buffer.from(`${term}:${i + 1}`),
  }));
}

function diskOf({ terms = [], term, vote = 0n, commit = 0 }: DiskStart, confState: ConfState): MemberDisk {
  return {
    hardState: { term: term ?? terms.at(-1) ?? 0, vote, commit },
    compacted: { term: 0, index: 0 },
    entries: entriesOf(terms),
    applied: 0,
    confState,
    state: [],
  };
}
