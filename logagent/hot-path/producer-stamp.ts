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
}
