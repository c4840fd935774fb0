import { type ConfChange, decodeConfChange, entersJoint, leavesJoint } from "./conf-change.ts";
import { enterJoint, type FreshProgress, leaveJoint, restoreConfig, simpleChange } from "./conf-changer.ts";
import { Inflights } from "./inflights.ts";
import { payloadSize, RaftLog } from "./log.ts";
import { Progress } from "./progress.ts";
import { type IndexedRead, ReadIndexQueue, type ReadRequest } from "./read-index.ts";
import { ProgressTracker, type TrackerState } from "./tracker.ts";
import {
  type AppendAccepted,
  type AppendMessage,
  type AppendRejected,
  type ConfState,
  type HeartbeatMessage,
  type HeartbeatResponse,
  type Message,
  NONE,
  type ProposedEntry,
  type ProposeMessage,
  type ProposeOutcome,
  type RaftOptions,
  type RaftStart,
  type ReadIndexMessage,
  type ReadState,
  type Role,
  type SnapshotMessage,
  type SnapshotMeta,
  type SoftState,
  type VoteMessage,
  type VoteResponse,
} from "./types.ts";

/** How many forwarded proposal ids the leader remembers for deduplication. Far more than can be in flight. */
const SEEN_PROPOSALS_MAX = 16_384;

/** Has no payload, so the limit on uncommitted bytes never drops it. */
const LEAVE_JOINT: ProposedEntry = { kind: "confChange", data: new Uint8Array(0) };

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

// ---- Message dispatch ----

/** Handles an incoming message: first its term (Raft §5.1), then its kind. */
export function step(raft: Raft, message: Message): void {
  // Drop responses from non-members, whose term could depose the leader. Accept their requests, because the local
  // configuration may be the outdated one.
  if (isResponse(message) && !raft.tracker.progress.has(message.from)) return;
  if (message.term < raft.term) handleStaleTerm(raft, message);
  else if (message.term === raft.term || handleHigherTerm(raft, message)) dispatch(raft, message);
}

function isResponse({ kind }: Message): boolean {
  switch (kind) {
    case "appendResponse":
    case "voteResponse":
    case "preVoteResponse":
    case "heartbeatResponse":
    case "readIndexResponse":
      return true;
    default:
      return false;
  }
}

/** Ignores a message from an earlier term, except where the sender needs to learn the current term. */
function handleStaleTerm(raft: Raft, message: Message): void {
  const { preVote, checkQuorum } = raft.options.policy;
  if (message.kind === "append" || message.kind === "heartbeat") {
    // With PreVote or CheckQuorum, this member's vote requests don't advance the others' terms, so it would be stuck
    // ahead of the leader. Respond with the higher term to make the leader step down.
    if (!preVote && !checkQuorum) return;
    raft.sendAfterPersist({ kind: "appendResponse", to: message.from, reject: false, index: 0 });
  } else if (message.kind === "preVote") {
    // Reject explicitly. Otherwise a member with the longer log and one with the higher term would deadlock.
    raft.sendAfterPersist({ kind: "preVoteResponse", to: message.from, reject: true });
  }
}

/** Becomes a follower in the message's term, with the exceptions below. Returns false to drop the message. */
function handleHigherTerm(raft: Raft, message: Message): boolean {
  const { kind, from, term } = message;
  if (kind === "vote" || kind === "preVote") {
    // Ignore vote requests while the leader is live, so a removed member can't disrupt it (thesis §4.2.3).
    const inLease = raft.leader !== NONE && raft.electionElapsed < raft.options.limits.electionTicks;
    if (raft.options.policy.checkQuorum && inLease && !message.isTransfer) return false;
  }
  // PreVote requests and grants don't advance the term (thesis §9.6). A rejection carries the voter's real term.
  if (kind === "preVote" || (kind === "preVoteResponse" && !message.reject)) return true;
  const isFromLeader = kind === "append" || kind === "heartbeat" || kind === "snapshot";
  raft.becomeFollower(term, isFromLeader ? from : NONE);
  return true;
}

