import { invariant } from "../../base/invariant.ts";
import type { Inflights } from "./inflights.ts";

/**
 * - "probe": the follower's match index is unknown, so the leader sends one append at a time.
 * - "replicate": the leader pipelines appends, up to the Inflights limits.
 * - "snapshot": replication is paused until the follower has the snapshot.
 */
export type ProgressState = "probe" | "replicate" | "snapshot";

/** The leader's view of a follower's replication progress. 0 <= match < next. */
export interface ProgressView {
  readonly state: ProgressState;
  /** The highest index known to be replicated on the follower (matchIndex in the paper). */
  readonly match: number;
  /** The next index to send (nextIndex in the paper). Entries in (match, next) are in flight. */
  readonly next: number;
  /** The index of the snapshot in flight, or 0. */
  readonly pendingSnapshot: number;
  /** Whether the follower has responded during the current election timeout. */
  readonly recentActive: boolean;
  /** Whether sending appends is paused. */
  readonly isPaused: boolean;
  readonly isLearner: boolean;
  readonly inflights: { readonly count: number; readonly isFull: boolean };
}

export interface ProgressStart {
  /** Defaults to 0. */
  readonly match?: number;
  readonly next: number;
  readonly inflights: Inflights;
  readonly isLearner: boolean;
  readonly recentActive: boolean;
}

/** The leader keeps one per member, including itself. Starts in "probe" (etcd tracker.Progress). */
export class Progress implements ProgressView {
  recentActive: boolean;
  /** Set after sending a probe, or when Inflights is full. An append response or heartbeat response clears it. */
  appendFlowPaused = false;
  /** If the snapshot failed, reset this to 0 before calling {@link becomeProbe}. */
  pendingSnapshot = 0;
  readonly isLearner: boolean;
  readonly inflights: Inflights;
  #state: ProgressState = "probe";
  #match: number;
  #next: number;
  /** The highest commit index sent to the follower. It regresses when messages may have been lost. */
  #sentCommit = 0;

  constructor({ match = 0, next, inflights, isLearner, recentActive }: ProgressStart) {
    invariant(match < next, `a follower's match ${match} is below its next ${next}`);
    this.#match = match;
    this.#next = next;
    this.inflights = inflights;
    this.isLearner = isLearner;
    this.recentActive = recentActive;
  }

  get state(): ProgressState {
    return this.#state;
  }

  get match(): number {
    return this.#match;
  }

  get next(): number {
    return this.#next;
  }

  get isPaused(): boolean {
    return this.#state === "snapshot" || this.appendFlowPaused;
  }

  /** Returns a copy with the given role. It shares the Inflights, so only one of the two may be used afterwards. */
  as(role: "voter" | "learner"): Progress {
    const copy = new Progress({
      match: this.#match,
      next: this.#next,
      inflights: this.inflights,
      isLearner: role === "learner",
      recentActive: this.recentActive,
    });
    copy.#state = this.#state;
    copy.#sentCommit = this.#sentCommit;
    copy.appendFlowPaused = this.appendFlowPaused;
    copy.pendingSnapshot = this.pendingSnapshot;
    return copy;
  }

  /** Probes from after the match index or the pending snapshot, whichever is higher. */
  becomeProbe(): void {
    const snapshot = this.#state === "snapshot" ? this.pendingSnapshot : 0;
    this.#become("probe");
    this.#next = Math.max(this.#match, snapshot) + 1;
    this.#sentCommit = Math.min(this.#sentCommit, this.#next - 1);
  }

  becomeReplicate(): void {
    this.#become("replicate");
    this.#next = this.#match + 1;
  }

  becomeSnapshot(index: number): void {
    this.#become("snapshot");
    this.pendingSnapshot = index;
    this.#next = index + 1;
    this.#sentCommit = index;
  }

  /** Records that `count` entries starting at `next` were sent, with `bytes` of payload. */
  sentEntries(count: number, bytes: number): void {
    invariant(this.#state !== "snapshot", "no entries are sent while a snapshot is on its way");
    if (this.#state === "probe") {
      // An empty append doesn't pause the flow, so entries can follow immediately.
      if (count > 0) this.appendFlowPaused = true;
      return;
    }
    if (count > 0) {
      this.#next += count;
      this.inflights.add(this.#next - 1, bytes);
    }
    this.appendFlowPaused = this.inflights.isFull;
  }

  /** Records the commit index that was sent to the follower. */
  sentCommit(index: number): void {
    this.#sentCommit = index;
  }

  /** Whether sending commit index `index` could advance the follower's commit index. */
  canBumpCommit(index: number): boolean {
    return index > this.#sentCommit && this.#sentCommit < this.#next - 1;
  }

  /** Handles an acknowledgement up to `index`. Returns false if it is stale. */
  maybeUpdate(index: number): boolean {
    if (index <= this.#match) return false;
    this.#match = index;
    this.#next = Math.max(this.#next, index + 1);
    this.appendFlowPaused = false;
    return true;
  }

  /**
   * Handles a rejected append. `rejected` is its `prev.index`, and `hint` is the last index that may match. Returns
   * false if the rejection is stale.
   */
  maybeDecrementTo(rejected: number, hint: number): boolean {
    if (this.#state === "replicate") {
      if (rejected <= this.#match) return false;
      this.#next = this.#match + 1;
    } else {
      // Only one probe is in flight, so a rejection of any other index is stale.
      if (rejected !== this.#next - 1) return false;
      this.#next = Math.max(Math.min(rejected, hint + 1), this.#match + 1);
      this.appendFlowPaused = false;
    }
    this.#sentCommit = Math.min(this.#sentCommit, this.#next - 1);
    return true;
  }

  #become(state: ProgressState): void {
    this.#state = state;
    this.appendFlowPaused = false;
    this.pendingSnapshot = 0;
    this.inflights.reset();
  }
}
