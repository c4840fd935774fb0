import { type Clock, nextMultiple, sleepUnlessAborted } from "../../../base/async/clock.ts";
import { errorMessage } from "../../../base/errors.ts";
import type { Logger } from "../../../base/log/logger.ts";

/** Minimum interval between progress writes. It bounds what is resent after a crash. */
export const CHECKPOINT_INTERVAL_MS = 1_000;
/** Lines are usually sent at whole seconds. Progress is written this much later, so that a crash rarely repeats them. */
export const ACKS_TAKE_MS = 200;
/**
 * Every write rewrites all checkpoints, about 500 bytes per file. This limit on the average rate
 * makes the interval grow above 4,000 files.
 */
export const CHECKPOINT_BYTES_PER_SECOND_MAX = 2 * 1024 * 1024;
export const CHECKPOINT_INTERVAL_MAX_MS = 30_000;
/** New files cannot ship until their ids are durable, so those writes get a higher limit. */
export const NEW_ID_BYTES_PER_SECOND_MAX = 16 * 1024 * 1024;
/** Below this size, writes for new ids are not rate limited. */
const NEW_ID_FREE_BYTES = 1024 * 1024;
/** Above this size, about 500 files, new timestamps alone are not worth a write. */
const REFRESH_BYTES_MAX = 256 * 1024;

/** The limit on writes that start ahead of their schedule although no line waits for them. */
export const EARLY_WRITES = { burst: 16, everyMs: 5_000 } as const;

export interface WriteOptions {
  /** The writer is closing. */
  readonly isLast: boolean;
  /** The previous write failed. */
  readonly isRetry: boolean;
  /** Takes the size of the state. Encoding costs the same if the write then fails, so the rate limit covers retries too. */
  readonly onEncoded: (bytes: number) => void;
}

export interface CheckpointWriterOptions {
  /** For messages only. */
  readonly path: string;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Runs before each write. This hook's changes are included in that write. */
  readonly prepare: () => Promise<void>;
  /** Writes the current state. Throws on I/O errors. */
  readonly write: (how: WriteOptions) => Promise<void>;
  /** Called when the write of this version has finished or failed. */
  readonly onFinished: (version: number) => void;
}

/**
 * Schedules checkpoint writes: one at a time, rate limited, each covering all changes made before it starts. A failed
 * write is logged, exposed as `failure`, and retried at the usual interval.
 */
export class CheckpointWriter {
  readonly #options: CheckpointWriterOptions;
  readonly #limiter: WriteRateLimiter;
  readonly #closing = new AbortController();
  #version = 0;
  #durableVersion = 0;
  /** The version being written; 0 if no write is running. */
  #writingVersion = 0;
  #running: Promise<void> = Promise.resolve();
  #queued: Promise<void> | undefined;
  #scheduled = false;
  #encodedBytes = 0;
  #failure: string | undefined;

  constructor(options: CheckpointWriterOptions) {
    this.#options = options;
    this.#limiter = new WriteRateLimiter(options.clock);
  }

  /** Incremented by every change. */
  get version(): number {
    return this.#version;
  }

  /** The error message of the last write, if it failed. */
  get failure(): string | undefined {
    return this.#failure;
  }