function dispatch(raft: Raft, message: Message): void {
  const { kind } = message;
  switch (kind) {
    case "vote":
    case "preVote":
      handleVote(raft, message);
      break;
    case "voteResponse":
    case "preVoteResponse":
      if (raft.role === "candidate" || raft.role === "preCandidate") handleVoteResponse(raft, message);
      break;
    case "append":
    case "heartbeat":
    case "snapshot":
      // There is at most one leader per term (Raft §5.2), so a leader ignores these.
      if (raft.role !== "leader") handleLeaderMessage(raft, message);
      break;
    case "timeoutNow":
      if (raft.role === "follower") handleTimeoutNow(raft);
      break;
    case "readIndexResponse":
      if (raft.role !== "leader") raft.readStates.push({ index: message.index, context: message.context });
      break;
    case "appendResponse":
      if (raft.role === "leader") handleAppendResponse(raft, message);
      break;
    case "heartbeatResponse":
      if (raft.role === "leader") handleHeartbeatResponse(raft, message);
      break;
    case "propose":
      if (raft.role === "leader") handlePropose(raft, message);
      break;
    case "readIndex":
      if (raft.role === "leader") handleReadIndex(raft, message);
      break;
    case "transferLeader":
      if (raft.role === "leader") handleTransferLeader(raft, message.transferee);
      break;
    default:
      kind satisfies never;
  }
}

function handleLeaderMessage(raft: Raft, message: AppendMessage | HeartbeatMessage | SnapshotMessage): void {
  acceptLeader(raft, message.from);
  if (message.kind === "append") handleAppendEntries(raft, message);
  else if (message.kind === "heartbeat") handleHeartbeat(raft, message);
  else handleSnapshot(raft, message);
}

// ---- Leader election (Raft §5.2) ----

type CampaignKind = "preElection" | "election" | "transfer";

/** The tick of followers and candidates. */
export function tickElection(raft: Raft): void {
  raft.electionElapsed += 1;
  if (!raft.isPromotable) return;
  // A sole voter has no leader to wait for, so it skips the election timeout.
  const isSoleVoter = raft.role === "follower" && raft.tracker.isSingleton;
  if (!isSoleVoter && raft.electionElapsed < raft.randomizedElectionTimeout) return;
  if (isOwnVoteUnpersisted(raft)) return;
  raft.electionElapsed = 0;
  campaign(raft);
}

/** Starts an election, with a PreVote phase if enabled. A no-op if this member can't campaign. */
export function campaign(raft: Raft): void {
  hup(raft, raft.options.policy.preVote ? "preElection" : "election");
}

/** Leadership transfer (thesis §3.10). Skips PreVote, because the leader itself requested the election. */
function handleTimeoutNow(raft: Raft): void {
  hup(raft, "transfer");
}

/** Handles RequestVote or PreVote (Raft §5.2, §5.4.1). The message's term is at least the current term. */
function handleVote(raft: Raft, message: VoteMessage): void {
  const { from, last, kind } = message;
  const isFuturePreVote = kind === "preVote" && message.term > raft.term;
  const isUndecided = raft.vote === NONE && raft.leader === NONE;
  const response = kind === "vote" ? "voteResponse" : "preVoteResponse";
  // Learners vote too: a learner may have been promoted without having applied that change yet.
  if ((raft.vote === from || isUndecided || isFuturePreVote) && raft.log.isUpToDate(last)) {
    // Use the request's term. A pre-candidate would drop a response with an older term as stale.
    raft.sendAfterPersist({ kind: response, to: from, reject: false }, message.term);
    if (kind === "preVote") return;
    raft.electionElapsed = 0;
    raft.vote = from;
  } else {
    raft.sendAfterPersist({ kind: response, to: from, reject: true });
  }
}

function handleVoteResponse(raft: Raft, message: VoteResponse): void {
  const expected = raft.role === "preCandidate" ? "preVoteResponse" : "voteResponse";
  if (message.kind !== expected) return;
  raft.tracker.recordVote(message.from, !message.reject);
  switch (raft.tracker.tallyVotes().result) {
    case "won":
      if (raft.role === "preCandidate") startElection(raft, "election");
      else becomeLeader(raft);
      break;
    case "lost":
      raft.becomeFollower(raft.term, NONE);
      break;
    case "pending":
  }
}

