import { invariant } from "../../../base/invariant.ts";
import { DeliveryError } from "../../../kafka/delivery-error.ts";
import type { Batch, TopicInfo } from "../batching/destination.ts";
import { fixRejectedBatch } from "../batching/fix-rejected-batch.ts";
import type { ByteAccount } from "../batching/memory-budget.ts";
import { UNPREPARED_BYTES_MAX } from "../batching/partition-queue.ts";
import { isSameLayout, type PartitionSlice, partitionOf } from "../batching/partitioner.ts";
import { retryAtMs } from "../batching/retry-window.ts";
import { TopicHealth } from "../batching/topic-health.ts";
import type { Delivery, ShippedFile, TopicStatus } from "../output.ts";
import type { SessionContext } from "./context.ts";
import { type AdmittedDelivery, type PartitionBatch, TxnBatch, type TxnBatchHost } from "./txn-batch.ts";

export type TopicTxnBatch = TxnBatch<TopicBacklog>;

/**
 * One topic's health and uncommitted lines within a session. An entry with routes has one backlog for all its topics,
 * because a file position can be committed only with all the lines before it.
 */
export class TopicBacklog implements TxnBatchHost {
  readonly account: ByteAccount;
  /** Oldest first. Only the last one can be open. */
  readonly txnBatches: TopicTxnBatch[] = [];
  readonly #context: SessionContext;
  readonly #onChange: () => void;
  /** By topic. A failure of any topic blocks the backlog. */
  readonly #health: ReadonlyMap<string, TopicHealth>;
  #trialAtMs: number | undefined;
  #failureCount = 0;
  #unpreparedBytes = 0;
  #waitingDeliveries = 0;

