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

/** One attempt to commit some parcels with their positions. */
export class Transaction {
  readonly parcels: readonly TopicParcel[];
  /** The batches that are to blame. */
  readonly failures: BatchFailure[] = [];
  /** A failure of the positions. */
  ownFailure: DeliveryError | undefined;
  /** From then on only the destination knows whether it is committed. */
  isCommitAsked = false;
  #isSpoiled = false;
  /** What ends more than the transaction: a lost producer, or a bug. */
  #thrown: unknown;

  constructor(parcels: readonly TopicParcel[]) {
    this.parcels = parcels;
    for (const parcel of parcels) parcel.close();
  }

  holds(isMeant: (file: ShippedFile) => boolean): boolean {
    return this.parcels.some((parcel) => parcel.holds(isMeant));
  }

  /** It will be aborted. Too late once the commit is asked for. */
  callOff(): void {
    this.#isSpoiled = true;
  }

  /** The position of each file at the end of its last delivery. */
  positions(): readonly PositionWrite[] {
    const ends = new Map(this.parcels.values().flatMap((parcel) => parcel.ends()));
    return [...ends].flatMap(([file, to]) => file.positionAt(to));
  }

  /** No batch is on its way when it settles. Rejects for bugs, and with the signal's reason. */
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

  /** The first batches are sent while the last ones are compressed. */
  async #write(producer: Producer, positions: readonly PositionWrite[]): Promise<void> {
    const pieces = this.parcels.flatMap((parcel) => parcel.pieces.map((piece) => ({ parcel, piece })));
    // The positions then share their request with the first batch.
    await pieces[0]?.piece.prepared;
    const writes = [
      this.#watch(producer.put(positions), (error) => {
        this.ownFailure = error;
      }),
    ];
    for (const { parcel, piece } of pieces) {
      await piece.prepared;
      if (this.#isSpoiled) break;
      // A topic that was made anew may have fewer partitions.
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