function hup(raft: Raft, kind: CampaignKind): void {
  if (raft.role === "leader" || !raft.isPromotable) return;
  // A committed but unapplied configuration change may have changed the quorum.
  if (raft.log.hasUnapplied("confChange")) return;
  startElection(raft, kind);
}

function startElection(raft: Raft, kind: CampaignKind): void {
  if (kind === "preElection") requestPreVotes(raft);
  else requestVotes(raft, { isTransfer: kind === "transfer" });
}

/** Requests pre-votes for term + 1 without incrementing the current term (thesis §9.6). */
function requestPreVotes(raft: Raft): void {
  becomePreCandidate(raft);
  const term = raft.term + 1;
  const { last } = raft.log;
  for (const to of raft.tracker.voterIds()) {
    if (to === raft.id) raft.sendAfterPersist({ kind: "preVoteResponse", to, reject: false }, term);
    else raft.send({ kind: "preVote", to, last, isTransfer: false }, term);
  }
}

/**
 * Like the candidate's own vote, the requests wait until term, vote and log are persisted. Otherwise it could crash and
 * campaign in the same term again: with a shorter log but the votes granted to the longer one, or to lead a term in
 * which it has already sent entries.
 */
function requestVotes(raft: Raft, { isTransfer }: { readonly isTransfer: boolean }): void {
  becomeCandidate(raft);
  const { last } = raft.log;
  for (const to of raft.tracker.voterIds()) {
    if (to === raft.id) raft.sendAfterPersist({ kind: "voteResponse", to, reject: false });
    else raft.sendAfterPersist({ kind: "vote", to, last, isTransfer });
  }
}

function becomePreCandidate(raft: Raft): void {
  raft.tracker.resetVotes();
  raft.role = "preCandidate";
  raft.leader = NONE;
}

function becomeCandidate(raft: Raft): void {
  raft.reset(raft.term + 1);
  raft.role = "candidate";
  raft.vote = raft.id;
}

function becomeLeader(raft: Raft): void {
  raft.reset(raft.term);
  raft.role = "leader";
  raft.leader = raft.id;
  const own = raft.tracker.progress.get(raft.id);
  own?.becomeReplicate();
  if (own !== undefined) own.recentActive = true;
  // The uncommitted tail may hold a configuration change. Assume that it does, which is cheaper than a scan.
  raft.pendingConfIndex = raft.log.lastIndex;
  // Append a no-op: entries of earlier terms commit only through an entry of the current term (Raft §5.4.2).
  appendEntry(raft, { kind: "normal", data: new Uint8Array(0) });
  broadcastAppend(raft);
}

/**
 * True while a candidate waits for its disk. If the disk is slower than the election timeout, restarting the election
 * would only increment the term forever.
 */
function isOwnVoteUnpersisted(raft: Raft): boolean {
  return (raft.role === "candidate" || raft.role === "preCandidate") && !raft.tracker.votes.has(raft.id);
}

// ---- Log replication: the follower (Raft §5.3, §7) ----

/** Handles contact from the current leader: a candidate steps down, and the election timer restarts. */
function acceptLeader(raft: Raft, leader: bigint): void {
  if (raft.role !== "follower") raft.becomeFollower(raft.term, leader);
  raft.electionElapsed = 0;
  raft.leader = leader;
}

function handleAppendEntries(raft: Raft, { from, prev, entries, commit }: AppendMessage): void {
  const { log } = raft;
  if (prev.index < log.committed) {
    raft.sendAfterPersist({ kind: "appendResponse", to: from, reject: false, index: log.committed });
    return;
  }
  const index = log.maybeAppend(prev, entries);
  if (index !== undefined) {
    // Figure 2: min(leaderCommit, index of last new entry). Later entries may conflict with the leader's.
    log.commitTo(Math.min(commit, index));
    raft.sendAfterPersist({ kind: "appendResponse", to: from, reject: false, index });
    return;
  }
  // The leader's terms up to `prev` are at most prev.term, so local entries with a higher term can't match.
  const hint = log.findConflictByTerm(Math.min(prev.index, log.lastIndex), prev.term);
  raft.sendAfterPersist({ kind: "appendResponse", to: from, reject: true, index: prev.index, hint });
}

