import { dirname, join } from "node:path";
import { type Clock, sleepUnlessAborted } from "../../../../base/async/clock.ts";
import { Wakeable } from "../../../../base/async/wakeable.ts";
import { errorCode, errorMessage } from "../../../../base/errors.ts";
import type { Logger } from "../../../../base/log/logger.ts";
import type { Random } from "../../../../base/random.ts";
import { mintFileId } from "../../../state/checkpoints/file-id.ts";
import { type BufferState, STATE_FILE, stateFile } from "./buffer-state.ts";
import { type Arrival, FrameBatch } from "./frame.ts";
import { SegmentWriter } from "./segment-writer.ts";
import { type BufferPlace, type Reading, readSegment, recoverSegments, type Segment } from "./segments.ts";

/** The disk is given back a segment at a time: an eighth of the buffer, and at most this. */
const SEGMENT_BYTES_MAX = 8 * 1024 * 1024;
/** Messages that trickle in share a sync. */
const SYNC_EVERY_MS = 10;
const SYNC_AT_ONCE_BYTES = 256 * 1024;
const SAVE_EVERY_MS = 1_000;
const RETRY_MS = 1_000;

export interface DiskBufferOptions extends BufferPlace {
  readonly clock: Pick<Clock, "sleep">;
  readonly random: Random;
  readonly logger: Logger;
  /** Called when more is synced, when there is more room, and when the disk fails. */
  readonly onChange: () => void;
}

/** How far the messages are acknowledged. */
export type BufferProgress = Pick<BufferState, "acked" | "frame">;

/**
 * The messages of one port, from their arrival to their acknowledgement. A message counts when it is synced, and only then can it be
 * read. A disk that fails is tried again. The buffer refuses nothing: who adds looks at `freeBytes` and `unsyncedBytes` first.
 */
export class DiskBuffer {
  readonly #options: DiskBufferOptions;
  readonly #segments: Segment[];
  readonly #writer: SegmentWriter;
  readonly #closing = new AbortController();
  readonly #saveSoon: Wakeable;
  #state: BufferState;
  #saved: BufferState | undefined;
  #limitBytes = 0;
  #batch = new FrameBatch();
  #inWrite: FrameBatch | undefined;
  #writing: Promise<void> | undefined;
  #tidying: Promise<void> | undefined;
  #closed: Promise<number> | undefined;
  #saving = Promise.resolve();
  #writeFailure: string | undefined;
  #saveFailure: string | undefined;

  private constructor(options: DiskBufferOptions, state: BufferState, segments: Segment[]) {
    this.#options = options;
    this.#state = state;
    this.#segments = segments;
    this.#writer = new SegmentWriter(options, mintFileId(options.random));
    this.#saveSoon = new Wakeable(options.clock);
  }

  /** Throws CodedError "EVERSION" for the folder of a newer agent, and what the disk throws. */
  static async open(options: DiskBufferOptions): Promise<DiskBuffer> {
    const { disk, folder, logger } = options;
    await disk.makeFolder(folder);
    for (const parent of [dirname(folder), dirname(dirname(folder))]) await disk.syncFolder(parent);
    const saved = await stateFile(options)
      .read()
      .catch((error: unknown) => {
        if (errorCode(error) !== "EDAMAGED") throw error;
        logger.warn(
          { reason: errorMessage(error) },
          "state of a syslog buffer is damaged; all of the buffer is sent",
        );
      });
    const segments = await recoverSegments(options, saved?.synced ?? 0);
    const first = segments[0]?.base ?? 0;
    const { acked = first, frame = first, synced = 0, entry } = saved ?? {};
    const state = { acked, frame, synced: Math.max(synced, segments.at(-1)?.end ?? 0), entry };
    return new DiskBuffer(options, state, segments);
  }

  get state(): BufferState {
    return this.#state;
  }

  /** In memory, and on their way to the disk. */
  get unsyncedBytes(): number {
    return this.#batch.length + (this.#inWrite?.length ?? 0);
  }

  /** How much more it may take. Below 0 it is overfull. */
  get freeBytes(): number {
    const { synced } = this.#state;
    return this.#limitBytes - (synced - (this.#segments[0]?.base ?? synced)) - this.unsyncedBytes;
  }

  /** Why the disk takes no messages. */
  get writeFailure(): string | undefined {
    return this.#writeFailure;
  }

  /** Why the progress is not on disk. */
  get saveFailure(): string | undefined {
    return this.#saveFailure;
  }

  /** The entry is on disk when this resolves, unless `saveFailure` says otherwise. */
  async configure({
    limitBytes,
    entry,
  }: {
    readonly limitBytes: number;
    readonly entry: unknown;
  }): Promise<void> {
    this.#limitBytes = limitBytes;
    this.#state = { ...this.#state, entry };
    await this.#save();
    this.#tidying ??= this.#tidyWhileBusy();
    this.#options.onChange();
  }

  /** Copies `bytes`. */
  add(bytes: Buffer, arrival: Arrival): void {
    this.#batch.add(bytes, arrival);
    this.#writing ??= this.#writeWhileBusy();
  }

  /** Messages that are not on disk yet get another id in their `pos`. */
  renewId(): void {
    this.#writer.changeId(mintFileId(this.#options.random));
  }

