import type { KvHash, StateMachine } from "../../apply/types.ts";
import type { TimeSlicer } from "../rpc/time-slicer.ts";

type Hashed = Pick<StateMachine, "hashKv" | "compactionHashes">;

/** Hashes of this member's keyspace by revision (etcd mvcc/hash.go HashStorage). */
export class KvHashes {
  readonly #state: Hashed;
  readonly #slicer: Pick<TimeSlicer, "run">;

  constructor(state: Hashed, slicer: Pick<TimeSlicer, "run">) {
    this.#state = state;
    this.#slicer = slicer;
  }

  /** For clients: the stored hash if `revision` is a recent compaction, otherwise {@link compute}. */
  async at(revision: number, options: { readonly signal: AbortSignal }): Promise<KvHash> {
    return this.ofCompaction(revision) ?? (await this.compute(revision, options));
  }

  /** Revision 0 means the latest. Rejects with StoreError Compacted, FutureRev or InstallingSnapshot. */
  compute(revision: number, options: { readonly signal: AbortSignal }): Promise<KvHash> {
    return this.#slicer.run(this.#state.hashKv(revision), options);
  }

  /** The hashes of recent compactions, newest first. */
  get compactions(): readonly KvHash[] {
    return this.#state.compactionHashes.toReversed();
  }

  /** Undefined if that compaction is unfinished or its hash is no longer kept. */
  ofCompaction(revision: number): KvHash | undefined {
    return this.#state.compactionHashes.find(({ hashRevision }) => hashRevision === revision);
  }
}
