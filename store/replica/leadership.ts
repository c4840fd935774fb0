import type { Clock } from "../../base/async/clock.ts";
import type { PeerTransport } from "../peer/transport.ts";
import { StoreError } from "../proto/errors.ts";
import { NONE, type RaftCore, type SoftState } from "../raft/types.ts";
import type { ReplicaLimits } from "./replica-limits.ts";

/** Tracks leader changes, runs leadership transfers, and classifies request timeouts. */
export class Leadership {
  readonly #core: RaftCore;
  readonly #clock: Clock;
  readonly #limits: Pick<ReplicaLimits, "tickMs" | "electionTicks">;
  #leader = NONE;
  /** When this member last saw a new leader. */
  #electedMs = Number.NEGATIVE_INFINITY;
  readonly #listeners = new Set<(state: SoftState) => void>();
  readonly #connections: ConnectionTimes;

  constructor(options: {
    readonly core: RaftCore;
    readonly transport: Pick<PeerTransport, "isActive">;
    readonly clock: Clock;
    readonly limits: Pick<ReplicaLimits, "tickMs" | "electionTicks">;
  }) {
    this.#core = options.core;
    this.#clock = options.clock;
    this.#limits = options.limits;
    this.#connections = new ConnectionTimes((id) => options.transport.isActive(id));
  }

  changed(state: SoftState): void {
    const { leader } = state;
    if (leader !== NONE && leader !== this.#leader) this.#electedMs = this.#clock.monotonicMs();
    this.#leader = leader;
    for (const listener of [...this.#listeners]) listener(state);
  }

  /** See {@link Replica.onLeadership}. */
  on(listener: (state: SoftState) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** A sole voter campaigns immediately, instead of waiting for the next tick. */
  membersChanged(): void {
    const { voters, votersOutgoing } = this.#core.confState;
    if (voters.length === 1 && votersOutgoing.length === 0) this.#core.campaign();
  }

  /**
   * Returns the error for a timed-out request that started at `sinceMs`, with a leader change or a lost connection as
   * the likely cause (etcd server.go parseProposeCtxErr).
   */
  timeoutError(sinceMs: number): StoreError {
    const lostMs = this.#electedMs - 2 * this.#electionMs;
    if (sinceMs > lostMs && sinceMs < this.#electedMs) return new StoreError("TimeoutLeaderFail");
    return new StoreError(this.#isConnectedSince(sinceMs) ? "Timeout" : "TimeoutConnectionLost");
  }

  /** Whether a follower stayed connected to the leader, or the leader to a quorum. */
  #isConnectedSince(sinceMs: number): boolean {
    const { id, leader } = this.#core.status;
    if (leader === NONE) return true;
    if (leader !== id) return this.#connections.isConnectedSince(leader, sinceMs);
    const { voters } = this.#core.confState;
    const connected = voters.filter(
      (voter) => voter === id || this.#connections.isConnectedSince(voter, sinceMs),
    );
    return connected.length > voters.length / 2;
  }

  /** Resolves when `to` is the leader. Rejects with TimeoutLeaderTransfer after an election timeout, when Raft gives up. */
  async waitForLeader(to: bigint, { signal }: { readonly signal: AbortSignal }): Promise<void> {
    const deadlineMs = this.#clock.monotonicMs() + this.#electionMs;
    while (this.#core.status.leader !== to) {
      if (this.#clock.monotonicMs() >= deadlineMs) throw new StoreError("TimeoutLeaderTransfer");
      await this.#clock.sleep(this.#limits.tickMs, { signal });
    }
  }

  /** Samples the connections. A leader that is no longer a voter also tries to transfer leadership. */
  tick(): void {
    const { role, id, transferee } = this.#core.status;
    const others = this.#core.confState.voters.filter((voter) => voter !== id);
    this.#connections.tick(others, this.#clock.monotonicMs());
    if (role !== "leader" || transferee !== NONE || this.#core.confState.voters.includes(id)) return;
    const successor = this.#successor();
    if (successor !== undefined) this.#core.transferLeader(successor);
  }

  /** Transfers leadership before shutdown, which saves the cluster an election timeout. Never throws. */
  async handOver(): Promise<void> {
    const successor = this.#core.status.role === "leader" ? this.#successor() : undefined;
    if (successor === undefined) return;
    this.#core.transferLeader(successor);
    // If the successor is slow or offline, the others hold a normal election.
    await this.waitForLeader(successor, { signal: new AbortController().signal }).catch(() => undefined);
  }

  /** Returns the active voter with the highest match index. */
  #successor(): bigint | undefined {
    const { id } = this.#core.status;
    const others = [...this.#core.progress()].filter(
      ([member, progress]) => member !== id && !progress.isLearner && progress.recentActive,
    );
    return others.sort(([, a], [, b]) => b.match - a.match)[0]?.[0];
  }

  get #electionMs(): number {
    return this.#limits.electionTicks * this.#limits.tickMs;
  }
}

/** Tracks how long each peer has been connected, sampled at every Raft tick. */
class ConnectionTimes {
  readonly #isActive: (id: bigint) => boolean;
  /** When each peer was last seen offline, if ever. */
  readonly #lastOfflineMs = new Map<bigint, number>();

  constructor(isActive: (id: bigint) => boolean) {
    this.#isActive = isActive;
  }

  tick(ids: Iterable<bigint>, nowMs: number): void {
    for (const id of ids) if (!this.#isActive(id)) this.#lastOfflineMs.set(id, nowMs);
  }

  /** Whether the peer is connected now, and was at every tick since `sinceMs`. */
  isConnectedSince(id: bigint, sinceMs: number): boolean {
    return this.#isActive(id) && (this.#lastOfflineMs.get(id) ?? Number.NEGATIVE_INFINITY) < sinceMs;
  }
}
