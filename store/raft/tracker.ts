import type { Progress } from "./progress.ts";
import { committedIndex, type JointVoters, type VoteResult, voteResult } from "./quorum.ts";
import type { ConfState } from "./types.ts";

/** The active configuration (etcd tracker.Config). {@link ConfState} is its serialized form. */
export interface TrackerConfig {
  readonly voters: JointVoters;
  /** Disjoint from both voter sets. */
  readonly learners: ReadonlySet<bigint>;
  /** Outgoing voters that become learners when the joint configuration is left. */
  readonly learnersNext: ReadonlySet<bigint>;
  /** Whether the leader leaves the joint configuration automatically. False unless it is joint. */
  readonly autoLeave: boolean;
}

/** A configuration, and one Progress for each of its members. */
export interface TrackerState {
  readonly config: TrackerConfig;
  readonly progress: Map<bigint, Progress>;
}

export interface VoteTally {
  /** Counts only the current voters. */
  readonly granted: number;
  readonly rejected: number;
  readonly result: VoteResult;
}

/** Tracks the configuration, each member's Progress, and the votes of an election (etcd tracker.ProgressTracker). */
export class ProgressTracker {
  config: TrackerConfig;
  /** Includes the local member. */
  progress: Map<bigint, Progress>;
  #votes = new Map<bigint, boolean>();

  constructor({ config, progress }: TrackerState = emptyTrackerState()) {
    this.config = config;
    this.progress = progress;
  }

  /** The votes received since {@link resetVotes}. */
  get votes(): ReadonlyMap<bigint, boolean> {
    return this.#votes;
  }

  /** Whether there is exactly one voter and the configuration isn't joint. */
  get isSingleton(): boolean {
    const { incoming, outgoing } = this.config.voters;
    return incoming.size === 1 && outgoing.size === 0;
  }

  /** All voters and learners, in ascending order. */
  ids(): bigint[] {
    return ascending(this.progress.keys());
  }

  /** Incoming and outgoing voters, in ascending order. */
  voterIds(): bigint[] {
    const { incoming, outgoing } = this.config.voters;
    return ascending(incoming.union(outgoing));
  }

  /** The highest index replicated on a quorum. */
  committed(): number {
    return committedIndex(this.config.voters, (id) => this.progress.get(id)?.match);
  }

  /** Whether a quorum has responded recently. */
  quorumActive(): boolean {
    const activeOf = (id: bigint) => {
      const progress = this.progress.get(id);
      return progress === undefined || progress.isLearner ? undefined : progress.recentActive;
    };
    return voteResult(this.config.voters, activeOf) === "won";
  }

  confState(): ConfState {
    const { voters, learners, learnersNext, autoLeave } = this.config;
    return {
      voters: ascending(voters.incoming),
      votersOutgoing: ascending(voters.outgoing),
      learners: ascending(learners),
      learnersNext: ascending(learnersNext),
      autoLeave,
    };
  }

  resetVotes(): void {
    this.#votes = new Map();
  }

  /** Only a member's first vote counts. */
  recordVote(id: bigint, granted: boolean): void {
    if (!this.#votes.has(id)) this.#votes.set(id, granted);
  }

  tallyVotes(): VoteTally {
    let granted = 0;
    let rejected = 0;
    for (const [id, progress] of this.progress) {
      const vote = this.#votes.get(id);
      if (progress.isLearner || vote === undefined) continue;
      if (vote) granted += 1;
      else rejected += 1;
    }
    return { granted, rejected, result: voteResult(this.config.voters, (id) => this.#votes.get(id)) };
  }
}

export function emptyTrackerState(): TrackerState {
  return {
    config: {
      voters: { incoming: new Set(), outgoing: new Set() },
      learners: new Set(),
      learnersNext: new Set(),
      autoLeave: false,
    },
    progress: new Map(),
  };
}

function ascending(ids: Iterable<bigint>): bigint[] {
  return [...ids].sort((a, b) => (a < b ? -1 : 1));
}