function handleHeartbeat(raft: Raft, { from, commit, readPosition }: HeartbeatMessage): void {
  raft.log.commitTo(commit);
  raft.send({ kind: "heartbeatResponse", to: from, readPosition });
}

function handleSnapshot(raft: Raft, { from, snapshot }: SnapshotMessage): void {
  const isRestored = restore(raft, snapshot);
  const index = isRestored ? raft.log.lastIndex : raft.log.committed;
  raft.sendAfterPersist({ kind: "appendResponse", to: from, reject: false, index });
}

/** Resets the tracker to `confState`, at startup or from a snapshot. */
export function restoreConfState(raft: Raft, confState: ConfState): void {
  raft.tracker = new ProgressTracker();
  switchToConfig(raft, restoreConfig(confState, raft.freshProgress));
}

/** InstallSnapshot (Raft §7). Returns false if the snapshot isn't needed or doesn't include this member. */
function restore(raft: Raft, snapshot: SnapshotMeta): boolean {
  const { log } = raft;
  if (snapshot.index <= log.committed) return false;
  const { voters, votersOutgoing, learners } = snapshot.confState;
  if (![...voters, ...votersOutgoing, ...learners].includes(raft.id)) return false;
  if (log.matchTerm(snapshot)) {
    // The log already has these entries, and applying them is cheaper than installing the snapshot.
    log.commitTo(snapshot.index);
    return false;
  }
  log.restore(snapshot);
  restoreConfState(raft, snapshot.confState);
  return true;
}

// ---- Proposals ----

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
function handlePropose(raft: Raft, { id, entry }: ProposeMessage): void {
  if (raft.seenProposals.has(id) || propose(raft, entry) !== "accepted") return;
  raft.seenProposals.add(id);
  if (raft.seenProposals.size <= SEEN_PROPOSALS_MAX) return;
  for (const oldest of raft.seenProposals) {
    raft.seenProposals.delete(oldest);
    return;
  }
}

// ---- Log replication: the leader (Raft §5.3, §5.4) ----

export function tickHeartbeat(raft: Raft): void {
  const { electionTicks, heartbeatTicks } = raft.options.limits;
  raft.heartbeatElapsed += 1;
  raft.electionElapsed += 1;
  if (raft.electionElapsed >= electionTicks) {
    raft.electionElapsed = 0;
    if (raft.options.policy.checkQuorum) checkQuorum(raft);
    // Abort a leadership transfer that hasn't finished within an election timeout.
    raft.transferee = NONE;
  }
  if (raft.role !== "leader" || raft.heartbeatElapsed < heartbeatTicks) return;
  raft.heartbeatElapsed = 0;
  broadcastHeartbeat(raft);
}

/** Appends a proposal and replicates it, or returns the reason for dropping it. */
function proposeAsLeader(raft: Raft, entry: ProposedEntry): ProposeOutcome {
  if (!raft.tracker.progress.has(raft.id)) return "removed";
  if (raft.transferee !== NONE) return "transferring";
  const { length } = entry.data;
  // Followers can commit entries while the local disk stalls, so limit the unstable bytes too.
  const waitingBytes = Math.max(raft.uncommittedBytes, raft.log.unstableBytes);
  const isTooMany = waitingBytes + length > raft.options.limits.uncommittedBytes;
  // Never drop an empty entry: it is a new leader's no-op, or leaves a joint configuration.
  if (isTooMany && waitingBytes > 0 && length > 0) return "tooManyUncommitted";
  addToLog(raft, entry);
  raft.hasBatchedProposals = true;
  if (raft.options.policy.batchProposals !== true) flushProposals(raft);
  return "accepted";
}

/** Replicates the batched proposals. Entries that don't fit in one append go out after the follower responds. */
export function flushProposals(raft: Raft): void {
  if (!raft.hasBatchedProposals) return;
  raft.hasBatchedProposals = false;
  acknowledgeSelf(raft);
  broadcastAppend(raft);
}

/** Appends to the leader's log without broadcasting. */
function appendEntry(raft: Raft, entry: ProposedEntry): void {
  addToLog(raft, entry);
  acknowledgeSelf(raft);
}

