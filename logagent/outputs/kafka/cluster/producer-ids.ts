import { SharedPromise } from "../../../../base/async/shared-promise.ts";
import type { ProducerIdentity } from "../../destination.ts";

/** The producer ids of a sink: one that its partitions share, and others for those that cannot go on with it. */
export class ProducerIds {
  readonly #newId: () => Promise<ProducerIdentity>;
  readonly #shared = new SharedPromise(() => this.fresh());

  /** `newId` asks the brokers; rejects with DeliveryError. */
  constructor(newId: () => Promise<ProducerIdentity>) {
    this.#newId = newId;
  }

  /** One that nobody has sent with. Rejects with DeliveryError. */
  async fresh(): Promise<ProducerIdentity> {
    return { ...(await this.#newId()), issuer: this };
  }

  /** In another cluster the same id may be another producer's. Our batches would then be dropped as its repeats. */
  isForeign({ issuer = this }: ProducerIdentity): boolean {
    return issuer !== this;
  }

  /** The same for all who ask. Rejects with DeliveryError; then the next one asks anew. */
  shared(): Promise<ProducerIdentity> {
    return this.#shared.get();
  }
}
