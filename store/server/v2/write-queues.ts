import type { Abortable } from "../../../base/async/abort.ts";
import { ByteSemaphore } from "../../../base/async/byte-semaphore.ts";
import { StoreError } from "../../proto/errors.ts";

/** Writes that may wait for one path. */
export const LINE_LENGTH_MAX = 5_000;

/** Serializes writes per path. Run concurrently, all but one would conflict and retry. */
export class WriteLines {
  readonly #lines = new Map<string, ByteSemaphore>();

  /** Throws StoreError TooManyRequests, the signal's reason, or the error of `write`. */
  async run<Result>(path: string, write: () => Promise<Result>, options: Abortable): Promise<Result> {
    const line = this.#lines.get(path) ?? new ByteSemaphore(1);
    if (line.waiting >= LINE_LENGTH_MAX) throw new StoreError("TooManyRequests");
    this.#lines.set(path, line);
    try {
      await line.acquire(1, options);
      return await write().finally(() => line.release(1));
    } finally {
      if (line.heldBytes === 0 && this.#lines.get(path) === line) this.#lines.delete(path);
    }
  }
}
