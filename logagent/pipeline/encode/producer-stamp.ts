/** A broker rejects batches whose epoch is lower than the last one it saw for the producer id (KIP-98, KIP-360). */
export interface ProducerIdAndEpoch {
  readonly producerId: bigint;
  readonly epoch: number;
  /** Identifies the cluster that issued the id. */
  readonly issuer?: object;
}

/** The producer fields of a record batch header. `baseSequence` wraps to 0 after 31 bits. */
export interface ProducerState extends ProducerIdAndEpoch {
  readonly baseSequence: number;
  /** Present if the batch is transactional. */
  readonly transaction?: TransactionInfo;
}

export interface TransactionInfo {
  /** The transactional id. */
  readonly id: string;
  /** Transaction version 2 (KIP-890): Produce adds the partition implicitly, and each transaction bumps the epoch. */
  readonly isVersion2: boolean;
}
