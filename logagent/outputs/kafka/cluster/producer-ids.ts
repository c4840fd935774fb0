import { SharedPromise } from "../../../../base/async/shared-promise.ts";
import type { ProducerIdentity } from "../../destination.ts";

/** A sink's producer ids: one shared by its partitions, and fresh ones for partitions that can't keep using it. */
export class ProducerIds {
  readonly #newId: () => Promise<ProducerIdentity>;
  readonly #shared = new SharedPromise(() => this.fresh());

  /** `newId` sends InitProducerId, and rejects with DeliveryError. */
  constructor(newId: () => Promise<ProducerIdentity>) {
    this.#newId = newId;
  }

  async fresh(): Promise<ProducerIdentity> {
    return { ...(await this.#newId()), issuer: this };
  }

  /** An id from another cluster may belong to another producer here, and our batches would be dropped as duplicates. */
  isForeign({ issuer = this }: ProducerIdentity): boolean {
    return issuer !== this;
  }

  /** Cached after the first success. */
  shared(): Promise<ProducerIdentity> {
    return this.#shared.get();
  }
}
