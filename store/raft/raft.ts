import { invariant } from "../../base/invariant.ts";
import { type ConfChange, encodeConfChange } from "./conf-change.ts";
import { campaign, tickElection } from "./election.ts";
import { restoreConfState } from "./follower.ts";
import {
  announceGathered,
  handleSnapshotReport,
  handleTransferLeader,
  handleUnreachable,
  tickHeartbeat,
} from "./leader.ts";
import type { Message } from "./message.ts";
import type { ProgressView } from "./progress.ts";
import { propose } from "./proposals.ts";
import { RaftNode } from "./raft-node.ts";
import { askAsLeader } from "./reads.ts";
import { applyConfChange, leaveJointIfDue } from "./reconfiguration.ts";
import { step } from "./step.ts";
import {
  type ConfState,
  type HardState,
  type KeptEntries,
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
export class Raft implements RaftCore {
  readonly #node: RaftNode;
  /** The last hard state submitted to storage. */
  #handedOut: HardState;
  readonly #outstanding: Write[] = [];
  #reportedSoftState: SoftState;

  constructor(start: RaftStart, options: RaftOptions) {
    const node = new RaftNode(start, options);
    this.#node = node;
    restoreConfState(node, start.confState);
    this.#handedOut = start.hardState;
    this.#reportedSoftState = node.softState;
    // Check only entries, not the compacted term: a member restored from a snapshot without a log starts at term 0.
    const last = start.entries.at(-1)?.term ?? 0;
    invariant(last <= node.term, `last entry's term ${last} ≤ own ${node.term}`);
  }

  tick(): void {
    if (this.#node.role === "leader") {
      tickHeartbeat(this.#node);
      // Retry: an aborted leadership transfer may have blocked this, and no further entry may come to trigger it.
      leaveJointIfDue(this.#node);
    } else {
      tickElection(this.#node);
    }
  }

  step(message: Message): void {
    step(this.#node, message);
  }

  campaign(): void {
    campaign(this.#node);
  }

  propose(data: Uint8Array): ProposeOutcome {
    return propose(this.#node, { kind: "normal", data });
  }

  proposeConfChange(change: ConfChange): ProposeOutcome {
    return propose(this.#node, { kind: "confChange", data: encodeConfChange(change) });
  }

  applyConfChange(change: ConfChange): ConfState {
    return applyConfChange(this.#node, change);
  }

  readIndex(context: bigint): "accepted" | "noLeader" | "tooMany" {
    const node = this.#node;
    if (node.role === "leader") return askAsLeader(node, { from: node.id, context }) ? "accepted" : "tooMany";
    if (node.leader === NONE) return "noLeader";
    node.send({ kind: "readIndex", to: node.leader, context });
    return "accepted";
  }

  transferLeader(transferee: bigint): void {
    const node = this.#node;
    if (node.role === "leader") handleTransferLeader(node, transferee);
    else if (node.leader !== NONE) node.send({ kind: "transferLeader", to: node.leader, transferee });
  }

  reportUnreachable(id: bigint): void {
    if (this.#node.role === "leader") handleUnreachable(this.#node, id);
  }

  reportSnapshot(id: bigint, outcome: "delivered" | "failed"): void {
    if (this.#node.role === "leader") handleSnapshotReport(this.#node, id, outcome);
  }

  ready(): Ready | undefined {
    const node = this.#node;
    announceGathered(node);
    const soft = node.softState;
    const softState = isSameSoftState(soft, this.#reportedSoftState) ? undefined : soft;
    const write = this.#takeWrite();
    const { messages, readStates } = node;
    const committed = node.log.takeCommitted();
    const isEmpty = messages.length + readStates.length + committed.length === 0;
    if (isEmpty && write === undefined && softState === undefined) return undefined;
    node.messages = [];
    node.readStates = [];
    this.#reportedSoftState = soft;
    return { write, messages, committed, readStates, softState };
  }

  persisted(write: Write): void {
    const { log, term } = this.#node;
    invariant(this.#outstanding.shift() === write, "the oldest outstanding write is reported first");
    // Ignore `upTo` from an earlier term, to avoid an ABA problem: queued writes may overwrite these entries and then
    // restore them. The write with the current term's hard state covers the whole log.
    if (write.term === term && write.upTo !== undefined) log.stableTo(write.upTo);
    if (write.snapshot !== undefined) {
      log.snapshotInstalled(write.snapshot.index);
      leaveJointIfDue(this.#node);
    }
  }

  applied(index: number): void {
    this.#node.log.appliedTo(index);
    leaveJointIfDue(this.#node);
  }

  compact(index: number, keep: KeptEntries): number {
    return this.#node.log.compactTo(index, keep);
  }

  get status(): RaftStatus {
    const { id, vote, log, isLearner, transferee, role, leader, term } = this.#node;
    const { committed: commit, applied, lastIndex } = log;
    return { role, leader, term, id, vote, commit, applied, lastIndex, isLearner, transferee };
  }

  get term(): number {
    return this.#node.term;
  }

  get leader(): bigint {
    return this.#node.leader;
  }

  get unappliedEntries(): number {
    return this.#node.log.committed - this.#node.log.applied;
  }

  get confState(): ConfState {
    return this.#node.tracker.confState();
  }

  progress(): ReadonlyMap<bigint, ProgressView> {
    const { role, tracker } = this.#node;
    if (role !== "leader") return new Map();
    return new Map(tracker.ids().map((id) => [id, tracker.progress.get(id) as ProgressView]));
  }

  #takeWrite(): Write | undefined {
    const node = this.#node;
    const { log, term, vote } = node;
    const entries = log.takeUnwritten();
    const snapshot = log.takeSnapshot();
    const hardState = { term, vote, commit: log.committed };
    const isTermOrVoteNew = term !== this.#handedOut.term || vote !== this.#handedOut.vote;
    const isNew = isTermOrVoteNew || hardState.commit !== this.#handedOut.commit;
    const mustSync = isTermOrVoteNew || entries.length > 0 || snapshot !== undefined;
    if (!mustSync && !isNew && node.responses.length === 0) return undefined;
    const write: Write = {
      hardState: isNew ? hardState : undefined,
      entries,
      snapshot,
      mustSync,
      responses: node.responses,
      upTo: log.isStable ? undefined : log.last,
      term,
    };
    node.responses = [];
    this.#handedOut = hardState;
    this.#outstanding.push(write);
    return write;
  }
}

function isSameSoftState(a: SoftState, b: SoftState): boolean {
  return a.role === b.role && a.leader === b.leader && a.term === b.term;
}
