import { DeliveryError } from "../../../kafka/delivery-error.ts";
import type { PositionWrite } from "../../../kafka/records/committed-records.ts";
import type { ShippedFile } from "../output.ts";
import type { TopicTxnBatch } from "./topic-backlog.ts";
import { type Producer, ProducerLost, SKIPPED } from "./transactional-destination.ts";
import type { PartitionBatch } from "./txn-batch.ts";

export interface BatchFailure {
  readonly txnBatch: TopicTxnBatch;
  readonly partitionBatch: PartitionBatch;
  readonly error: DeliveryError;
}

export type Outcome =
  { readonly kind: "committed" | "aborted" } | { readonly kind: "lost"; readonly error: ProducerLost };

/** One attempt to commit some transaction batches together with their positions. */
export class Transaction {
  readonly txnBatches: readonly TopicTxnBatch[];
  /** The record batches that failed, not counting skipped ones. */
  readonly failures: BatchFailure[] = [];
  positionsFailure: DeliveryError | undefined;
  /** Once true, only the destination knows whether the transaction is committed. */
  isCommitRequested = false;
  #mustAbort = false;
  /** An error that ends more than this transaction: a lost producer or a bug. */
  #thrown: unknown;

  constructor(txnBatches: readonly TopicTxnBatch[]) {
    this.txnBatches = txnBatches;
    for (const txnBatch of txnBatches) txnBatch.close();
  }

  holds(matches: (file: ShippedFile) => boolean): boolean {
    return this.txnBatches.some((txnBatch) => txnBatch.holds(matches));
  }

  /** Marks the transaction for abort. Has no effect once the commit is requested. */
  cancel(): void {
    this.#mustAbort = true;
  }

  /** The position of each file at the end of its last delivery. */
  positions(): readonly PositionWrite[] {
    const ends = new Map(this.txnBatches.values().flatMap((txnBatch) => txnBatch.ends()));
    return [...ends].flatMap(([file, to]) => file.positionAt(to));
  }

  /** No batch is in flight when this call settles. Rejects only on a bug or if the signal aborts. */
  async run(
    producer: Producer,
    positions: readonly PositionWrite[],
    { signal }: { readonly signal: AbortSignal },
  ): Promise<Outcome> {
    try {
      await this.#write(producer, positions);
      signal.throwIfAborted();
      if (this.#mustAbort) {
        await producer.abort({ signal });
        return { kind: "aborted" };
      }
      this.isCommitRequested = true;
      await producer.commit({ signal });
      return { kind: "committed" };
    } catch (error) {
      if (error instanceof ProducerLost) return { kind: "lost", error };
      throw error;
    }
  }

  /** Sends the first batches while the last ones are still being compressed. */
  async #write(producer: Producer, positions: readonly PositionWrite[]): Promise<void> {
    const partitionBatches = this.txnBatches.flatMap((txnBatch) =>
      txnBatch.partitionBatches.map((partitionBatch) => ({ txnBatch, partitionBatch })),
    );
    // Waiting lets the positions share a Produce request with the first batch.
    await partitionBatches[0]?.partitionBatch.prepared;
    const writes = [
      this.#watch(producer.put(positions), (error) => {
        this.positionsFailure = error;
      }),
    ];
    for (const { txnBatch, partitionBatch } of partitionBatches) {
      await partitionBatch.prepared;
      if (this.#mustAbort) break;
      // A recreated topic may have fewer partitions.
      const { topic, partition } = partitionBatch;
      const target = { topic, partition: partition % txnBatch.backlog.partitionsOf(topic) };
      writes.push(
        this.#watch(producer.send(target, partitionBatch.batch), (error) =>
          this.failures.push({ txnBatch, partitionBatch, error }),
        ),
      );
    }
    await Promise.all(writes);
    if (this.#thrown !== undefined) throw this.#thrown;
  }

  /** Never rejects. */
  async #watch(writing: Promise<void>, onFailure: (error: DeliveryError) => void): Promise<void> {
    try {
      await writing;
    } catch (error) {
      this.#mustAbort = true;
      if (!(error instanceof DeliveryError)) this.#thrown ??= error;
      else if (error.code !== SKIPPED) onFailure(error);
    }
  }
}
