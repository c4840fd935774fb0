import { invariant } from "../../../base/invariant.ts";
import { DeliveryError } from "../../../kafka/delivery-error.ts";
import type { QueueDeps } from "../options.ts";
import type { Delivery, ShippedFile } from "../output.ts";
import type { BatchLedger } from "./batch-ledger.ts";
import type { Batch, Destination, TopicInfo } from "./destination.ts";
import type { FailureLog } from "./failure-log.ts";
import { fixRejectedBatch } from "./fix-rejected-batch.ts";
import { Latch } from "./latch.ts";
import { type Now, RetryWindow, type Step } from "./retry-window.ts";

/** What a partition queue needs from its topic. */
export interface QueueHost {
  readonly name: string;
  readonly info: TopicInfo;
  /** Incremented by each metadata refresh. */
  readonly metadataVersion: number;
  /** Requests a metadata refresh. The host calls `wake()` when it is done. */
  refresh(): void;
  /** The queue is no longer full, because compression has caught up. */
  hasRoomAgain(): void;
  isWanted(file: ShippedFile): boolean;
  /** Sets the partition's current error. Undefined clears it. */
  setFailure(partition: number, error: DeliveryError | undefined): void;
  /** These lines have left the queue, so their memory can be released. */
  freed(lines: BatchLedger): void;
}

export interface QueueContext {
  readonly destination: Destination;
  readonly deps: QueueDeps;
  readonly failureLog: FailureLog;
  /** Resolves when a partial batch that was opened at this monotonic time should be sent. */
  readonly linger: (sinceMs: number) => Promise<void>;
  /** Aborted when the sink closes. */
  readonly signal: AbortSignal;
}

/** Enough to keep five batches in flight. Queueing more would waste memory, since the lines are still in the file. */
const QUEUED_BYTES_MAX = 6 * 1024 * 1024;
/** Limit on queued bytes that await compression. Only these use all the memory that they are charged for. */
export const UNPREPARED_BYTES_MAX = 2 * 1024 * 1024;

interface ClosedBatch {
  readonly batch: Batch;
  readonly prepared: Promise<void>;
  /** Ordinal within the queue. Batches that result from a split inherit it. */
  readonly number: number;
}

/** The ordered batches of one partition. The newest batch accumulates lines; a {@link RetryWindow} decides when the others are sent. */
export class PartitionQueue {
  readonly index: number;
  readonly #host: QueueHost;
  readonly #context: QueueContext;
  readonly #window: RetryWindow<ClosedBatch>;
  /** Opened by any event that may change the next step. */
  readonly #changed = new Latch();
  readonly #drainWaiters: { readonly number: number; readonly resolve: () => void }[] = [];
  #open: Batch | undefined;
  #openCompression: Delivery["compression"];
  #openedAtMs = 0;
  #closedBatches = 0;
  #queuedBytes = 0;
  #unpreparedBytes = 0;
  #isRunning = false;
  #isStuck = false;
  #hasUnwanted = false;
  /** The metadata version that an error showed to be stale. Nothing is sent until the topic has a newer one. */
  #staleMetadataVersion = -1;

  constructor(host: QueueHost, index: number, context: QueueContext) {
    this.#host = host;
    this.index = index;
    this.#context = context;
    this.#window = new RetryWindow({ isIdempotent: context.destination.initProducer !== undefined });
  }

  /** True if the last attempt failed. The partition then accepts no more lines. */
  get isStuck(): boolean {
    return this.#isStuck;
  }

  get isFull(): boolean {
    return this.#queuedBytes >= QUEUED_BYTES_MAX || this.#unpreparedBytes >= UNPREPARED_BYTES_MAX;
  }

  get ledgers(): readonly BatchLedger[] {
    return [...this.#window.batches().map(({ batch }) => batch), this.#open].flatMap(
      (batch) => batch?.ledger ?? [],
    );
  }

