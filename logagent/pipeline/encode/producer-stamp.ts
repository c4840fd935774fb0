/** Who numbers batches. Of one id, what has a lower epoch than came before is refused (KIP-98, KIP-360). */
export interface ProducerIdentity {
  readonly producerId: bigint;
  readonly epoch: number;
  /** It stands for the cluster that gave the id. */
  readonly issuer?: object;
}

/** Who sends a batch, and the number of its first record; 31 bits, then 0 again. */
export interface ProducerStamp extends ProducerIdentity {
  readonly baseSequence: number;
  /** Present: the batch is part of a transaction. */
  readonly transaction?: TransactionMark;
}

export interface TransactionMark {
  /** The transactional id. */
  readonly id: string;
  /** Transaction version 2 (KIP-890): a batch adds its partition by itself, and each transaction has its own epoch. */
  readonly isVersion2: boolean;
}
