import type { Abortable } from "../../../base/async/abort.ts";
import { CodedError } from "../../../base/errors.ts";
import type { SendTarget } from "../../../kafka/protocol/api.ts";
import type { PositionWrite } from "../../../kafka/records/committed-records.ts";
import type { Batch, Destination } from "../batching/destination.ts";
import type { Position } from "../output.ts";

/** A destination that writes lines and positions atomically. It manages producer ids, epochs and sequences itself. */
export interface TransactionalDestination extends Omit<Destination, "initProducer" | "send"> {
  /**
   * Ensures that the positions topic exists, fences earlier producers with this transactional id, and ends their open
   * transaction. After a DeliveryError, retry with backoff.
   */
  fence(options: FenceOptions): Promise<Producer>;
  /**
   * Returns the last committed value of each live key with this prefix, up to the log end offset at the time of the
   * call. It fences no producer, and waits for open transactions below that offset. Rejects with DeliveryError.
   */
  read(prefix: Uint8Array, options: Abortable): Promise<readonly Position[]>;
  /** Closes the current producer and tries to abort its open transaction. Rejects only if the signal aborts. */
  retire(options: Abortable): Promise<void>;
}

export interface FenceOptions extends Abortable {
  /** Replaces the configured transaction timeout, as far as the brokers allow. */
  readonly extendedTimeoutMs?: number | undefined;
}

export interface TransactionOptions {
  /** The transactional id. */
  readonly id: string;
  readonly positionsTopic: string;
  /** `transaction.timeout.ms`. The coordinator aborts a transaction that stays open longer, and fences its producer. */
  readonly timeoutMs: number;
}

/**
 * A transactional producer. It has one transaction at a time, which the first `send` or `put` begins.
 *
 * After a method rejects with {@link ProducerLost} or the signal's reason, the producer is unusable: call `fence`.
 */
export interface Producer {
  /**
   * Resolves once the prepared batch is written in the transaction. Call it for all batches without awaiting; each
   * partition keeps the call order. Retriable errors are retried briefly. After a DeliveryError the transaction must be
   * aborted, and later batches of that partition reject with {@link SKIPPED}. The caller still owns the batch and may
   * send it again, but must not release it before the call settles.
   */
  send(target: SendTarget, batch: Batch): Promise<void>;
  /** Like `send`, for any number of records to the positions topic. */
  put(records: readonly PositionWrite[]): Promise<void>;
  /**
   * Call it after every `send` and `put` has resolved. Resolves once the transaction is committed, and retries if there
   * is no response. After ProducerLost the outcome is unknown. It never rejects with DeliveryError.
   */
  commit(options: Abortable): Promise<void>;
  /**
   * Waits for in-flight sends, and resolves once nothing of this transaction can be committed, even by a delayed
   * request. The next transaction may then begin. It never rejects with DeliveryError.
   */
  abort(options: Abortable): Promise<void>;
}

/** DeliveryError code for a batch that was not sent because an earlier one failed. */
export const SKIPPED = "TRANSACTION_SKIPPED";

/**
 * The producer was fenced, timed out, expired or lost contact with the brokers. The cause may always be a successor
 * with the same transactional id, so call `read` before the next `fence`. The message is shown to operators.
 */
export class ProducerLost extends CodedError {}
