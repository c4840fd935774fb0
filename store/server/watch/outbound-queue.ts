import { errorMessage } from "../../../base/errors.ts";

interface Item {
  readonly bytes: number;
  /** Encoding is deferred until sending, so that queued events are shared rather than copied. */
  readonly encode: () => Iterable<Uint8Array>;
}

/**
 * A stream's queue of unsent responses, bounded in bytes. Producers check `isFull` before adding, and `onDrain` fires
 * once the queue is at most half full.
 */
export class OutboundQueue {
  readonly #respond: (message: Uint8Array) => Promise<void>;
  readonly #bytesMax: number;
  readonly #onDrain: () => void;
  #items: Item[] = [];
  #bytes = 0;
  #sending: Promise<void> | undefined;
  #failure: Error | undefined;
  #drain: PromiseWithResolvers<void> | undefined;

  constructor(options: {
    readonly respond: (message: Uint8Array) => Promise<void>;
    readonly bytesMax: number;
    readonly onDrain: () => void;
  }) {
    this.#respond = options.respond;
    this.#bytesMax = options.bytesMax;
    this.#onDrain = options.onDrain;
  }

  /** Advisory: `put()` still accepts items, so a control message is never dropped. */
  get isFull(): boolean {
    return this.#bytes >= this.#bytesMax;
  }

  put(item: Item): void {
    if (this.#failure !== undefined) return;
    this.#items.push(item);
    this.#bytes += item.bytes;
    this.#sending ??= this.#send();
  }

  /** Resolves when the queue is no longer full, or has failed. */
  async waitForCapacity(): Promise<void> {
    while (this.isFull && this.#failure === undefined) {
      this.#drain ??= Promise.withResolvers();
      await this.#drain.promise;
    }
  }

  /** Resolves when the transport has accepted everything queued. Throws if sending failed. */
  async drained(): Promise<void> {
    await this.#sending;
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** Drops all queued and future items. */
  discard(): void {
    this.#failure ??= new Error("the stream has ended");
    this.#items.length = 0;
    this.#wakeWaiters();
  }

  async #send(): Promise<void> {
    try {
      // Defer sending, so that the items of the current tick are queued together.
      await Promise.resolve();
      for (let item = this.#items.shift(); item !== undefined; item = this.#items.shift()) {
        for (const message of item.encode()) await this.#respond(message);
        const wasFull = this.isFull;
        this.#bytes -= item.bytes;
        if (this.#bytes <= this.#bytesMax / 2) this.#onDrain();
        if (wasFull && !this.isFull) this.#wakeWaiters();
      }
    } catch (error) {
      this.#failure = error instanceof Error ? error : new Error(errorMessage(error));
      this.discard();
    } finally {
      this.#sending = undefined;
      // Release the array's capacity while the stream is idle.
      this.#items = [];
    }
  }

  #wakeWaiters(): void {
    this.#drain?.resolve();
    this.#drain = undefined;
  }
}
