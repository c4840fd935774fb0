import type { FreshProgress } from "./conf-changer.ts";
import { Inflights } from "./inflights.ts";
import { RaftLog } from "./log.ts";
import type { Message } from "./message.ts";
import { Progress } from "./progress.ts";
import { ReadIndexQueue } from "./read-index.ts";
import { ProgressTracker } from "./tracker.ts";
import {
  NONE,
  type RaftOptions,
  type RaftStart,
  type ReadState,
  type Role,
  type SoftState,
} from "./types.ts";

type WithoutSender<Kind extends Message> = Kind extends Message ? Omit<Kind, "from" | "term"> : never;

/** A message without `from` and `term`, which are filled in when it is sent. */
export type OutgoingMessage = WithoutSender<Message>;

/**
 * The Raft state of one member (figure 2 of the paper; etcd's `raft` struct) and its outgoing messages. The functions
 * below implement the protocol on it, starting with {@link step}. RawNode is the public interface.
 *
 * "Raft §n" cites Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm" (extended version).
 * "Thesis §n" cites Ongaro, "Consensus: Bridging Theory and Practice".
 */
export class Raft {
  readonly id: bigint;
  readonly options: RaftOptions;
  readonly log: RaftLog;
  readonly reads: ReadIndexQueue;
  tracker: ProgressTracker;

  role: Role = "follower";
  leader = NONE;
  term: number;
  vote: bigint;

  /** Ticks since the last contact with the leader or, on the leader, since the last quorum check. */
  electionElapsed = 0;
  heartbeatElapsed = 0;
  /** In ticks, in [electionTicks, 2 * electionTicks). Redrawn by every reset(). */
  randomizedElectionTimeout = 0;

  /** The target of the leadership transfer in progress. */
  transferee = NONE;
  /** A configuration change can be proposed only after this index is applied. */
  pendingConfIndex = 0;
  /** Payload bytes that this leader has appended but not yet committed. */
  uncommittedBytes = 0;
  /** Whether the leader has appended proposals that it hasn't broadcast yet. */
  hasBatchedProposals = false;
  /** Ids of the forwarded proposals appended in this term, oldest first. */
  readonly seenProposals = new Set<bigint>();

  readStates: ReadState[] = [];
  /** Can be sent immediately. */
  messages: Message[] = [];
  /** Can be sent only after the current state is persisted (etcd msgsAfterAppend). */
  messagesAfterPersist: Message[] = [];

  constructor(start: RaftStart, options: RaftOptions) {
    const { limits } = options;
    this.id = start.id;
    this.options = options;
    this.term = start.hardState.term;
    this.vote = start.hardState.vote;
    this.log = new RaftLog({ ...start, commit: start.hardState.commit, applyingBytes: limits.applyingBytes });
    this.reads = new ReadIndexQueue(limits.pendingReads);
    this.tracker = new ProgressTracker();
    this.resetRandomizedElectionTimeout();
  }

  get softState(): SoftState {
    return { role: this.role, leader: this.leader, term: this.term };
  }

  get isLearner(): boolean {
    const { learners } = this.tracker.config;
    return learners.has(this.id);
  }

  /** Whether this member can become leader: it is a voter and has no pending snapshot. */
  get isPromotable(): boolean {
    const own = this.tracker.progress.get(this.id);
    return own !== undefined && !own.isLearner && !this.log.hasSnapshot;
  }

  /** The commit index, or undefined until an entry of this term commits. Before that it may be stale (thesis §6.4). */
  get commitInCurrentTerm(): number | undefined {
    const { committed } = this.log;
    return this.log.term(committed) === this.term ? committed : undefined;
  }

  /** Queues a message for the next Ready. Only PreVote requests override `term`. */
  send(message: OutgoingMessage, term = this.term): void {
    this.messages.push({ ...message, from: this.id, term } as Message);
  }

  /** Queues a message that depends on the current hard state and log being durable, such as a vote or an ack. */
  sendAfterPersist(message: OutgoingMessage, term = this.term): void {
    this.messagesAfterPersist.push({ ...message, from: this.id, term } as Message);
  }

  becomeFollower(term: number, leader: bigint): void {
    this.reset(term);
    this.role = "follower";
    this.leader = leader;
  }

  /** Resets the volatile state on a change of term or role. */
  reset(term: number): void {
    if (this.term !== term) {
      this.term = term;
      this.vote = NONE;
    }
    this.leader = NONE;
    this.electionElapsed = 0;
    this.heartbeatElapsed = 0;
    this.resetRandomizedElectionTimeout();
    this.transferee = NONE;
    this.pendingConfIndex = 0;
    this.uncommittedBytes = 0;
    this.hasBatchedProposals = false;
    this.seenProposals.clear();
    this.reads.clear();
    this.tracker.resetVotes();
    this.#resetProgress();
  }

  get freshProgress(): FreshProgress {
    const { inflightMessages: messages, inflightBytes: bytes } = this.options.limits;
    return { lastIndex: this.log.lastIndex, inflights: { messages, bytes } };
  }

  #resetProgress(): void {
    const { lastIndex, inflights } = this.freshProgress;
    for (const [id, { isLearner }] of this.tracker.progress) {
      const match = id === this.id ? lastIndex : 0;
      const start = { match, next: lastIndex + 1, isLearner, recentActive: false };
      this.tracker.progress.set(id, new Progress({ ...start, inflights: new Inflights(inflights) }));
    }
  }

  /** Randomized timeouts make split votes rare (Raft §5.2). */
  resetRandomizedElectionTimeout(): void {
    const { electionTicks } = this.options.limits;
    this.randomizedElectionTimeout = electionTicks + Math.floor(this.options.random.next() * electionTicks);
  }
}