  /** Appends all lines synchronously. Each is charged `lineOverheadBytes` on top of its file bytes. */
  append(delivery: Delivery, lineOverheadBytes: number): void {
    if (delivery.compression !== this.#openCompression) this.#closeOpen();
    this.#openCompression = delivery.compression;
    const { from, to, count } = delivery.spans;
    this.#queuedBytes += to - from + count * lineOverheadBytes;
    for (let first = 0; first < delivery.spans.count;) {
      if (this.#open === undefined) this.#openedAtMs = this.#context.deps.clock.monotonicMs();
      this.#open ??= this.#context.destination.newBatch(this.#host.info, delivery.compression);
      first = this.#open.append(delivery, { first, lineOverheadBytes });
      if (first < delivery.spans.count) this.#closeOpen();
    }
    // `#run` rejects only on a bug, which should crash the process.
    if (!this.#isRunning) void this.#run();
  }

  /** Sends without lingering, and resolves when every line accepted so far has left the queue. */
  drain(): Promise<void> {
    this.#closeOpen();
    if (this.#window.size === 0) return Promise.resolve();
    return new Promise((resolve) => this.#drainWaiters.push({ number: this.#closedBatches, resolve }));
  }

  wake(): void {
    this.#changed.open();
  }

  /** Some files were abandoned. Their lines are dropped as soon as no batch is in flight. */
  abandon(): void {
    this.#hasUnwanted = true;
    this.#closeOpen();
    this.wake();
  }

  /** Releases all batches without acknowledging them. Call only after the signal has aborted. */
  discard(): void {
    this.#open?.release();
    this.#open = undefined;
    for (const { batch } of this.#window.batches()) batch.release();
    this.#window.clear();
    this.#changed.fail(this.#context.signal.reason);
  }

  #closeOpen(): void {
    const batch = this.#open;
    if (batch === undefined) return;
    this.#open = undefined;
    const prepared = this.#prepare(batch);
    // `prepared` is awaited before the send. Until then a failure must not count as an unhandled rejection.
    prepared.catch(() => undefined);
    this.#window.add({ batch, prepared, number: ++this.#closedBatches }, batch.ledger.lines);
    this.wake();
  }

  async #prepare(batch: Batch): Promise<void> {
    this.#unpreparedBytes += batch.ledger.chargedBytes;
    await batch.prepare();
    const wasFull = this.isFull;
    this.#unpreparedBytes -= batch.ledger.chargedBytes;
    if (wasFull && !this.isFull) this.#host.hasRoomAgain();
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    try {
      while (this.#open !== undefined || this.#window.size > 0) {
        this.#changed.close();
        if (this.#window.size > 0) await this.#step().catch((error) => this.#stepFailed(error));
        else await this.#linger();
      }
    } catch (error) {
      if (!this.#context.signal.aborted) throw error;
    } finally {
      this.#isRunning = false;
    }
  }

  async #linger(): Promise<void> {
    const closedBefore = this.#closedBatches;
    void this.#context
      .linger(this.#openedAtMs)
      .then(() => this.#closedBatches === closedBefore && this.wake());
    await this.#wait(undefined);
    this.#closeOpen();
  }

  async #step(): Promise<void> {
    const { nowMs } = this.#now();
    if (this.#hasUnwanted) return await (this.#window.isIdle ? this.#dropUnwanted() : this.#wait(undefined));
    if (this.#staleMetadataVersion === this.#host.metadataVersion) {
      // Back off before the refresh, so the brokers' metadata has time to converge.
      if (nowMs < this.#window.notBeforeMs) return await this.#wait(this.#window.notBeforeMs);
      this.#host.refresh();
      return await this.#wait(undefined);
    }
    const step = this.#window.next({ nowMs, partition: this.index % this.#host.info.partitions });
    switch (step.kind) {
      case "send":
        // Compression can finish out of order, so wait here to keep the send order.
        await step.batch.prepared;
        this.#context.signal.throwIfAborted();
        return void this.#send(step);
      case "init-producer": {
        const identity = await this.#context.destination.initProducer?.(step);
        invariant(identity !== undefined, "an idempotent destination provides a producer identity");
        return this.#window.setProducer(identity);
      }
      case "fix":
        return await this.#fix(step.batch, step.error);
      case "wait":
        return await this.#wait(step.untilMs);
      default:
        step satisfies never;
    }
  }

  /** Waits for a state change, or until `untilMs`. */
  async #wait(untilMs: number | undefined): Promise<void> {
    const { signal, deps } = this.#context;
    signal.throwIfAborted();
    if (untilMs === undefined) return await this.#changed.wait();
    const timer = new AbortController();
    deps.clock.sleep(Math.max(0, untilMs - this.#now().nowMs), timer).then(
      () => this.wake(),
      () => undefined,
    );
    await this.#changed.wait().finally(() => timer.abort(null));
  }

  /** Rejects only on a bug, which should crash the process. */
  async #send({
    batch,
    partition,
    attempt,
    producer,
  }: Extract<Step<ClosedBatch>, { kind: "send" }>): Promise<void> {
    const { destination, signal } = this.#context;
    let error: DeliveryError | undefined;
    try {
      await destination.send({ topic: this.#host.name, partition }, batch.batch, producer);
    } catch (thrown) {
      if (thrown instanceof DeliveryError) error = thrown;
      else if (!signal.aborted) throw thrown;
    }
    if (signal.aborted) return;
    const { settled, failure } = this.#window.completed(attempt, error, this.#now());
    for (const { batch } of settled) {
      batch.release();
      this.#setFailure(undefined);
      batch.ledger.acked();
      this.#free(batch.ledger);
    }
    if (failure !== undefined) this.#failed(failure);
    this.wake();
  }

  async #fix(closed: ClosedBatch, error: DeliveryError): Promise<void> {
    const { parts, deadLettered } = await fixRejectedBatch(closed.batch, error, {
      ...this.#context,
      topic: this.#host.name,
    });
    this.#replace(closed, parts);
    if (deadLettered === undefined) return;
    this.#setFailure(undefined);
    const { lines } = deadLettered;
    this.#context.failureLog.rejected(this.#host.name, { error, lineBytes: lines.bytes, lines: lines.lines });
    lines.rejected(deadLettered.error);
    this.#free(lines);
  }

  async #dropUnwanted(): Promise<void> {
    this.#hasUnwanted = false;
    const isWanted = ({ file }: { readonly file: ShippedFile }) => this.#host.isWanted(file);
    for (const closed of this.#window.replaceable(({ batch }) => batch.ledger.ranges().some(isWanted))) {
      const { ledger } = closed.batch;
      if (ledger.ranges().every(isWanted)) continue;
      await closed.prepared;
      const wanted = ledger.linesWhere((_, file) => isWanted({ file }));
      const dropped = ledger.select(ledger.linesWhere((_, file) => !isWanted({ file })));
      this.#replace(closed, wanted.length === 0 ? [] : [await closed.batch.select(wanted)]);
      this.#free(dropped);
    }
    if (this.#window.size === 0) this.#setFailure(undefined);
  }

  #replace(old: ClosedBatch, parts: readonly Batch[]): void {
    this.#context.signal.throwIfAborted();
    this.#window.replace(
      old,
      parts.map((batch) => ({ batch: { ...old, batch }, lines: batch.ledger.lines })),
    );
    old.batch.release();
  }

  /** Handles the failure of an "init-producer" or "fix" step. */
  #stepFailed(error: unknown): void {
    this.#context.signal.throwIfAborted();
    if (!(error instanceof DeliveryError)) throw error;
    this.#window.stepFailed(error, this.#now());
    this.#failed(error);
  }

  #failed(error: DeliveryError): void {
    this.#context.deps.observer?.onError({ topic: this.#host.name, code: error.code });
    if (error.isTopicStale) this.#staleMetadataVersion = this.#host.metadataVersion;
    if (!error.needsFix) this.#setFailure(error);
  }

  #setFailure(error: DeliveryError | undefined): void {
    if (error === undefined && !this.#isStuck) return;
    this.#isStuck = error !== undefined;
    this.#host.setFailure(this.index, error);
  }

  #free(lines: BatchLedger): void {
    this.#queuedBytes -= lines.chargedBytes;
    this.#host.freed(lines);
    const [first] = this.#window.batches();
    const oldest = first?.number ?? Number.POSITIVE_INFINITY;
    while (this.#drainWaiters[0] !== undefined && this.#drainWaiters[0].number < oldest)
      this.#drainWaiters.shift()?.resolve();
  }

  #now(): Now {
    const { clock, random } = this.#context.deps;
    return { nowMs: clock.monotonicMs(), random };
  }
}