function handleAppendResponse(raft: Raft, message: AppendAccepted | AppendRejected): void {
  const progress = raft.tracker.progress.get(message.from);
  if (progress === undefined) return;
  progress.recentActive = true;
  if (message.reject) handleAppendRejected(raft, message);
  else handleAppendAccepted(raft, message);
}

function handleHeartbeatResponse(raft: Raft, { from, readPosition }: HeartbeatResponse): void {
  const progress = raft.tracker.progress.get(from);
  if (progress === undefined) return;
  progress.recentActive = true;
  progress.appendFlowPaused = false;
  // In-flight appends may have been lost. The response to another append reveals that.
  if (progress.match < raft.log.lastIndex || progress.state === "probe") sendAppend(raft, from);
  if (readPosition === 0) return;
  raft.reads.acknowledge(from, readPosition);
  respondToConfirmedReads(raft);
}

export function handleUnreachable(raft: Raft, id: bigint): void {
  const progress = raft.tracker.progress.get(id);
  // Pipelined appends were probably lost.
  if (progress?.state === "replicate") progress.becomeProbe();
}

export function handleSnapshotReport(raft: Raft, id: bigint, outcome: "delivered" | "failed"): void {
  const progress = raft.tracker.progress.get(id);
  if (progress?.state !== "snapshot") return;
  if (outcome === "failed") progress.pendingSnapshot = 0;
  progress.becomeProbe();
  // On success, wait for the follower's append response. On failure, retry after the next heartbeat response.
  progress.appendFlowPaused = true;
}

/** Brings the transferee's log up to date, then sends it TimeoutNow (thesis §3.10). */
export function handleTransferLeader(raft: Raft, transferee: bigint): void {
  const progress = raft.tracker.progress.get(transferee);
  if (progress === undefined || progress.isLearner || raft.transferee === transferee) return;
  raft.transferee = NONE;
  if (transferee === raft.id) return;
  raft.electionElapsed = 0;
  raft.transferee = transferee;
  if (progress.match === raft.log.lastIndex) raft.send({ kind: "timeoutNow", to: transferee });
  else sendAppend(raft, transferee);
}

/** Advances the commit index to the quorum's match index. If it returns true, the caller should broadcast. */
function maybeCommit(raft: Raft): boolean {
  const { log } = raft;
  const before = log.committed;
  const index = raft.tracker.committed();
  // Only entries of the current term are committed by counting replicas (Raft §5.4.2).
  if (index <= before || log.term(index) !== raft.term) return false;
  log.commitTo(index);
  // Clamp at 0, because entries of earlier terms were never added to uncommittedBytes.
  raft.uncommittedBytes = Math.max(0, raft.uncommittedBytes - log.dataBytes(before, index));
  return true;
}

function addToLog(raft: Raft, { kind, data }: ProposedEntry): void {
  raft.uncommittedBytes += data.length;
  raft.log.push({ term: raft.term, index: raft.log.lastIndex + 1, kind, data });
}

/** Like a follower, the leader acknowledges its entries only after it has persisted them. */
function acknowledgeSelf(raft: Raft): void {
  raft.sendAfterPersist({ kind: "appendResponse", to: raft.id, reject: false, index: raft.log.lastIndex });
}

/** Backs off `next` after a rejected append. The hint skips whole terms that can't match (Raft §5.3). */
function handleAppendRejected(raft: Raft, { from, index, hint }: AppendRejected): void {
  const progress = raft.tracker.progress.get(from);
  if (progress === undefined) return;
  const match = hint.term > 0 ? raft.log.findConflictByTerm(hint.index, hint.term).index : hint.index;
  if (!progress.maybeDecrementTo(index, match)) return;
  if (progress.state === "replicate") progress.becomeProbe();
  sendAppend(raft, from);
}

