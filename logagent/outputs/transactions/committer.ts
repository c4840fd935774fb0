import { setMaxListeners } from "node:events";
import { untilAborted } from "../../../base/async/abort.ts";
import { TIMER_MS_MAX } from "../../../base/async/clock.ts";
import { Wakeable } from "../../../base/async/wakeable.ts";
import { CodedError } from "../../../base/errors.ts";
import type { SessionFailure, SessionLoss, SessionOptions, ShippedFile } from "../output.ts";
import { Backlog } from "./backlog.ts";
import type { SessionContext, SinkContext } from "./context.ts";
import { Schedule } from "./schedule.ts";
import { type OpenResult, SessionProducers } from "./session-producers.ts";
import type { TopicTxnBatch } from "./topic-backlog.ts";
import { Transaction } from "./transaction.ts";
import type { ProducerLost } from "./transactional-destination.ts";

const TOO_LARGE: SessionLoss = {
  kind: "in-doubt",
  reason:
    "Transactions take longer than sink.transactions.timeoutMs. Their lines will be read again and sent in smaller transactions.",
};
const LEFT_IN_DOUBT: SessionLoss = {
  kind: "in-doubt",
  reason: "A task stopped before the commit of its lines was acknowledged. The positions will be read again.",
};

/** The commit loop of one session: it turns the backlog into transactions until the session ends or is lost. */
export class Committer {
  readonly backlog: Backlog;
  readonly #context: SessionContext;
  readonly #onLoss: (loss: SessionLoss) => void;
  readonly #barrier: SessionOptions["barrier"];
  readonly #ending = new AbortController();
  readonly #producers: SessionProducers;
  readonly #schedule = new Schedule();
  readonly #pause: Wakeable;
  #running: Promise<unknown> = Promise.resolve();
  #transaction: Transaction | undefined;
  /** False if every transaction batch of this session was closed at the minimum size. */
  #mayHaveLargeBatches: boolean;

