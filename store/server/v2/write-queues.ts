import type { Abortable } from "../../../base/async/abort.ts";
import { ByteSemaphore } from "../../../base/async/byte-semaphore.ts";
import { StoreError } from "../../proto/errors.ts";

/** Writes that wait for one path. */
export const LINE_LENGTH_MAX = 5_000;

/** Lets the writes of one path go one after the other. Side by side, all but one of them would fail and try again. */
export class WriteLines {
  readonly #lines = new Map<string, ByteSemaphore>();

  /** Throws StoreError TooManyRequests, the signal's reason, and what `write` throws. */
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
