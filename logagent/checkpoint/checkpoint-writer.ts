import { type Clock, sleepUnlessAborted } from "../../base/clock.ts";
import { errorMessage } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";
import { CHECKPOINT_RETRY_MS, CheckpointPace } from "./checkpoint-pace.ts";

export interface CheckpointWriterOptions {
  /** Of the file, for messages. */
  readonly path: string;
  readonly clock: Clock;
  readonly logger: Logger;
  /** The present number of records. */
  readonly records: () => number;
  /** Before each write; what it changes is written. */
  readonly prepare: () => Promise<void>;
  /**
   * Writes everything as it is when it is called, and gives the bytes. `isLast`: the writer is closing; `isRepeated`: the write
   * before failed. Throws what the disk throws.
   */
  readonly write: (how: { readonly isLast: boolean; readonly isRepeated: boolean }) => Promise<number>;
  /** A write of this version has ended, also when it failed. */
  readonly ended: (version: number) => void;
}

/**
 * When checkpoints are written: one write at a time, with everything changed until it begins, no more often than their pace
 * allows. One that fails stops nothing: it is logged, shown by `failure`, and tried again.
 */
export class CheckpointWriter {
  readonly #options: CheckpointWriterOptions;
  readonly #pace: CheckpointPace;
  readonly #closing = new AbortController();
  #version = 0;
  #durableVersion = 0;
  /** Of the write that is running; 0: none is. */
  #writingVersion = 0;
  #running: Promise<void> = Promise.resolve();
  #queued: Promise<void> | undefined;
  #scheduled = false;
  /** Of the last write, in monotonic milliseconds. */
  #beganAtMs = 0;
  #failure: string | undefined;

  constructor(options: CheckpointWriterOptions) {
    this.#options = options;
    this.#pace = new CheckpointPace(options.clock, options.records);
  }

  /** Goes up with every change. */
  get version(): number {
    return this.#version;
  }

  /** What the last write failed with, as a sentence. */
  get failure(): string | undefined {
    return this.#failure;
  }

  /** Something has changed: it is on disk within a second, or more where there is much to write. */
  touch(): void {
    this.#version += 1;
    if (!this.#scheduled) void this.#schedule();
  }

  /** Starts a write now, if that is cheap. A scan of thousands of new files would else keep the writer busy, so it asks at its end. */
  hurry(): void {
    if (this.#pace.isSmall) void this.persisted();
  }

  /** Resolves when a version is durable, or could not be written (see `failure`). Never rejects. */
  persisted(version = this.#version): Promise<void> {
    if (this.#durableVersion >= version) return Promise.resolve();
    if (this.#writingVersion >= version) return this.#running;
    this.#queued ??= this.#writeNext();
    return this.#queued;
  }

  /** Writes once more. Idempotent. */
  async close(): Promise<void> {
    if (this.#closing.signal.aborted) return this.persisted();
    this.#closing.abort();
    this.#version += 1;
    await this.persisted();
  }

  get #intervalMs(): number {
    return this.#failure === undefined ? this.#pace.intervalMs : CHECKPOINT_RETRY_MS;
  }

  async #schedule(): Promise<void> {
    this.#scheduled = true;
    const { clock } = this.#options;
    const touchedAtMs = clock.monotonicMs();
    // The interval grows while a scan adds records. It begins anew with a write for new ids.
    const restMs = () => Math.max(touchedAtMs, this.#beganAtMs) + this.#intervalMs - clock.monotonicMs();
    while (restMs() > 0 && !this.#closing.signal.aborted)
      await sleepUnlessAborted(clock, Math.ceil(restMs()), this.#closing);
    this.#scheduled = false;
    // close() writes by itself.
    if (!this.#closing.signal.aborted) await this.persisted();
  }

  async #writeNext(): Promise<void> {
    await this.#running;
    await this.#pace.rest(this.#closing);
    this.#queued = undefined;
    this.#running = this.#write();
    await this.#running;
  }

  async #write(): Promise<void> {
    const { path, logger, prepare, write, ended } = this.#options;
    await prepare();
    const version = this.#version;
    this.#writingVersion = version;
    this.#beganAtMs = this.#options.clock.monotonicMs();
    const isRepeated = this.#failure !== undefined;
    try {
      const records = this.#options.records();
      const bytes = await write({ isLast: this.#closing.signal.aborted, isRepeated });
      this.#pace.wrote({ bytes, records });
      this.#durableVersion = version;
      if (isRepeated) logger.info({ path }, "checkpoints are written again");
      this.#failure = undefined;
    } catch (error) {
      const failure = `Cannot write checkpoints ${path}: ${errorMessage(error)}`;
      if (!isRepeated) {
        logger.error({ path, err: error }, "checkpoints cannot be written; a restart would send lines again");
      }
      this.#failure = failure;
      if (!this.#scheduled) void this.#schedule();
    }
    this.#writingVersion = 0;
    // Also when it failed: shipping goes on, at the price of other ids after a crash.
    ended(version);
  }
}