  constructor(context: SinkContext, onLoss: (loss: SessionLoss) => void, barrier: SessionOptions["barrier"]) {
    this.#context = { ...context, signal: this.#ending.signal };
    // Every waiting topic adds a listener.
    setMaxListeners(0, this.#ending.signal);
    this.#onLoss = onLoss;
    this.#barrier = barrier;
    this.#mayHaveLargeBatches = !context.history.isAtSmallestSize;
    this.#pause = new Wakeable(context.deps.clock);
    this.#producers = new SessionProducers(this.#context);
    this.backlog = new Backlog(this.#context, () => this.#pause.wake());
  }

  get failure(): SessionFailure | undefined {
    return this.#producers.failure;
  }

  /** Starts once the previous session (`before`) has stopped. Rejects if this session is ended first. */
  async open(before: Promise<void> | undefined): Promise<OpenResult> {
    const opening = Promise.resolve(before).then(() => this.#producers.open());
    // `#run` rejects only on a bug, which should crash the process.
    this.#running = opening.then(
      ({ loss }) => (loss === undefined ? this.#run() : undefined),
      () => undefined,
    );
    return await opening;
  }

  abandon(files: readonly ShippedFile[]): void {
    const unwanted = new Set(files);
    this.backlog.abandon(files);
    if (this.#transaction?.holds((file) => unwanted.has(file)) !== true) return;
    if (this.#transaction.isCommitRequested) this.#lose(LEFT_IN_DOUBT);
    else this.#transaction.cancel();
  }

  /** Stops acknowledging immediately. Resolves when nothing is in flight and all memory is released. */
  async end(): Promise<void> {
    this.#ending.abort(new CodedError("ECANCELED", "the session has ended"));
    await this.#running;
  }

  #lose(loss: SessionLoss): void {
    if (this.#ending.signal.aborted) return;
    void this.end();
    this.#onLoss(loss);
  }

  async #run(): Promise<void> {
    const { signal } = this.#context;
    try {
      while (!signal.aborted) await this.#step();
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      this.backlog.discard();
    }
  }

  async #step(): Promise<void> {
    if (this.backlog.hasUnwanted) return await this.backlog.dropUnwanted();
    if (this.#producers.hasOutdatedTimeout) return await this.#renewProducer();
    const state = this.backlog.state();
    const plan = this.#schedule.next(state);
    if (plan.kind === "wait") {
      const waitMs = plan.untilMs === undefined ? TIMER_MS_MAX : Math.ceil(plan.untilMs - state.nowMs);
      return await this.#pause.pause(waitMs, this.#context.signal);
    }
    const barrier = this.#barrier?.();
    if (barrier !== undefined) return await untilAborted(barrier, this.#context);
    await this.#transact(plan.txnBatches, { isTrial: plan.kind === "trial", isFull: plan.isFull });
    this.#transaction = undefined;
  }

  async #transact(
    txnBatches: readonly TopicTxnBatch[],
    { isTrial, isFull }: { readonly isTrial: boolean; readonly isFull: boolean },
  ): Promise<void> {
    const { deps, counts, history, signal } = this.#context;
    const transaction = new Transaction(txnBatches);
    this.#transaction = transaction;
    const staged = this.backlog.takeStaged();
    const positions = [...staged.flatMap((changes) => changes.writes()), ...transaction.positions()];
    if (txnBatches.length + positions.length === 0) return this.backlog.committed([]);
    const beganAtMs = deps.clock.monotonicMs();
    const outcome = await transaction.run(
      this.#producers.producer,
      [...positions, this.#producers.nextMark()],
      {
        signal,
      },
    );
    const isCommitted =
      outcome.kind === "lost"
        ? await this.#recover(outcome.error, transaction, beganAtMs)
        : outcome.kind === "committed";
    signal.throwIfAborted();
    this.#transaction = undefined;
    if (!isCommitted) return await this.#aborted(transaction, isTrial ? beganAtMs : undefined);
    counts.committed += 1;
    const elapsedMs = deps.clock.monotonicMs() - beganAtMs;
    counts.commitSeconds += elapsedMs / 1000;
    history.committed({ wasFull: isFull, elapsedMs });
    this.#mayHaveLargeBatches ||= !history.isAtSmallestSize;
    this.#producers.committed();
    this.backlog.committed(txnBatches);
  }

  async #renewProducer(): Promise<void> {
    const resolution = await this.#producers.replace({ wasCommitRequested: false });
    if (resolution.kind === "superseded" || resolution.kind === "in-doubt") this.#lose(resolution);
  }

  /** Handles a lost producer. Resolves to whether the transaction was committed. */
  async #recover(
    lost: ProducerLost,
    { isCommitRequested }: Transaction,
    beganAtMs: number,
  ): Promise<boolean> {
    const { deps, history, signal } = this.#context;
    signal.throwIfAborted();
    const nowMs = deps.clock.monotonicMs();
    const failure = history.lost(lost, { beganAtMs, nowMs });
    if (history.keepsTimingOut && !this.#mayHaveLargeBatches) history.extendTimeout(nowMs - beganAtMs);
    const resolution = await this.#producers.recover(failure, { wasCommitRequested: isCommitRequested });
    if (resolution.kind === "superseded" || resolution.kind === "in-doubt") this.#lose(resolution);
    // A TxnBatch can't be split, because only the input knows the positions inside it.
    else if (resolution.kind === "aborted" && history.keepsTimingOut && this.#mayHaveLargeBatches)
      this.#lose(TOO_LARGE);
    return resolution.kind === "committed";
  }

  async #aborted(
    { failures, positionsFailure }: Transaction,
    trialBeganAtMs: number | undefined,
  ): Promise<void> {
    const { deps, counts } = this.#context;
    counts.aborted += 1;
    this.backlog.aborted();
    // If the positions write failed too, retriable errors are cluster-wide, so no topic is isolated for them.
    const blamed = failures.filter(({ error }) => positionsFailure === undefined || error.remedy !== "retry");
    const blocked = new Set<object>();
    for (const { txnBatch, partitionBatch, error } of blamed)
      if (
        !blocked.has(txnBatch.backlog) &&
        (await txnBatch.backlog.failed(txnBatch, partitionBatch, error)) === "blocked"
      )
        blocked.add(txnBatch.backlog);
    if (trialBeganAtMs !== undefined && blocked.size > 0)
      this.#schedule.trialFailed({ beganAtMs: trialBeganAtMs, nowMs: deps.clock.monotonicMs() });
    if (positionsFailure !== undefined) await this.#producers.backOff(positionsFailure);
  }
}