  /** `from` is the position of a frame, below `state.synced`. */
  async read(from: number): Promise<Reading> {
    const segment = this.#segments.find(({ end }) => end > from);
    if (segment === undefined || segment.base > from)
      return { kind: "damaged", id: "", to: segment?.base ?? this.#state.synced };
    const reading = await readSegment(this.#options, segment, from);
    // Perhaps the file was removed. Then all that is added to it would be lost too.
    if (reading.kind === "damaged" && segment === this.#writer.segment) this.#writer.endSegment();
    return reading;
  }

  acknowledge(progress: BufferProgress): void {
    if (progress.acked <= this.#state.acked) return;
    this.#state = { ...this.#state, ...progress };
    this.#tidying ??= this.#tidyWhileBusy();
    if (this.#canFree(this.#segments[0], { isIdle: false })) this.#saveSoon.wake();
  }

  /** Writes what is in memory. Resolves with the bytes of the messages that the disk did not take. Idempotent. */
  close(): Promise<number> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  async #close(): Promise<number> {
    this.#closing.abort("closed");
    await this.#writing;
    await this.#tidying;
    await this.#tidy({ isIdle: true });
    await this.#writer.close();
    return this.#batch.messageBytes + (this.#inWrite?.messageBytes ?? 0);
  }

  async #writeWhileBusy(): Promise<void> {
    const { clock, onChange } = this.#options;
    const { signal } = this.#closing;
    // The other messages of this read come first.
    await Promise.resolve();
    while (this.unsyncedBytes > 0) {
      const isLastTry = signal.aborted;
      await this.#write();
      onChange();
      const hasFailed = this.#writeFailure !== undefined;
      if (hasFailed && isLastTry) break;
      if (hasFailed || this.#batch.length < SYNC_AT_ONCE_BYTES)
        await sleepUnlessAborted(clock, hasFailed ? RETRY_MS : SYNC_EVERY_MS, { signal });
    }
    this.#writing = undefined;
  }

  async #write(): Promise<void> {
    if (this.#inWrite === undefined) [this.#inWrite, this.#batch] = [this.#batch, new FrameBatch()];
    const batch = this.#inWrite;
    const segmentBytes = Math.min(SEGMENT_BYTES_MAX, this.#limitBytes / 8);
    try {
      const segment = await this.#writer.write(batch, { at: this.#state.synced, segmentBytes });
      segment.end += batch.length;
      if (this.#segments.at(-1) !== segment) this.#segments.push(segment);
      this.#state = { ...this.#state, synced: segment.end };
      this.#inWrite = undefined;
      this.#writeFailure = undefined;
    } catch (error) {
      this.#writeFailure = errorMessage(error);
    }
    this.#tidying ??= this.#tidyWhileBusy();
  }

  /** A buffer at which nothing happens has no timer. */
  async #tidyWhileBusy(): Promise<void> {
    const { signal } = this.#closing;
    do {
      const { synced } = this.#state;
      await this.#saveSoon.pause(SAVE_EVERY_MS, signal);
      if (signal.aborted) break;
      await this.#tidy({ isIdle: synced === this.#state.synced });
    } while (this.#saved !== this.#state || this.#canFree(this.#segments[0], { isIdle: true }));
    this.#tidying = undefined;
  }

  /** The state goes first, or a start would miss the segments. */
  async #tidy(how: { readonly isIdle: boolean }): Promise<void> {
    const { acked } = this.#state;
    const isDue = (segment: Segment | undefined): segment is Segment =>
      this.#canFree(segment, how) && segment.end <= acked;
    await this.#save();
    try {
      // A full disk takes no state until segments have gone. Without a state a start begins at the oldest segment.
      const dropsState = this.#saveFailure !== undefined && isDue(this.#segments[0]);
      if (dropsState) await this.#remove(STATE_FILE);
      for (let oldest = this.#segments[0]; isDue(oldest); oldest = this.#segments[0]) {
        if (oldest === this.#writer.segment) await this.#writer.close();
        await this.#remove(oldest.name);
        this.#segments.shift();
      }
      if (dropsState) await this.#save();
    } catch (error) {
      this.#saveFailure = errorMessage(error);
    }
    this.#options.onChange();
  }

  async #remove(name: string): Promise<void> {
    const { disk, folder } = this.#options;
    try {
      await disk.remove(join(folder, name));
      await disk.syncFolder(folder);
    } catch (error) {
      if (errorCode(error) !== "ENOENT") throw error;
    }
  }

  /** The segment that is written to stays while messages come, unless its room is needed. */
  #canFree(segment: Segment | undefined, { isIdle }: { readonly isIdle: boolean }): segment is Segment {
    if (segment === undefined || segment.end > this.#state.acked) return false;
    return (
      segment !== this.#writer.segment || (this.#inWrite === undefined && (isIdle || this.freeBytes <= 0))
    );
  }

  /** One after the other: they share a temporary file. */
  #save(): Promise<void> {
    this.#saving = this.#saving.then(async () => {
      const state = this.#state;
      try {
        if (this.#saveFailure !== undefined) await this.#options.disk.makeFolder(this.#options.folder);
        if (state !== this.#saved) await stateFile(this.#options).write(state);
        this.#saved = state;
        this.#saveFailure = undefined;
      } catch (error) {
        this.#saveFailure = errorMessage(error);
      }
    });
    return this.#saving;
  }
}
