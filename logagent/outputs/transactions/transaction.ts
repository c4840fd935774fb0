import { DeliveryError } from "../destination.ts";
import type { ShippedFile } from "../port.ts";
import type { Producer } from "../transaction-log.ts";
import { ProducerLost, SKIPPED } from "../transaction-log.ts";
import type { PositionWrite } from "../transactional-port.ts";
import type { Piece } from "./parcel.ts";
import type { TopicParcel } from "./topic-parcels.ts";

export interface BatchFailure {
  readonly parcel: TopicParcel;
  readonly piece: Piece;
  readonly error: DeliveryError;
}

export type Outcome =
  | { readonly kind: "committed" | "aborted" }
  | { readonly kind: "lost"; readonly error: ProducerLost };

/** One attempt to commit some transaction batches together with their positions. */
export class Transaction {
  readonly parcels: readonly TopicParcel[];
  /** The record batches that failed, not counting skipped ones. */
  readonly failures: BatchFailure[] = [];
  ownFailure: DeliveryError | undefined;
  /** Once true, only the destination knows whether the transaction is committed. */
  isCommitAsked = false;
  #isSpoiled = false;
  /** An error that ends more than this transaction: a lost producer or a bug. */
  #thrown: unknown;

  constructor(parcels: readonly TopicParcel[]) {
    this.parcels = parcels;
    for (const parcel of parcels) parcel.close();
  }

  holds(isMeant: (file: ShippedFile) => boolean): boolean {
    return this.parcels.some((parcel) => parcel.holds(isMeant));
  }

  /** Marks the transaction for abort. Has no effect once the commit is requested. */
  callOff(): void {
    this.#isSpoiled = true;
  }

  /** The position of each file at the end of its last delivery. */
  positions(): readonly PositionWrite[] {
    const ends = new Map(this.parcels.values().flatMap((parcel) => parcel.ends()));
    return [...ends].flatMap(([file, to]) => file.positionAt(to));
  }

  /** No batch is in flight when it settles. Rejects only on a bug or if the signal aborts. */
  async run(
    producer: Producer,
    positions: readonly PositionWrite[],
    { signal }: { readonly signal: AbortSignal },
  ): Promise<Outcome> {
    try {
      await this.#write(producer, positions);
      signal.throwIfAborted();
      if (this.#isSpoiled) {
        await producer.abort({ signal });
        return { kind: "aborted" };
      }
      this.isCommitAsked = true;
      await producer.commit({ signal });
      return { kind: "committed" };
    } catch (error) {
      if (error instanceof ProducerLost) return { kind: "lost", error };
      throw error;
    }
  }

  /** Sends the first batches while the last ones are still being compressed. */
  async #write(producer: Producer, positions: readonly PositionWrite[]): Promise<void> {
    const pieces = this.parcels.flatMap((parcel) => parcel.pieces.map((piece) => ({ parcel, piece })));
    // Waiting lets the positions share a Produce request with the first batch.
    await pieces[0]?.piece.prepared;
    const writes = [
      this.#watch(producer.put(positions), (error) => {
        this.ownFailure = error;
      }),
    ];
    for (const { parcel, piece } of pieces) {
      await piece.prepared;
      if (this.#isSpoiled) break;
      // A recreated topic may have fewer partitions.
      const target = { topic: parcel.topic.name, partition: piece.partition % parcel.topic.partitions };
      writes.push(
        this.#watch(producer.send(target, piece.batch), (error) =>
          this.failures.push({ parcel, piece, error }),
        ),
      );
    }
    await Promise.all(writes);
    if (this.#thrown !== undefined) throw this.#thrown;
  }

  /** Never rejects. */
  async #watch(writing: Promise<void>, blame: (error: DeliveryError) => void): Promise<void> {
    try {
      await writing;
    } catch (error) {
      this.#isSpoiled = true;
      if (!(error instanceof DeliveryError)) this.#thrown ??= error;
      else if (error.code !== SKIPPED) blame(error);
    }
  }
}