function handleAppendAccepted(raft: Raft, { from, index }: AppendAccepted): void {
  const { log } = raft;
  const progress = raft.tracker.progress.get(from);
  if (progress === undefined) return;
  const isUpdated = progress.maybeUpdate(index) || (progress.match === index && progress.state === "probe");
  if (!isUpdated) return;
  if (progress.state === "probe") {
    progress.becomeReplicate();
  } else if (progress.state === "replicate") {
    progress.inflights.freeTo(index);
  } else if (progress.match >= log.compacted.index) {
    // The follower can continue from the log, regardless of which snapshot got it there.
    progress.becomeProbe();
    progress.becomeReplicate();
  }
  if (maybeCommit(raft)) {
    releasePostponedReads(raft);
    broadcastAppend(raft);
  } else if (from !== raft.id && progress.canBumpCommit(log.committed)) {
    sendAppend(raft, from);
  }
  if (from !== raft.id) while (sendAppend(raft, from, { sendIfEmpty: false }));
  if (from === raft.transferee && progress.match === log.lastIndex) {
    raft.send({ kind: "timeoutNow", to: from });
  }
}

/** Steps down if no quorum has responded within an election timeout (thesis §6.2). */
function checkQuorum(raft: Raft): void {
  if (!raft.tracker.quorumActive()) raft.becomeFollower(raft.term, NONE);
  for (const [id, progress] of raft.tracker.progress) if (id !== raft.id) progress.recentActive = false;
}

/** Sends an append, possibly empty, to every follower that isn't paused. */
export function broadcastAppend(raft: Raft): void {
  const { progress } = raft.tracker;
  if (progress.size === 1 && progress.has(raft.id)) return;
  for (const id of raft.tracker.ids()) if (id !== raft.id) sendAppend(raft, id);
}

/** Like broadcastAppend, but skips followers that have no entries to receive. */
function broadcastPendingEntries(raft: Raft): void {
  for (const id of raft.tracker.ids()) if (id !== raft.id) sendAppend(raft, id, { sendIfEmpty: false });
}

function broadcastHeartbeat(raft: Raft): void {
  for (const id of raft.tracker.ids()) if (id !== raft.id) sendHeartbeat(raft, id);
}

/**
 * Sends the entries starting at the follower's `next`, or a snapshot if they are compacted. Returns whether a message
 * was sent.
 */
function sendAppend(raft: Raft, to: bigint, { sendIfEmpty } = { sendIfEmpty: true }): boolean {
  const progress = raft.tracker.progress.get(to);
  if (progress === undefined || progress.isPaused) return false;
  const { log } = raft;
  const previous = progress.next - 1;
  const term = log.term(previous);
  if (term === undefined) return sendSnapshot(raft, to);
  // Send an empty append even if the window is full. Otherwise losing all in-flight appends would stall replication.
  const isFull = progress.state === "replicate" && progress.inflights.isFull;
  const entries = isFull ? [] : log.entriesFrom(progress.next, raft.options.limits.appendBytes);
  if (entries.length === 0 && !sendIfEmpty) return false;
  raft.send({ kind: "append", to, prev: { term, index: previous }, entries, commit: log.committed });
  progress.sentEntries(entries.length, payloadSize(entries));
  progress.sentCommit(log.committed);
  return true;
}

/** Skips inactive followers, because snapshots are expensive. */
function sendSnapshot(raft: Raft, to: bigint): boolean {
  const progress = raft.tracker.progress.get(to);
  if (progress === undefined || !progress.recentActive) return false;
  const snapshot = raft.options.snapshot();
  if (snapshot === undefined) return false;
  progress.becomeSnapshot(snapshot.index);
  raft.send({ kind: "snapshot", to, snapshot });
  return true;
}

/** Caps the commit index at `match`, because the follower's log may diverge after that. */
function sendHeartbeat(raft: Raft, to: bigint): void {
  const progress = raft.tracker.progress.get(to);
  if (progress === undefined) return;
  const commit = Math.min(progress.match, raft.log.committed);
  raft.send({ kind: "heartbeat", to, commit, readPosition: raft.reads.position });
  progress.sentCommit(commit);
}

// ---- Linearizable reads (thesis §6.4) ----

/** Queues a ReadIndex request on the leader (thesis §6.4). Returns false if the queue is full. */
export function addReadRequest(raft: Raft, request: ReadRequest): boolean {
  if (raft.reads.isFull) return false;
  const commit = raft.commitInCurrentTerm;
  raft.reads.add(request, commit);
  if (commit !== undefined) confirmReads(raft);
  return true;
}

