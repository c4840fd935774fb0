import type { Abortable } from "../../base/async/abort.ts";
import { CodedError } from "../../base/errors.ts";
import type { Batch, Destination, SendTarget } from "./destination.ts";
import type { Position, PositionWrite } from "./transactional-port.ts";

/** A destination that writes lines and positions in one transaction. It keeps producer ids, epochs and sequences to itself. */
export interface TransactionLog extends Omit<Destination, "identify" | "send"> {
  /**
   * Makes sure of the positions topic, fences every former producer of this id, and ends its open transaction.
   * Rejects with DeliveryError while it cannot: ask again after a back-off.
   */
  fence(options: Abortable): Promise<Producer>;
  /**
   * The last committed value of each key that begins with `prefix`, up to the end that the log has at the call. Deleted keys
   * are left out. It fences nobody, and waits for transactions that are open before that end. Rejects with DeliveryError.
   */
  read(prefix: Uint8Array, options: Abortable): Promise<readonly Position[]>;
  /** Ends the last producer, and aborts its open transaction if that can be done. It rejects only with the signal's reason. */
  retire(options: Abortable): Promise<void>;
}

export interface TransactionLogOptions {
  /** The transactional id. */
  readonly id: string;
  readonly positionsTopic: string;
  /** The destination aborts a transaction that is open for longer, and fences its producer. */
  readonly timeoutMs: number;
}

/**
 * One producer. It has one transaction at a time, which the first `send` or `put` begins.
 *
 * A method that rejects with {@link ProducerLost} or with the signal's reason ends the producer. Only `fence` goes on from there.
 */
export interface Producer {
  /**
   * Resolves once the prepared batch is in the transaction. Call it for all batches without waiting: those of a partition keep
   * the order of the calls. Passing trouble is retried for a short time. After a DeliveryError only `abort` is left, and the
   * later batches of that partition reject with the code {@link SKIPPED}. The batch stays the caller's, and may be sent again.
   * Its memory is in use until the call has settled.
   */
  send(target: SendTarget, batch: Batch): Promise<void>;
  /** Like `send`, for the positions topic. It takes any number of records. */
  put(records: readonly PositionWrite[]): Promise<void>;
  /**
   * Call it when every `send` and `put` has resolved. Resolves once the transaction is committed. Without an answer it asks again.
   * After ProducerLost the outcome is unknown. It never rejects with DeliveryError.
   */
  commit(options: Abortable): Promise<void>;
  /**
   * Waits for the sends that are on their way, and resolves once nothing of this transaction can be committed, not even by a
   * request that arrives late. Then the next one may begin. It never rejects with DeliveryError.
   */
  abort(options: Abortable): Promise<void>;
}

/** The code of a DeliveryError for a batch that is not to blame: another one has failed before it. */
export const SKIPPED = "TRANSACTION_SKIPPED";

/**
 * The producer is gone: it was fenced, timed out, has expired, or has lost touch with the destination. A successor may be the
 * cause in each case, so `read` comes before the next `fence`. The message is a sentence for people.
 */
export class ProducerLost extends CodedError {}
