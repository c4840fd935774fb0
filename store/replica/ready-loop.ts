import type { Clock, Later } from "../../base/async/clock.ts";
import type { Logger } from "../../base/log/logger.ts";
import type { ApplyOutcome, StateMachine } from "../apply/types.ts";
import type { PeerHandler, PeerTransport } from "../peer/transport.ts";
import { StoreError } from "../proto/errors.ts";
import type { ConfChange } from "../raft/conf-change.ts";
import { idText } from "../raft/id-text.ts";
import type { ProgressView } from "../raft/progress.ts";
import type { Message, RaftCore, RaftStatus, SnapshotMessage, SoftState, Write } from "../raft/types.ts";
import type { Wal, WalIdentity } from "../wal/wal.ts";
import { ApplyQueue } from "./apply-queue.ts";
import { CompactionScheduler } from "./compaction-scheduler.ts";
import { Flusher } from "./flusher.ts";
import { Leadership } from "./leadership.ts";
import { ReadyDispatcher } from "./ready-dispatcher.ts";
import type { ProposeOptions, Replica } from "./replica.ts";
import type { ReplicaLimits } from "./replica-limits.ts";
import { Shutdown } from "./shutdown.ts";
import { SnapshotExchange, type SnapshotStore } from "./snapshot-exchange.ts";
import { LoopDelay, Ticker } from "./ticker.ts";
import { WaitingCalls } from "./waiting-calls.ts";
import { WalWriter } from "./wal-writer.ts";

/** The part of the state machine that the loop uses. */
export type ReplicaState = Pick<
  StateMachine,
  "appliedIndex" | "appliedTerm" | "flushedIndex" | "confState" | "apply" | "compactStep" | "flush"
>;

export interface ReadyLoopOptions<State extends ReplicaState> {
  readonly core: RaftCore;
  readonly wal: Pick<Wal, "append" | "purge" | "reset" | "close">;
  readonly state: State;
  readonly snapshots: SnapshotStore;
  readonly transport: PeerTransport;
  readonly identity: WalIdentity;
  readonly clock: Clock;
  readonly later: Later;
  readonly logger: Logger;
  readonly limits: ReplicaLimits;
  /** Called when the configuration or the membership may have changed. */
  readonly onMembers: () => void;
  /** Called once on an unrecoverable error, such as a failed write or sync. The process must exit. */
  readonly onFatal: (error: unknown) => void;
}

/**
 * Drives the Raft core (etcd server/etcdserver/raft.go and server.go). The proposals of one event loop turn share a WAL
 * write, and the next batch accumulates while it runs. Committed entries are applied in time slices, which resolves
 * their requests.
 */
