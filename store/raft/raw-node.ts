import { invariant } from "../../base/invariant.ts";
import { type ConfChange, encodeConfChange } from "./conf-change.ts";
import type { ProgressView } from "./progress.ts";
import {
  addReadRequest,
  applyConfChange,
  campaign,
  flushProposals,
  handleSnapshotReport,
  handleTransferLeader,
  handleUnreachable,
  maybeLeaveJoint,
  propose,
  Raft,
  restoreConfState,
  step,
  tickElection,
  tickHeartbeat,
} from "./raft.ts";
import {
  type ConfState,
  type HardState,
  type KeptEntries,
  type Message,
  NONE,
  type ProposeOutcome,
  type RaftCore,
  type RaftOptions,
  type RaftStart,
  type RaftStatus,
  type Ready,
  type SoftState,
  type Write,
} from "./types.ts";

/**
 * The public interface of the Raft core (etcd's RawNode with AsyncStorageWrites). It is deterministic and does no I/O:
 * the driver feeds it ticks, messages and proposals, and carries out the work that {@link ready} returns. A member's
 * own vote or acknowledgement counts only after it is persisted.
 */
export class RawNode implements RaftCore {
  readonly #raft: Raft;
  /** The last hard state submitted to storage. */
  #prevHardState: HardState;
  readonly #outstanding: Write[] = [];
  #prevSoftState: SoftState;

  constructor(start: RaftStart, options: RaftOptions) {
    const raft = new Raft(start, options);
    this.#raft = raft;
    restoreConfState(raft, start.confState);
    this.#prevHardState = start.hardState;
    this.#prevSoftState = raft.softState;
    // Check only entries, not the compacted term: a member restored from a snapshot without a log starts at term 0.
    const last = start.entries.at(-1)?.term ?? 0;
    invariant(last <= raft.term, `last entry's term ${last} ≤ own ${raft.term}`);
  }

  tick(): void {
    if (this.#raft.role === "leader") {
      tickHeartbeat(this.#raft);
      // Retry: an aborted leadership transfer may have blocked this, and no further entry may come to trigger it.
      maybeLeaveJoint(this.#raft);
    } else {
      tickElection(this.#raft);
    }
  }

  step(message: Message): void {
    step(this.#raft, message);
  }

  campaign(): void {
    campaign(this.#raft);
  }

  propose(data: Uint8Array): ProposeOutcome {
    return propose(this.#raft, { kind: "normal", data });
  }

  proposeConfChange(change: ConfChange): ProposeOutcome {
    return propose(this.#raft, { kind: "confChange", data: encodeConfChange(change) });
  }

  applyConfChange(change: ConfChange): ConfState {
    return applyConfChange(this.#raft, change);
  }

  readIndex(context: bigint): "accepted" | "noLeader" | "tooMany" {
    const raft = this.#raft;
    if (raft.role === "leader")
      return addReadRequest(raft, { from: raft.id, context }) ? "accepted" : "tooMany";
    if (raft.leader === NONE) return "noLeader";
    raft.send({ kind: "readIndex", to: raft.leader, context });
    return "accepted";
  }

  transferLeader(transferee: bigint): void {
    const raft = this.#raft;
    if (raft.role === "leader") handleTransferLeader(raft, transferee);
    else if (raft.leader !== NONE) raft.send({ kind: "transferLeader", to: raft.leader, transferee });
  }

  reportUnreachable(id: bigint): void {
    if (this.#raft.role === "leader") handleUnreachable(this.#raft, id);
  }

  reportSnapshot(id: bigint, outcome: "delivered" | "failed"): void {
    if (this.#raft.role === "leader") handleSnapshotReport(this.#raft, id, outcome);
  }

  ready(): Ready | undefined {
    const raft = this.#raft;
    flushProposals(raft);
    const soft = raft.softState;
    const softState = isSameSoftState(soft, this.#prevSoftState) ? undefined : soft;
    const write = this.#takeWrite();
    const { messages, readStates } = raft;
    const committed = raft.log.takeCommitted();
    const isEmpty = messages.length + readStates.length + committed.length === 0;
    if (isEmpty && write === undefined && softState === undefined) return undefined;
    raft.messages = [];
    raft.readStates = [];
    this.#prevSoftState = soft;
    return { write, messages, committed, readStates, softState };
  }

  persisted(write: Write): void {
    const { log, term } = this.#raft;
    invariant(this.#outstanding.shift() === write, "the oldest outstanding write is reported first");
    // Ignore `upTo` from an earlier term, to avoid an ABA problem: queued writes may overwrite these entries and then
    // restore them. The write with the current term's hard state covers the whole log.
    if (write.term === term && write.upTo !== undefined) log.stableTo(write.upTo);
    if (write.snapshot !== undefined) {
      log.snapshotInstalled(write.snapshot.index);
      maybeLeaveJoint(this.#raft);
    }
  }

  applied(index: number): void {
    this.#raft.log.appliedTo(index);
    maybeLeaveJoint(this.#raft);
  }

  compact(index: number, keep: KeptEntries): number {
    return this.#raft.log.compactTo(index, keep);
  }

  get status(): RaftStatus {
    const { id, vote, log, isLearner, transferee, role, leader, term } = this.#raft;
    const { committed: commit, applied, lastIndex } = log;
    return { role, leader, term, id, vote, commit, applied, lastIndex, isLearner, transferee };
  }

  get term(): number {
    return this.#raft.term;
  }

  get leader(): bigint {
    return this.#raft.leader;
  }

  get unappliedEntries(): number {
    return this.#raft.log.committed - this.#raft.log.applied;
  }

  get confState(): ConfState {
    return this.#raft.tracker.confState();
  }

  progress(): ReadonlyMap<bigint, ProgressView> {
    const { role, tracker } = this.#raft;
    if (role !== "leader") return new Map();
    return new Map(tracker.ids().map((id) => [id, tracker.progress.get(id) as ProgressView]));
  }

  #takeWrite(): Write | undefined {
    const raft = this.#raft;
    const { log, term, vote } = raft;
    const entries = log.takeUnwritten();
    const snapshot = log.takeSnapshot();
    const hardState = { term, vote, commit: log.committed };
    const isTermOrVoteChanged = term !== this.#prevHardState.term || vote !== this.#prevHardState.vote;
    const isHardStateChanged = isTermOrVoteChanged || hardState.commit !== this.#prevHardState.commit;
    const mustSync = isTermOrVoteChanged || entries.length > 0 || snapshot !== undefined;
    if (!mustSync && !isHardStateChanged && raft.messagesAfterPersist.length === 0) return undefined;
    const write: Write = {
      hardState: isHardStateChanged ? hardState : undefined,
      entries,
      snapshot,
      mustSync,
      responses: raft.messagesAfterPersist,
      upTo: log.isStable ? undefined : log.last,
      term,
    };
    raft.messagesAfterPersist = [];
    this.#prevHardState = hardState;
    this.#outstanding.push(write);
    return write;
  }
}

function isSameSoftState(a: SoftState, b: SoftState): boolean {
  return a.role === b.role && a.leader === b.leader && a.term === b.term;
}
