import { invariant } from "../../../base/invariant.ts";
import type { Problem, SinkProblemCode } from "../../../conf/diagnostics/problems.ts";
import { type Batch, DeliveryError, type TopicInfo } from "../batching/destination.ts";
import { fixRejectedBatch } from "../batching/fix-rejected-batch.ts";
import type { ByteAccount } from "../batching/memory-budget.ts";
import { UNPREPARED_BYTES_MAX } from "../batching/partition-queue.ts";
import { retryAtMs } from "../batching/retry-window.ts";
import { TopicInfoCache } from "../batching/topic-info-cache.ts";
import type { Delivery, ShippedFile, TopicStatus } from "../output.ts";
import { sinkProblem } from "../problems.ts";
import type { SessionContext } from "./context.ts";
import { type AdmittedDelivery, type PartitionBatch, TxnBatch, type TxnBatchHost } from "./txn-batch.ts";

export type TopicTxnBatch = TxnBatch<TopicBacklog>;

/** One topic's metadata and uncommitted lines within a session. */
export class TopicBacklog implements TxnBatchHost {
  readonly name: string;
  readonly account: ByteAccount;
  /** Oldest first. Only the last one can be open. */
  readonly txnBatches: TopicTxnBatch[] = [];
  readonly #context: SessionContext;
  readonly #onChange: () => void;
  readonly #metadata: TopicInfoCache;
  #failure: { readonly problem: Problem<SinkProblemCode>; readonly sinceMs: number } | undefined;
  #trialAtMs: number | undefined;
  #failureCount = 0;
  #unpreparedBytes = 0;
  #waitingDeliveries = 0;

  constructor(name: string, context: SessionContext, onChange: () => void) {
    this.name = name;
    this.#context = context;
    this.#onChange = onChange;
    this.account = context.budget.newAccount();
    this.#metadata = new TopicInfoCache(name, {
      ...context,
      isUnused: () => this.#isUnused,
      onUpdate: (info, previous) => this.#onMetadata(info, previous),
      onError: (error) => {
        if (this.#metadata.isStale) this.#report(error);
      },
    });
  }

  get status(): TopicStatus {
    if (this.#failure !== undefined) return { kind: "waiting", ...this.#failure };
    if (!this.#metadata.isLoaded) return { kind: "unknown" };
    return { kind: "ready", warnings: this.#metadata.info.warnings };
  }

  get partitions(): number {
    return this.#metadata.info.partitions;
  }

  get trialAtMs(): number | undefined {
    return this.#trialAtMs;
  }

  /** Whether it has lines that are ready for a transaction. */
  get isCandidate(): boolean {
    return this.txnBatches.length > 0 && !this.#metadata.isStale;
  }

  get acceptsLines(): boolean {
    return (
      !this.#metadata.isStale && this.#failure === undefined && this.#unpreparedBytes < UNPREPARED_BYTES_MAX
    );
  }

  /** Acquires memory for a delivery without waiting, or returns false. */
  tryAdmit(chargedBytes: number, isPaused: () => boolean): boolean {
    if (this.#metadata.isExpired && !this.#metadata.isStale) void this.#metadata.refresh();
    return this.#context.budget.tryAcquire(this.account, chargedBytes, isPaused);
  }

  async admit(
    chargedBytes: number,
    options: { readonly signal: AbortSignal; readonly isPaused: () => boolean },
  ): Promise<void> {
    this.#waitingDeliveries += 1;
    if (this.#metadata.isStale) void this.#metadata.refresh();
    try {
      await this.#context.budget.acquire(this.account, chargedBytes, options);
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

  newBatch(compression: Delivery["compression"]): Batch {
    return this.#context.destination.newBatch(this.#metadata.info, compression);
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
    this.#recovered();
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
    if (!error.needsFix) {
      this.#block(error);
      return "blocked";
    }
    deps.observer?.onError({ topic: this.name, code: error.code });
    try {
      const fixed = await fixRejectedBatch(partitionBatch.batch, error, {
        topic: this.name,
        destination,
        deps,
      });
      txnBatch.replace(partitionBatch, fixed, error);
      const { deadLettered } = fixed;
      if (deadLettered !== undefined)
        failureLog.rejected(this.name, { error, lineBytes: deadLettered.bytes, lines: deadLettered.lines });
    } catch (thrown) {
      if (!(thrown instanceof DeliveryError)) throw thrown;
      this.#block(thrown);
      return "blocked";
    }
    this.#trialAtMs = Math.max(this.#trialAtMs ?? 0, deps.clock.monotonicMs());
    if (error.isTopicStale) this.#metadata.invalidate();
    return "fixed";
  }

  /** Must not be called while a transaction is open. */
  async drop(isUnwanted: (file: ShippedFile) => boolean): Promise<void> {
    for (const txnBatch of this.txnBatches.filter((one) => one.holds(isUnwanted))) {
      await txnBatch.drop(isUnwanted);
      if (txnBatch.chargedBytes === 0) this.#remove(txnBatch);
    }
    // Without lines, no trial would ever clear the failure.
    if (this.txnBatches.length === 0 && (this.#isUnused || !this.#metadata.isStale)) this.#clearFailure();
  }

  /** Call after the session has ended, with no batch in flight. */
  discard(): void {
    for (const txnBatch of [...this.txnBatches]) this.#remove(txnBatch);
    this.#clearFailure();
  }

  get #isUnused(): boolean {
    return this.#context.signal.aborted || this.txnBatches.length + this.#waitingDeliveries === 0;
  }

  #remove(txnBatch: TopicTxnBatch): void {
    this.txnBatches.splice(this.txnBatches.indexOf(txnBatch), 1);
    txnBatch.release();
  }

  #block(error: DeliveryError): void {
    this.#report(error);
    this.#trialAtMs = this.#retryAtMs(error, this.#failureCount++);
    if (error.isTopicStale) this.#metadata.invalidate();
  }

  #report(error: DeliveryError): void {
    const { deps, failureLog } = this.#context;
    deps.observer?.onError({ topic: this.name, code: error.code });
    failureLog.failed(this.name, error);
    this.#failure = {
      problem: sinkProblem(error, this.name),
      sinceMs: this.#failure?.sinceMs ?? deps.clock.wallMs(),
    };
  }

  #clearFailure(): void {
    this.#context.failureLog.forget(this.name);
    this.#recovered();
    this.#context.budget.wake();
  }

  #recovered(): void {
    this.#context.failureLog.recovered(this.name);
    this.#failure = undefined;
    this.#trialAtMs = undefined;
    this.#failureCount = 0;
  }

  #retryAtMs(error: DeliveryError, failures: number): number {
    const { clock, random } = this.#context.deps;
    return retryAtMs(error, failures, { nowMs: clock.monotonicMs(), random });
  }

  #onMetadata(info: TopicInfo, previous: TopicInfo | undefined): void {
    const { deps, budget } = this.#context;
    for (const warning of info.warnings.filter((one) => previous?.warnings.includes(one) !== true))
      deps.logger.warn(
        { topic: this.name, warning },
        "topic can lose acknowledged records if one broker fails",
      );
    if (info.partitions !== previous?.partitions) this.txnBatches.at(-1)?.close();
    if (this.#trialAtMs === undefined || this.txnBatches.length === 0) this.#recovered();
    budget.wake();
    this.#onChange();
  }
}
