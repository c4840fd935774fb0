import { DeliveryError } from "../../destination.ts";
import type { SinkDeps } from "../../options.ts";
import { ProducerLost } from "../../transaction-log.ts";
import { CODES } from "../outcomes.ts";
import type { Transactor } from "../protocol/transactions.ts";
import { END_TRANSACTION, END_TRANSACTION_2 } from "../protocol/transactions.ts";
import type { Coordinator } from "./coordinator.ts";
import { Patience } from "./patience.ts";

/** So long a silent coordinator is asked again. Then the producer is lost, and the positions tell the outcome. */
const END_PATIENCE_MS = 15_000;
/** The coordinator keeps this epoch for fencing. Nothing can fence or time out a transaction that uses it. */
const EPOCH_RESERVED = 0x7fff;

type Ending = Transactor & { readonly isCommit: boolean };

/** The producer's identity, and the ways in which a transaction ends. Methods reject with DeliveryError or ProducerLost. */
export class ProducerEpoch {
  readonly isVersion2: boolean;
  /** An EndTxn of the present epoch may still be on its way. It would end the next transaction in its middle (KAFKA-17754). */
  hasStrayEnd = false;
  readonly #coordinator: Coordinator;
  readonly #deps: SinkDeps;
  #current: Transactor;
  /** The last EndTxn of version 2, while its markers may not be written. */
  #unsettled: Ending | undefined;

  constructor(
    first: Transactor,
    parts: { readonly coordinator: Coordinator; readonly deps: SinkDeps; readonly isVersion2: boolean },
  ) {
    this.#current = first;
    this.#coordinator = parts.coordinator;
    this.#deps = parts.deps;
    this.isVersion2 = parts.isVersion2;
  }

  /** It is another object for each epoch. */
  get current(): Transactor {
    return this.#current;
  }

  /**
   * The epoch must not be used. Brokers with KAFKA-20090 return the reserved one for the abort of a transaction that has timed out at
   * epoch 32766. InitProducerId then assigns a new producer id.
   */
  get isExhausted(): boolean {
    return this.#current.epoch === EPOCH_RESERVED;
  }

  async commit(signal: AbortSignal): Promise<void> {
    await this.#insist(() => this.#end(true), signal);
  }

  async abort(signal: AbortSignal): Promise<void> {
    await this.#insist(async () => {
      // The coordinator calls a producer fenced that aborts before the last markers are written.
      await this.#requireMarkers();
      await this.#end(false);
    }, signal);
  }

  /**
   * Aborts before version 2, where a batch may still be on its way. The markers of a plain abort have the old epoch, so a late
   * batch would hang, or be committed with the next transaction (KAFKA-14053). Fencing ourselves gives them a new one.
   */
  async abortByFencing(confirmOpen: () => Promise<void>, signal: AbortSignal): Promise<void> {
    await this.#insist(confirmOpen, signal);
    const { id, producerId, epoch } = this.#current;
    const next = await this.#insist(() => this.#coordinator.nextEpoch(), signal);
    // One epoch goes to the abort, and one to us. Any further one may have been a successor's.
    if (next.producerId !== producerId || next.epoch !== epoch + 2)
      throw new ProducerLost(
        "PRODUCER_FENCED",
        `Cannot go on after an abort: the transactional id ${id} has epoch ${next.epoch}, expected ${epoch + 2}`,
      );
    this.#current = { id, ...next };
  }

  /** A repeat of the last EndTxn changes nothing. Its answer is CONCURRENT_TRANSACTIONS until the markers are written. */
  async #requireMarkers(): Promise<void> {
    if (this.#unsettled === undefined) return;
    const { errorCode } = await this.#coordinator.request(END_TRANSACTION_2, this.#unsettled);
    if (errorCode === CODES.CONCURRENT_TRANSACTIONS)
      this.#coordinator.check(errorCode, "Cannot abort a transaction");
    this.#unsettled = undefined;
  }

  async #end(isCommit: boolean): Promise<void> {
    const request = { ...this.#current, isCommit };
    const { errorCode, next } = await this.#coordinator
      .request(this.isVersion2 ? END_TRANSACTION_2 : END_TRANSACTION, request)
      .catch((error: unknown) => {
        if (!this.isVersion2 && error instanceof DeliveryError && error.mayBeWritten) this.hasStrayEnd = true;
        throw error;
      });
    // No partition was added, so there is nothing to abort.
    if (errorCode === CODES.INVALID_TXN_STATE && !isCommit && !this.isVersion2) return;
    // In version 2 the abort after a timeout has this answer, because it takes just one epoch.
    const isAborted = errorCode === CODES.INVALID_TXN_STATE;
    this.#coordinator.check(
      isAborted ? CODES.PRODUCER_FENCED : errorCode,
      `Cannot ${isCommit ? "commit" : "abort"} a transaction`,
    );
    if (next === undefined) return;
    this.#current = { id: request.id, ...next };
    this.#unsettled = request;
  }

  #insist<Result>(attempt: () => Promise<Result>, signal: AbortSignal): Promise<Result> {
    return new Patience(this.#deps, END_PATIENCE_MS).insist(attempt, signal);
  }
}
