import type { DeliveryError } from "../../../kafka/delivery-error.ts";
import type { SendTarget } from "../../../kafka/protocol/api.ts";
import type { ProducerIdAndEpoch, ProducerState } from "../../../kafka/records/batch-header.ts";
import type { Delivery, TopicWarning } from "../output.ts";
import type { BatchLedger } from "./batch-ledger.ts";

/**
 * The driver-specific part of a sink: how lines are encoded into a batch, and how a batch is made durable. Ordering,
 * retries, limits and acknowledgements are common to all drivers and live in BatchedSink.
 */
export interface Destination {
  /** Fetches a topic's metadata and opens what writing needs. After a DeliveryError it is retried with backoff. */
  describe(topic: string, options: { readonly signal: AbortSignal }): Promise<TopicInfo>;
  newBatch(topic: TopicInfo, compression?: Delivery["compression"]): Batch;
  /** The pool of its batches' buffers, whose memory the sink caps. */
  readonly buffers?: { limitSpares(bytes: number): void };
  /** Upper bound on the memory that framing and headers add to each line of this delivery. */
  lineOverheadBytes(delivery: Delivery): number;
  /**
   * Gets a producer id. Present only for an idempotent producer (KIP-98), which allows several in-flight batches per
   * partition, each sent in order with its sequence. `isFresh` asks for an id that no other partition shares.
   */
  readonly initProducer?: (options: { readonly isFresh: boolean }) => Promise<ProducerIdAndEpoch>;
  /**
   * Resolves once the batch is durable. Rejects with DeliveryError if it failed or the outcome is unknown. Without
   * `initProducer`, each partition has one call in flight, and a durable batch is never sent again.
   */
  send(target: SendTarget, batch: Batch, producer?: ProducerState): Promise<void>;
  /** For the remedy `rewrite`: returns a prepared copy that the topic may accept, or undefined if no option is left. */
  rewrite?(topic: string, batch: Batch, error: DeliveryError): Promise<Batch | undefined>;
  close(): Promise<void>;
}

export interface TopicInfo {
  readonly name: string;
  readonly partitions: number;
  /** The racks of the partitions' preferred leaders. Absent if none is known. */
  readonly racks?: {
    readonly byPartition: readonly (string | undefined)[];
    readonly names: ReadonlySet<string>;
  };
  /** Like `batch.size`. A longer line gets a batch of its own. */
  readonly batchBytesMax: number;
  readonly warnings: readonly TopicWarning[];
}

/** Encoded lines for one partition, from any number of files. The holder owns its memory until `release()`. */
export interface Batch {
  readonly ledger: BatchLedger;
  /** Size after `prepare()`, for batches that compress. The buffer is at most twice as large, or 1 KiB. */
  readonly recordsBytes?: number;
  /**
   * Encodes as many lines from index `first` as fit (at least one if the batch is empty) and records them in the
   * ledger. Returns the index after the last line taken, which is `first` if the batch is full.
   */
  append(delivery: Delivery, lines: { readonly first: number; readonly lineOverheadBytes: number }): number;
  /** Compresses the batch. Called once, after the last append. */
  prepare(): Promise<void>;
  /** A prepared copy with only these lines. The indexes must ascend and not be empty. */
  select(lines: readonly number[]): Promise<Batch>;
  /** The values of a prepared batch. They stay valid after `release()`. */
  lines(): Promise<readonly Buffer[]>;
  /** Frees the memory. Idempotent. */
  release(): void;
}
