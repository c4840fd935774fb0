import type { Abortable } from "../../../base/async/abort.ts";
import { ByteSemaphore } from "../../../base/async/byte-semaphore.ts";
import { StoreError } from "../../proto/errors.ts";

/** Writes that may wait for one path. */
const QUEUE_LENGTH_MAX = 5_000;

/** Serializes writes per path. Run concurrently, all but one would conflict and retry. */
export class WriteQueues {
  readonly #queues = new Map<string, ByteSemaphore>();

  /** Throws StoreError TooManyRequests, the signal's reason, or the error of `write`. */
  async run<Result>(path: string, write: () => Promise<Result>, options: Abortable): Promise<Result> {
    const queue = this.#queues.get(path) ?? new ByteSemaphore(1);
    if (queue.waiting >= QUEUE_LENGTH_MAX) throw new StoreError("TooManyRequests");
    this.#queues.set(path, queue);
    try {
      await queue.acquire(1, options);
      return await write().finally(() => queue.release(1));
    } finally {
      if (queue.heldBytes === 0 && this.#queues.get(path) === queue) this.#queues.delete(path);
    }
  }
}
