import { type Clock, sleepUnlessAborted } from "../../../base/async/clock.ts";
import { errorMessage } from "../../../base/errors.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { VersionedFile } from "../../../base/versioned-file.ts";
import type { LastGood } from "./last-good.ts";

/** Interval between retries of a failed write. A newer config does not shorten it. */
export const LAST_GOOD_RETRY_MS = 5_000;

export interface LastGoodWriterOptions {
  readonly file: Pick<VersionedFile<LastGood>, "write">;
  /** Called after every change of {@link LastGoodWriter.failure}. */
  readonly onFailure: () => void;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Persists the last good config, one write at a time. Configs saved during a write are coalesced to the newest. */
export class LastGoodWriter {
  readonly #options: LastGoodWriterOptions;
  readonly #closing = new AbortController();
  #newest: LastGood | undefined;
  #writing: Promise<void> | undefined;
  #failure: string | undefined;

  constructor(options: LastGoodWriterOptions) {
    this.#options = options;
  }

  /** The error message of the last write, if it failed. */
  get failure(): string | undefined {
    return this.#failure;
  }

  /** Writes after `delayMs` or at `close()`, and retries until it succeeds or a newer config is saved. */
  save(content: LastGood, delayMs = 0): void {
    this.#newest = content;
    this.#writing ??= this.#writeAll(delayMs);
  }

  /** Resolves when the newest config is on disk, or one final attempt has failed. Idempotent; never rejects. */
  async close(): Promise<void> {
    this.#closing.abort();
    await this.#writing;
  }

  async #writeAll(delayMs: number): Promise<void> {
    const { clock } = this.#options;
    if (delayMs > 0) await sleepUnlessAborted(clock, delayMs, this.#closing);
    while (this.#newest !== undefined) {
      const content = this.#newest;
      const isLast = this.#closing.signal.aborted;
      if (await this.#write(content)) {
        if (this.#newest === content) this.#newest = undefined;
      } else {
        if (isLast) break;
        await sleepUnlessAborted(clock, LAST_GOOD_RETRY_MS, this.#closing);
      }
    }
    this.#writing = undefined;
  }

  /** Returns false on failure. */
  async #write(content: LastGood): Promise<boolean> {
    const { file, logger } = this.#options;
    const { revision } = content;
    const isRetry = this.#failure !== undefined;
    try {
      await file.write(content);
    } catch (error) {
      const reason = errorMessage(error);
      if (!isRetry) {
        const what = "last good config not written; a restart while the store is away would run an older one";
        logger.error({ revision, reason }, what);
      }
      this.#fail(reason);
      return false;
    }
    if (isRetry) logger.info({ revision }, "last good config is written again");
    this.#fail(undefined);
    return true;
  }

  #fail(failure: string | undefined): void {
    if (failure === this.#failure) return;
    this.#failure = failure;
    this.#options.onFailure();
  }
}