export class ReadyLoop<State extends ReplicaState>
  implements Omit<Replica, "state">, PeerHandler, AsyncDisposable
{
  readonly clusterId: bigint;
  readonly memberId: bigint;
  readonly state: State;
  readonly nextRequestId: () => bigint;
  readonly loopDelay = new LoopDelay();

  readonly #options: ReadyLoopOptions<State>;
  readonly #core: RaftCore;
  readonly #writer: WalWriter;
  readonly #dispatcher: ReadyDispatcher;
  readonly #ticker: Ticker;
  readonly #flusher: Flusher;
  readonly #snapshots: SnapshotExchange;
  readonly #leadership: Leadership;
  readonly #calls: WaitingCalls;
  readonly #applyQueue: ApplyQueue;
  readonly #compaction: CompactionScheduler;
  readonly #shutdown: Shutdown;
  #isScheduled = false;
  #membersChanged = false;

  constructor(options: ReadyLoopOptions<State>) {
    const { core, wal, state, limits, clock, identity } = options;
    this.#options = options;
    this.clusterId = identity.clusterId;
    this.memberId = identity.memberId;
    this.state = state;
    this.nextRequestId = createRequestIds(identity.memberId, clock);
    this.#core = core;
    this.#leadership = new Leadership(options);
    this.#calls = new WaitingCalls({
      core,
      clock,
      limits,
      leadership: this.#leadership,
      nextContext: this.nextRequestId,
      isReachable: (leader) => leader === this.memberId || options.transport.isActive(leader),
      isFlushBehind: () => this.#flusher.isBehind,
      onCall: () => this.#schedule(),
    });
    this.#applyQueue = new ApplyQueue({
      state,
      clock,
      applyMs: limits.applyMs,
      configure: (change) => {
        this.#membersChanged = true;
        return core.applyConfChange(change);
      },
      onApplied: (applied) => this.#calls.settle(applied),
    });
    this.#compaction = new CompactionScheduler(() => state.compactStep(), {
      clock,
      onWake: () => this.#schedule(),
    });
    const onError = (error: unknown) => this.#shutdown.fail(error);
    this.#flusher = new Flusher({ state, core, wal, limits, onError });
    this.#writer = new WalWriter({
      wal,
      batchBytes: limits.writeBytes,
      canInstall: () => this.#applyQueue.isEmpty,
      install: async (snapshot, hardState) => {
        const install = () => this.#snapshots.install(snapshot, hardState);
        await this.#compaction.whilePaused(() => this.#flusher.whilePaused(install));
        options.onMembers();
      },
      onPersisted: (writes) => this.#runIteration(writes),
      onError,
    });
    this.#snapshots = new SnapshotExchange({
      store: options.snapshots,
      wal,
      transport: options.transport,
      clock: options.clock,
      logger: options.logger,
      onSent: (to, outcome) => {
        core.reportSnapshot(to, outcome);
        this.#schedule();
      },
    });
    this.#dispatcher = new ReadyDispatcher({
      core,
      writer: this.#writer,
      transport: options.transport,
      onSnapshotToSend: (message) => this.#snapshots.send(message),
      onCommitted: (entries) => this.#applyQueue.add(entries),
      onReadState: (state) => this.#calls.handleReadState(state),
      onSoftState: (state) => this.#handleSoftState(state),
    });
    this.#ticker = new Ticker({
      ...options,
      ...limits,
      loopDelay: this.loopDelay,
      onTick: (nowMs) => this.#tick(nowMs),
      onError,
    });
    this.#shutdown = new Shutdown(
      {
        calls: this.#calls,
        applyQueue: this.#applyQueue,
        compaction: this.#compaction,
        leadership: this.#leadership,
        ticker: this.#ticker,
        snapshots: this.#snapshots,
        flusher: this.#flusher,
        writer: this.#writer,
        wal,
      },
      options,
    );
  }

  get status(): RaftStatus {
    return this.#core.status;
  }

  get term(): number {
    return this.#core.term;
  }

  progress(): ReadonlyMap<bigint, ProgressView> {
    return this.#core.progress();
  }

  /** The fatal error, or undefined if the replica hasn't failed. */
  get failure(): unknown {
    return this.#shutdown.failure;
  }

  onLeadership(listener: (state: SoftState) => void): () => void {
    return this.#leadership.on(listener);
  }

  propose(requestId: bigint, data: Uint8Array, options: ProposeOptions): Promise<ApplyOutcome> {
    return this.#calls.propose(requestId, data, options);
  }

  proposeConfChange(
    requestId: bigint,
    change: ConfChange,
    options: { readonly signal: AbortSignal },
  ): Promise<ApplyOutcome> {
    return this.#calls.proposeConfChange(requestId, change, options);
  }

  readIndex(options: { readonly signal: AbortSignal }): Promise<void> {
    return this.#calls.readIndex(options);
  }

  compacted(options: { readonly signal: AbortSignal }): Promise<void> {
    if (!this.#shutdown.isRunning) return Promise.reject(new StoreError("Stopped"));
    return this.#compaction.done(options);
  }

  transferLeader(to: bigint, { signal }: { readonly signal: AbortSignal }): Promise<void> {
    this.#core.transferLeader(to);
    this.#schedule();
    return this.#leadership.waitForLeader(to, { signal });
  }

  receive(message: Message): void {
    if (this.#shutdown.isStopped) return;
    this.#core.step(message);
    this.#schedule();
  }

  async receiveSnapshot(message: SnapshotMessage, body: AsyncIterable<Uint8Array>): Promise<void> {
    const { snapshot } = message;
    await this.#snapshots.receive(snapshot, body);
    this.receive(message);
    // Raft ignored the snapshot, for example because its sender is no longer the leader.
    if (this.#core.status.commit < snapshot.index) await this.#snapshots.discard(snapshot);
  }

  unreachable(id: bigint): void {
    this.#core.reportUnreachable(id);
    this.#schedule();
  }

  /**
   * Rejects new requests with Stopped, drains accepted ones, transfers leadership, flushes the state and closes the
   * WAL. Doesn't close the backend. Idempotent.
   */
  close(): Promise<void> {
    if (this.#shutdown.isRunning) this.#schedule();
    return this.#shutdown.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Schedules an iteration after the pending I/O callbacks, so that their proposals share one write. */
  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#options.later(() => {
      this.#isScheduled = false;
      this.#runIteration();
    });
  }

  #runIteration(persisted: readonly Write[] = []): void {
    if (this.#shutdown.isStopped) return;
    try {
      this.#calls.submit();
      this.#dispatcher.run(persisted);
      this.#calls.appliedTo(this.#core.status.applied);
      // Applying overlaps with the WAL write that was just started.
      this.#apply();
      this.#compact();
      this.#flusher.flushIfDue(this.#options.clock.monotonicMs());
      const isIdle = this.#writer.isIdle && this.#calls.isEmpty && this.#applyQueue.isEmpty;
      if (isIdle) this.#shutdown.idle();
    } catch (error) {
      this.#shutdown.fail(error);
    }
  }

  /** Applies for about {@link ReplicaLimits.applyMs}, and leaves the rest for the next iteration. */
  #apply(): void {
    if (this.#applyQueue.isEmpty) return;
    const startMs = this.#options.clock.monotonicMs();
    const bytes = this.#applyQueue.applySlice();
    this.#core.applied(this.state.appliedIndex);
    this.#calls.appliedTo(this.state.appliedIndex);
    this.#flusher.changed(bytes, startMs);
    this.#compaction.applied();
    this.#schedule();
    if (this.#membersChanged) this.#handleMembersChanged();
  }

  #handleMembersChanged(): void {
    this.#membersChanged = false;
    this.#leadership.membersChanged();
    this.#options.onMembers();
  }

  #compact(): void {
    if (!this.#compaction.isDue) return;
    this.#flusher.changed(0, this.#options.clock.monotonicMs());
    if (this.#compaction.step()) this.#schedule();
  }

  #tick(nowMs: number): void {
    this.#core.tick();
    this.#leadership.tick();
    this.#calls.tick(nowMs);
    this.#schedule();
  }

  #handleSoftState(softState: SoftState): void {
    const { role, term, leader } = softState;
    this.#leadership.changed(softState);
    this.#calls.leaderChanged();
    this.#options.logger.info({ role, term, leader: idText(leader) }, "raft role changed");
    this.#schedule();
  }
}

const LOW_16 = 0xffffn;
const LOW_40 = (1n << 40n) - 1n;

/**
 * Generates request ids that are unique across members and restarts, in the layout of etcd's `idutil`: 16 bits of
 * member id, 40 bits of wall time in milliseconds, and an 8-bit counter that overflows into the time. Below 256 ids per
 * millisecond, it never overtakes the clock.
 */
export function createRequestIds(memberId: bigint, clock: Clock): () => bigint {
  const prefix = (memberId & LOW_16) << 48n;
  let suffix = (BigInt(Math.floor(clock.wallMs())) & LOW_40) << 8n;
  return () => {
    suffix = BigInt.asUintN(48, suffix + 1n);
    return BigInt.asUintN(64, prefix | suffix);
  };
}