  constructor(names: readonly string[], context: SessionContext, onChange: () => void) {
    this.#context = context;
    this.#onChange = onChange;
    this.account = context.budget.newAccount();
    const newHealth = (name: string) =>
      new TopicHealth(name, {
        ...context,
        isUnused: () => this.#isUnused,
        onUpdate: (info, previous) => this.#onMetadata(name, info, previous),
        onError: (error) => {
          if (this.#healthOf(name).isStale) this.#report(name, error);
        },
      });
    this.#health = new Map(names.map((name) => [name, newHealth(name)]));
  }

  statusOf(name: string): TopicStatus {
    return this.#healthOf(name).status;
  }

  partitionsOf(name: string): number {
    return this.#healthOf(name).info.partitions;
  }

  assignPartition(slice: PartitionSlice): number {
    const { info } = this.#healthOf(slice.delivery.topic);
    this.#context.deps.rack?.record(slice, info);
    return partitionOf(slice, info);
  }

  get trialAtMs(): number | undefined {
    return this.#trialAtMs;
  }

  /** Whether the backlog has lines that are ready for a transaction. */
  get isCandidate(): boolean {
    return this.txnBatches.length > 0 && !this.#isStale;
  }

  get acceptsLines(): boolean {
    return !this.#isStale && !this.#isFailing && this.#unpreparedBytes < UNPREPARED_BYTES_MAX;
  }

  /** Acquires memory for a delivery without waiting, or returns false. */
  tryAdmit(chargedBytes: number, isPaused: () => boolean): boolean {
    for (const health of this.#health.values())
      if (health.isExpired && !health.isStale) void health.refresh();
    return this.#context.budget.tryAcquire([{ account: this.account, bytes: chargedBytes }], isPaused);
  }

  async admit(
    chargedBytes: number,
    options: { readonly signal: AbortSignal; readonly isPaused: () => boolean },
  ): Promise<void> {
    this.#waitingDeliveries += 1;
    for (const health of this.#health.values()) if (health.isStale) void health.refresh();
    try {
      await this.#context.budget.acquire([{ account: this.account, bytes: chargedBytes }], options);
    } finally {
      this.#waitingDeliveries -= 1;
    }
  }

  /** Returns true if a transaction batch was started or closed. */
  append(admitted: AdmittedDelivery, txnBatchBytes: number): boolean {
    const last = this.txnBatches.at(-1);
    const txnBatch =
      last?.isClosed === false ? last : new TxnBatch(this, this.#context.deps.clock.monotonicMs());
    if (txnBatch !== last) this.txnBatches.push(txnBatch);
    txnBatch.append(admitted);
    if (txnBatch.chargedBytes >= txnBatchBytes) txnBatch.close();
    return txnBatch !== last || txnBatch.isClosed;
  }

  newBatch(topic: string, compression: Delivery["compression"]): Batch {
    return this.#context.destination.newBatch(this.#healthOf(topic).info, compression);
  }

  async prepare(batch: Batch): Promise<void> {
    const { chargedBytes } = batch.ledger;
    this.#unpreparedBytes += chargedBytes;
    await batch.prepare();
    this.#unpreparedBytes -= chargedBytes;
    this.#context.budget.wake();
  }

  releaseBytes(bytes: number): void {
    this.#context.budget.release(this.account, bytes);
  }

  committed(txnBatch: TopicTxnBatch): void {
    invariant(this.txnBatches[0] === txnBatch, "the transaction batches of a topic are committed in order");
    for (const health of this.#health.values()) health.setFailure("topic", undefined);
    this.#endTrialsIfHealthy();
    this.#remove(txnBatch);
    txnBatch.acknowledge();
  }

  /** Handles a failed record batch after its transaction was aborted. */
  async failed(
    txnBatch: TopicTxnBatch,
    partitionBatch: PartitionBatch,
    error: DeliveryError,
  ): Promise<"fixed" | "blocked"> {
    const { destination, deps, failureLog } = this.#context;
    const { topic } = partitionBatch;
    if (!error.needsFix) {
      this.#block(topic, error);
      return "blocked";
    }
    deps.observer?.onError({ topic, code: error.code });
    try {
      const fixed = await fixRejectedBatch(partitionBatch.batch, error, { topic, destination, deps });
      txnBatch.replace(partitionBatch, fixed);
      const ledger = fixed.deadLettered?.lines;
      if (ledger !== undefined)
        failureLog.rejected(topic, { error, lineBytes: ledger.bytes, lines: ledger.lines });
    } catch (thrown) {
      if (!(thrown instanceof DeliveryError)) throw thrown;
      this.#block(topic, thrown);
      return "blocked";
    }
    this.#trialAtMs = Math.max(this.#trialAtMs ?? 0, deps.clock.monotonicMs());
    if (error.isTopicStale) this.#healthOf(topic).invalidate();
    return "fixed";
  }

  /** Must not be called while a transaction is open. */
  async drop(isUnwanted: (file: ShippedFile) => boolean): Promise<void> {
    for (const txnBatch of this.txnBatches.filter((one) => one.holds(isUnwanted))) {
      await txnBatch.drop(isUnwanted);
      if (txnBatch.chargedBytes === 0) this.#remove(txnBatch);
    }
    // Without lines, no trial would ever clear the failure.
    if (this.txnBatches.length === 0) this.#clearFailures(({ isStale }) => this.#isUnused || !isStale);
  }

  /** Call after the session has ended, with no batch in flight. */
  discard(): void {
    for (const txnBatch of [...this.txnBatches]) this.#remove(txnBatch);
    this.#clearFailures(() => true);
  }

  get #isStale(): boolean {
    return this.#health.values().some(({ isStale }) => isStale);
  }

  get #isFailing(): boolean {
    return this.#health.values().some(({ isFailing }) => isFailing);
  }

  #healthOf(name: string): TopicHealth {
    const health = this.#health.get(name);
    invariant(health !== undefined, "a backlog gets only lines for its own topics");
    return health;
  }

  get #isUnused(): boolean {
    return this.#context.signal.aborted || this.txnBatches.length + this.#waitingDeliveries === 0;
  }

  #remove(txnBatch: TopicTxnBatch): void {
    this.txnBatches.splice(this.txnBatches.indexOf(txnBatch), 1);
    txnBatch.release();
  }

  #block(topic: string, error: DeliveryError): void {
    const { clock, random } = this.#context.deps;
    this.#report(topic, error);
    this.#trialAtMs = retryAtMs(error, this.#failureCount++, { nowMs: clock.monotonicMs(), random });
    if (error.isTopicStale) this.#healthOf(topic).invalidate();
  }

  #report(topic: string, error: DeliveryError): void {
    this.#context.deps.observer?.onError({ topic, code: error.code });
    this.#healthOf(topic).setFailure("topic", error);
  }

  #clearFailures(isOver: (health: TopicHealth) => boolean): void {
    const over = [...this.#health.values().filter(isOver)];
    if (over.length === 0) return;
    for (const health of over) health.forgetFailures();
    this.#endTrialsIfHealthy();
    this.#context.budget.wake();
  }

  #endTrialsIfHealthy(): void {
    if (this.#isFailing) return;
    this.#trialAtMs = undefined;
    this.#failureCount = 0;
  }

  #onMetadata(topic: string, info: TopicInfo, previous: TopicInfo | undefined): void {
    const { deps, budget } = this.#context;
    for (const warning of info.warnings.filter((one) => previous?.warnings.includes(one) !== true))
      deps.logger.warn({ topic, warning }, "topic can lose acknowledged records if one broker fails");
    if (previous === undefined || !isSameLayout(info, previous)) this.txnBatches.at(-1)?.close();
    if (this.#trialAtMs === undefined || this.txnBatches.length === 0) {
      this.#healthOf(topic).setFailure("topic", undefined);
      this.#endTrialsIfHealthy();
    }
    budget.wake();
    this.#onChange();
  }
}
