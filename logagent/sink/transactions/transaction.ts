import { DeliveryError } from "../destination.ts";
import type { ShippedFile } from "../port.ts";
import type { PositionChange, Producer } from "../transaction-log.ts";
import { ProducerLost, SKIPPED } from "../transaction-log.ts";
import type { Piece } from "./parcel.ts";
import type { TopicParcel } from "./topic-parcels.ts";

export interface BatchFailure {
  readonly parcel: TopicParcel;
  readonly piece: Piece;
  readonly error: DeliveryError;
}

/** One attempt to commit some parcels with their positions. */
export class Transaction {
  readonly parcels: readonly TopicParcel[];
  /** The batches that are to blame. */
  readonly failures: BatchFailure[] = [];
  /** A failure of the positions or of the commit. */
  ownFailure: DeliveryError | undefined;
  /** From then on only the destination knows whether it is committed. */
  isCommitAsked = false;
  #isSpoiled = false;
  #isCalledOff = false;

  constructor(parcels: readonly TopicParcel[]) {
    this.parcels = parcels;
  }

  get isCalledOff(): boolean {
    return this.#isCalledOff;
  }

  holds(isMeant: (file: ShippedFile) => boolean): boolean {
    return this.parcels.some((parcel) => parcel.holds(isMeant));
  }

  /** It will be aborted. Too late once the commit is asked for. */
  callOff(): void {
    this.#isCalledOff = true;
  }

  /** The position of each file at the end of its last delivery. */
  positions(): readonly PositionChange[] {
    const ends = new Map(this.parcels.values().flatMap((parcel) => parcel.ends()));
    return [...ends].flatMap(([file, to]) => file.positionAt(to));
  }

  /** The parcels must be prepared. No batch is on its way when it settles. Rejects for bugs, and with the signal's reason. */
  async run(
    producer: Producer,
    positions: readonly PositionChange[],
    { signal }: { readonly signal: AbortSignal },
  ): Promise<"committed" | "aborted" | ProducerLost> {
    try {
      await this.#write(producer, positions);
      signal.throwIfAborted();
      if (!this.#isSpoiled && !this.#isCalledOff && (await this.#commit(producer, signal)))
        return "committed";
      await producer.abort({ signal });
      return "aborted";
    } catch (error) {
      if (error instanceof ProducerLost) return error;
      throw error;
    }
  }

  async #write(producer: Producer, positions: readonly PositionChange[]): Promise<void> {
    const sends = this.parcels.flatMap((parcel) =>
      parcel.pieces.map((piece) => {
        // A topic that was made anew may have fewer partitions.
        const target = { topic: parcel.topic.name, partition: piece.partition % parcel.topic.partitions };
        return this.#watch(producer.send(target, piece.batch), (error) =>
          this.failures.push({ parcel, piece, error }),
        );
      }),
    );
    const put = this.#watch(producer.put(positions), (error) => {
      this.ownFailure = error;
    });
    for (const result of await Promise.allSettled([...sends, put]))
      if (result.status === "rejected") throw result.reason;
  }

  async #watch(writing: Promise<void>, blame: (error: DeliveryError) => void): Promise<void> {
    try {
      await writing;
    } catch (error) {
      if (!(error instanceof DeliveryError)) throw error;
      this.#isSpoiled = true;
      if (error.code !== SKIPPED) blame(error);
    }
  }

  async #commit(producer: Producer, signal: AbortSignal): Promise<boolean> {
    this.isCommitAsked = true;
    try {
      await producer.commit({ signal });
      return true;
    } catch (error) {
      if (!(error instanceof DeliveryError)) throw error;
      this.isCommitAsked = false;
      this.ownFailure = error;
      return false;
    }
  }
}
