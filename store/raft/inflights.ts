import { invariant } from "../../base/invariant.ts";

/** Limits on unacknowledged appends to one follower. */
export interface InflightLimits {
  /** At least 1. */
  readonly messages: number;
  /** Payload bytes, at least 1. A soft limit: the message that crosses it may have any size. */
  readonly bytes: number;
}

/** A sliding window of the unacknowledged appends to one follower (etcd tracker.Inflights). */
export class Inflights {
  readonly #limits: InflightLimits;
  /** Ring buffer that grows on demand, up to `limits.messages` slots. */
  readonly #ring: { readonly index: number; readonly bytes: number }[] = [];
  #start = 0;
  #count = 0;
  #bytes = 0;

  constructor(limits: InflightLimits) {
    invariant(limits.messages > 0 && limits.bytes > 0, "the inflight limits are positive");
    this.#limits = limits;
  }

  get count(): number {
    return this.#count;
  }

  get isFull(): boolean {
    return this.#count === this.#limits.messages || this.#bytes >= this.#limits.bytes;
  }

  /** Records a sent message whose last entry is `index`. Indexes must ascend, and the window must not be full. */
  add(index: number, bytes: number): void {
    invariant(!this.isFull, "nothing is added to full inflights");
    this.#ring[(this.#start + this.#count) % this.#limits.messages] = { index, bytes };
    this.#count += 1;
    this.#bytes += bytes;
  }

  /** Frees the messages whose last entry is at or below `index`. */
  freeTo(index: number): void {
    while (this.#count > 0) {
      const oldest = this.#ring[this.#start];
      invariant(oldest !== undefined, "an occupied slot holds a message");
      if (oldest.index > index) return;
      this.#start = (this.#start + 1) % this.#limits.messages;
      this.#count -= 1;
      this.#bytes -= oldest.bytes;
    }
    // Restart at slot 0 when empty, so the ring grows no more than it has to.
    this.#start = 0;
  }

  reset(): void {
    this.#start = 0;
    this.#count = 0;
    this.#bytes = 0;
  }
}