  /** Schedules a write within about a second, or later if the store is large. */
  touch(): void {
    this.#version += 1;
    if (!this.#scheduled) void this.#schedule();
  }

  refreshAfter(ageMs: number): void {
    if (this.#limiter.allowsRefresh(ageMs)) this.touch();
  }

  /** Writes early if the store is small. A large one waits for the end of the scan, which may add thousands of files. */
  writeIfSmall(): void {
    if (this.#limiter.isSmall) this.writeEarly();
  }

  /** Writes now, unless new files keep appearing. They then share the write that `touch()` has scheduled. */
  writeEarly(): void {
    const isUnderway =
      this.#queued !== undefined || Math.max(this.#durableVersion, this.#writingVersion) >= this.#version;
    if (!isUnderway && this.#limiter.takeEarlyWrite()) void this.persisted();
  }

  /** Resolves when a version is durable, or its write has failed (see `failure`). Never rejects. */
  persisted(version = this.#version): Promise<void> {
    if (this.#durableVersion >= version) return Promise.resolve();
    if (this.#writingVersion >= version) return this.#running;
    this.#queued ??= this.#writeNext();
    return this.#queued;
  }

  /** Does a final write. Idempotent. */
  async close(): Promise<void> {
    if (this.#closing.signal.aborted) return this.persisted();
    this.#closing.abort();
    this.#version += 1;
    await this.persisted();
  }

  async #schedule(): Promise<void> {
    if (this.#scheduled || this.#closing.signal.aborted) return;
    this.#scheduled = true;
    do await sleepUnlessAborted(this.#options.clock, this.#limiter.untilProgressMs, this.#closing);
    while (this.#limiter.expectsWriteForIds && !this.#closing.signal.aborted);
    this.#scheduled = false;
    // close() does its own write.
    if (!this.#closing.signal.aborted) await this.persisted();
  }

  async #writeNext(): Promise<void> {
    await this.#running;
    await this.#limiter.wait(this.#closing);
    this.#queued = undefined;
    this.#running = this.#write();
    await this.#running;
  }

  async #write(): Promise<void> {
    const { path, logger, prepare, write, onFinished } = this.#options;
    await prepare();
    const version = this.#version;
    this.#writingVersion = version;
    const isRetry = this.#failure !== undefined;
    const onEncoded = (bytes: number) => {
      this.#encodedBytes = bytes;
    };
    try {
      await write({ isLast: this.#closing.signal.aborted, isRetry, onEncoded });
      this.#durableVersion = version;
      if (isRetry) logger.info({ path }, "checkpoints written after an earlier failure");
      this.#failure = undefined;
    } catch (error) {
      const failure = `Cannot write checkpoints ${path}: ${errorMessage(error)}`;
      if (!isRetry) {
        logger.error({ path, err: error }, "checkpoints cannot be written; a restart would send lines again");
      }
      this.#failure = failure;
    }
    this.#limiter.wrote(this.#encodedBytes);
    if (this.#failure !== undefined) void this.#schedule();
    this.#writingVersion = 0;
    // Even after a failure: shipping continues, at the cost of different ids after a crash.
    onFinished(version);
  }
}

/** Rate limits checkpoint writes, based on the size of the last one. */
export class WriteRateLimiter {
  readonly #clock: Clock;
  #bytes = 0;
  /** Earliest start of the next write of any kind, in monotonic milliseconds. */
  #nextWriteAtMs = 0;
  /** When all early writes so far have left the burst allowance. */
  #earlyUntilMs = 0;
  /** When an early write was last refused. */
  #refusedAtMs = Number.NEGATIVE_INFINITY;
  #wroteAtMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** How long progress is batched before it is written. */
  get intervalMs(): number {
    const intervalMs = (this.#bytes / CHECKPOINT_BYTES_PER_SECOND_MAX) * 1_000;
    return Math.ceil(Math.min(Math.max(intervalMs, CHECKPOINT_INTERVAL_MS), CHECKPOINT_INTERVAL_MAX_MS));
  }

  /** The time until the next write of progress. */
  get untilProgressMs(): number {
    if (this.intervalMs > CHECKPOINT_INTERVAL_MS) return this.intervalMs;
    const sinceMs = this.#clock.monotonicMs() - ACKS_TAKE_MS;
    // A timer may fire a little early.
    return Math.ceil(nextMultiple(sinceMs + 1, CHECKPOINT_INTERVAL_MS) - sinceMs);
  }

  get isSmall(): boolean {
    return this.#bytes < NEW_ID_FREE_BYTES;
  }

  /**
   * While new files keep appearing, each flush first writes their IDs, and with them all progress. That replaces the write
   * after the acknowledgments, so a crash then usually repeats the last flush.
   */
  get expectsWriteForIds(): boolean {
    const nowMs = this.#clock.monotonicMs();
    return nowMs - this.#refusedAtMs < CHECKPOINT_INTERVAL_MS && nowMs - this.#wroteAtMs < ACKS_TAKE_MS;
  }

  allowsRefresh(ageMs: number): boolean {
    return this.#bytes <= REFRESH_BYTES_MAX && this.#clock.monotonicMs() - this.#wroteAtMs >= ageMs;
  }

  /** Returns false if there have been too many writes ahead of their schedule. */
  takeEarlyWrite(): boolean {
    const nowMs = this.#clock.monotonicMs();
    const untilMs = Math.max(this.#earlyUntilMs, nowMs) + EARLY_WRITES.everyMs;
    const isAllowed = untilMs - nowMs <= EARLY_WRITES.burst * EARLY_WRITES.everyMs;
    if (isAllowed) this.#earlyUntilMs = untilMs;
    else this.#refusedAtMs = nowMs;
    return isAllowed;
  }

  wrote(bytes: number): void {
    this.#bytes = bytes;
    this.#wroteAtMs = this.#clock.monotonicMs();
    const delayMs = this.isSmall ? 0 : (bytes / NEW_ID_BYTES_PER_SECOND_MAX) * 1_000;
    this.#nextWriteAtMs = this.#clock.monotonicMs() + Math.ceil(delayMs);
  }

  /** Resolves when the next write may start, or when the signal is aborted. */
  async wait(options: { readonly signal: AbortSignal }): Promise<void> {
    const waitMs = this.#nextWriteAtMs - this.#clock.monotonicMs();
    if (waitMs > 0) await sleepUnlessAborted(this.#clock, waitMs, options);
  }
}