/** Drops the request if the queue is full. The follower retries. */
function handleReadIndex(raft: Raft, { from, context }: ReadIndexMessage): void {
  addReadRequest(raft, { from, context });
}

/** Starts confirming the reads that were waiting for the first commit in this term. */
function releasePostponedReads(raft: Raft): void {
  const commit = raft.commitInCurrentTerm;
  if (commit === undefined || !raft.reads.hasPostponed) return;
  raft.reads.releasePostponed(commit);
  confirmReads(raft);
}

function respondToConfirmedReads(raft: Raft): void {
  for (const read of raft.reads.takeConfirmed(raft.tracker.config.voters)) respondToRead(raft, read);
}

/** Counts the leader's own acknowledgement, and sends heartbeats unless that is already a quorum. */
function confirmReads(raft: Raft): void {
  raft.reads.acknowledge(raft.id, raft.reads.position);
  respondToConfirmedReads(raft);
  if (raft.reads.position > 0) broadcastHeartbeat(raft);
}

function respondToRead(raft: Raft, { from, context, index }: IndexedRead): void {
  if (from === raft.id) raft.readStates.push({ index, context });
  else raft.send({ kind: "readIndexResponse", to: from, context, index });
}

// ---- Membership changes (thesis §4) ----

/**
 * Allows one unapplied configuration change at a time (thesis §4.1). As in etcd, a change that isn't allowed is
 * replaced with a no-op entry.
 */
function proposeConfChangeAsLeader(raft: Raft, entry: ProposedEntry): ProposeOutcome {
  const index = raft.log.lastIndex + 1;
  const isAllowed =
    !raft.options.policy.validateConfChanges || isConfChangeAllowed(raft, decodeConfChange(entry.data));
  const outcome = proposeAsLeader(raft, isAllowed ? entry : { kind: "normal", data: new Uint8Array(0) });
  if (isAllowed && outcome === "accepted") raft.pendingConfIndex = index;
  return outcome;
}

/** Applies a committed change. Throws CodedError ECONFCHANGE if it is invalid for the current configuration. */
export function applyConfChange(raft: Raft, change: ConfChange): ConfState {
  const { config, progress } = raft.tracker;
  const current = { config, progress, fresh: raft.freshProgress };
  const joint = entersJoint(change);
  const next = leavesJoint(change)
    ? leaveJoint(current)
    : joint !== undefined
      ? enterJoint(current, joint, change.changes)
      : simpleChange(current, change.changes);
  return switchToConfig(raft, next);
}

/** Installs a configuration. On the leader, also reacts to the new quorum. */
function switchToConfig(raft: Raft, { config, progress }: TrackerState): ConfState {
  raft.tracker.config = config;
  raft.tracker.progress = progress;
  const confState = raft.tracker.confState();
  if (raft.role !== "leader") return confState;
  const own = progress.get(raft.id);
  if (own === undefined || own.isLearner) {
    if (raft.options.policy.stepDownOnRemoval) raft.becomeFollower(raft.term, NONE);
    return confState;
  }
  if (confState.voters.length === 0) return confState;
  // A smaller quorum may commit more entries. Otherwise probe new members without waiting for a heartbeat.
  if (maybeCommit(raft)) broadcastAppend(raft);
  else broadcastPendingEntries(raft);
  // The new quorum may already have confirmed reads, and a sole voter gets no heartbeat response to trigger this.
  respondToConfirmedReads(raft);
  if (!raft.tracker.voterIds().includes(raft.transferee)) raft.transferee = NONE;
  return confState;
}

/** Proposes to leave an auto-leave joint configuration once the leader has applied the entry that entered it. */
export function maybeLeaveJoint(raft: Raft): void {
  const isDue = raft.tracker.config.autoLeave && raft.log.applied >= raft.pendingConfIndex;
  if (isDue && raft.role === "leader") proposeConfChangeAsLeader(raft, LEAVE_JOINT);
}

function isConfChangeAllowed(raft: Raft, change: ConfChange): boolean {
  if (raft.pendingConfIndex > raft.log.applied) return false;
  const isJoint = raft.tracker.config.voters.outgoing.size > 0;
  return isJoint === (change.changes.length === 0);
}
