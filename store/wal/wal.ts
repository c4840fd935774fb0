import { join } from "node:path";
import { errorMessage } from "../../base/errors.ts";
import type { Disk, DiskFile } from "../../base/fs/disk.ts";
import { invariant } from "../../base/invariant.ts";
import type { Logger } from "../../base/log/logger.ts";
import type { Random } from "../../base/random.ts";
import type { Entry, EntryId, HardState, KeptEntries } from "../raft/types.ts";
import { SECTOR_BYTES, WalError } from "./format.ts";
import { FrameEncoder } from "./frame.ts";
import { openLog } from "./open-log.ts";
import { SegmentPreallocator } from "./preallocator.ts";
import type { SegmentHeader } from "./segment.ts";
import { newSalt, publishSegment } from "./segment-file.ts";
import { formatSegmentName, type SegmentName } from "./segment-name.ts";

/** The owner of a WAL, fixed at creation. */
export interface WalIdentity {
  readonly clusterId: bigint;
  readonly memberId: bigint;
}

export interface WalOptions {
  readonly disk: Disk;
  readonly folder: string;
  readonly logger: Logger;
  readonly random: Random;
  /** Used only when creating a new WAL. */
  readonly identity: WalIdentity;
  /** The backend's durable applied entry, which the WAL must contain or directly follow. */
  readonly after: EntryId;
  /** How many entries up to `after` to load anyway, for slow followers. Defaults to none. */
  readonly keep?: KeptEntries;
  /** The WAL id recorded in the backend, if any. */
  readonly logId?: bigint | undefined;
  /** The size at which the WAL rolls over to a new segment. A single frame may exceed it. */
  readonly segmentBytes: number;
}

export interface OpenedWal {
  readonly wal: Wal;
  readonly identity: WalIdentity;
  /** The backend records this with its first applied entry. 0 if an older release created the WAL. */
  readonly logId: bigint;
  readonly hardState: HardState;
  /** Contiguous from `compacted`. */
  readonly entries: readonly Entry[];
  /** Equal to `after`, or earlier if `keep` retained entries. */
  readonly compacted: EntryId;
}

/** The write position of the WAL, and the state that the next frame continues from. */
export interface WalTail {
  readonly file: DiskFile;
  readonly path: string;
  readonly header: SegmentHeader;
  readonly position: number;
  readonly frameNumber: number;
  readonly chain: number;
  readonly last: EntryId;
  readonly hardState: HardState;
  /** All segments, oldest first, including the current one. */
  readonly segments: readonly SegmentName[];
  /** Whether the current segment was zero-filled in advance. */
  readonly isPreallocated: boolean;
}

/** If the current segment isn't preallocated, start preallocating the next one after this many bytes. */
const EARLY_PREALLOCATE_BYTES = 256 * 1024;

/**
 * The write-ahead log: Raft hard state and entries in segment files (docs/file-formats.md). Each batch takes one write
 * and one sync, and appends must not overlap. After an error all writes fail, because the disk's state is unknown.
 */
export class Wal implements AsyncDisposable {
  readonly #disk: Disk;
  readonly #folder: string;
  readonly #random: Random;
  readonly #segmentBytes: number;
  readonly #preallocator: SegmentPreallocator;
  readonly #encoder = new FrameEncoder();
  readonly #segments: SegmentName[];
  #tail: WalTail;
  #isAppending = false;
  #removing: Promise<void> = Promise.resolve();
  #failure: WalError | undefined;
  #closing: Promise<void> | undefined;

  private constructor(options: WalOptions, end: WalTail) {
    this.#disk = options.disk;
    this.#folder = options.folder;
    this.#random = options.random;
    this.#segmentBytes = options.segmentBytes;
    this.#preallocator = new SegmentPreallocator(options);
    this.#segments = [...end.segments];
    this.#tail = end;
  }

  /**
   * Opens or creates the WAL in `folder`, and truncates a torn last frame with a warning. Throws WalError: EWALCORRUPT
   * for other damage, EWALVERSION for a newer format, EWALMISMATCH if the WAL doesn't match the backend.
   */
  static async open(options: WalOptions): Promise<OpenedWal> {
    const { end, entries, compacted } = await openLog(options);
    const { clusterId, memberId, logId } = end.header;
    return {
      wal: new Wal(options, end),
      identity: { clusterId, memberId },
      logId,
      hardState: end.hardState,
      entries,
      compacted,
    };
  }

  /**
   * Resolves when the batch is durable. An undefined `hardState` repeats the previous one. Rejects with WalError
   * EWALWRITE, which is permanent: the caller must exit the process.
   */
  append(batch: {
    readonly hardState: HardState | undefined;
    readonly entries: readonly Entry[];
  }): Promise<void> {
    return this.#exclusively(() => this.#append(batch));
  }

  /**
   * Atomically and durably replaces the log with an empty one that continues after the snapshot `to`. The snapshot must
   * already be on disk, because recovery needs it from then on. Same concurrency rule and errors as `append`.
   */
  reset(start: { readonly to: EntryId; readonly hardState: HardState }): Promise<void> {
    return this.#exclusively(async () => {
      const name = await this.#rollOver({
        previous: start.to,
        hardState: start.hardState,
        firstFrame: 0,
        chain: 0,
      });
      await this.#remove((oldest) => oldest !== name);
    });
  }

  /** Removes the segments that have no entry above `index`, oldest first. Never removes the current segment. */
  purge(index: number): Promise<void> {
    return this.#remove((_, second) => second.firstIndex <= index + 1);
  }

  /** Idempotent. Needs no sync, because every append is already durable. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #exclusively(write: () => Promise<void>): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure;
    invariant(!this.#isAppending, "one append to the WAL at a time");
    this.#isAppending = true;
    try {
      await write();
    } catch (error) {
      const { path, position } = this.#tail;
      this.#failure = new WalError(
        "EWALWRITE",
        `Cannot write WAL segment ${path} at offset ${position}: ${errorMessage(error)}`,
        { cause: error },
      );
      throw this.#failure;
    } finally {
      this.#isAppending = false;
    }
  }

  /** Removes the oldest segment while `isObsolete` holds and another remains. Calls are serialized. */
  #remove(isObsolete: (oldest: SegmentName, second: SegmentName) => boolean): Promise<void> {
    this.#removing = this.#removing.then(async () => {
      for (;;) {
        const [oldest, second] = this.#segments;
        if (oldest === undefined || second === undefined || !isObsolete(oldest, second)) return;
        await this.#disk.remove(join(this.#folder, formatSegmentName(oldest)));
        // Sync after each removal, so that a crash can't leave a gap in the segments.
        await this.#disk.syncFolder(this.#folder);
        this.#segments.shift();
      }
    });
    return this.#removing;
  }

  async #append(batch: {
    readonly hardState: HardState | undefined;
    readonly entries: readonly Entry[];
  }): Promise<void> {
    const hardState = batch.hardState ?? this.#tail.hardState;
    if (this.#mustRoll(batch.entries)) {
      const { last: previous, frameNumber: firstFrame, chain } = this.#tail;
      await this.#rollOver({ previous, hardState: this.#tail.hardState, firstFrame, chain });
    }
    const { header, position, frameNumber, chain, file } = this.#tail;
    const context = { number: frameNumber, chain, salt: header.salt };
    const frame = this.#encoder.encode({ hardState, entries: batch.entries }, context);
    await file.write([frame.bytes], position);
    await file.sync();
    const last = batch.entries.at(-1) ?? this.#tail.last;
    this.#tail = {
      ...this.#tail,
      position: position + frame.bytes.length,
      frameNumber: frameNumber + 1,
      chain: frame.chain,
      hardState,
      last: { term: last.term, index: last.index },
    };
    if (this.#tail.position > this.#preallocateThreshold()) this.#preallocator.prepare();
  }

  #preallocateThreshold(): number {
    return this.#tail.isPreallocated
      ? this.#segmentBytes / 2
      : Math.min(EARLY_PREALLOCATE_BYTES, this.#segmentBytes / 2);
  }

  #mustRoll(entries: readonly Entry[]): boolean {
    if (this.#tail.position === SECTOR_BYTES) return false;
    if (!this.#tail.isPreallocated && this.#preallocator.isReady) return true;
    const dataBytes = entries.reduce((sum, entry) => sum + entry.data.length, 0);
    return this.#tail.position + dataBytes >= this.#segmentBytes;
  }

  /** Switches to a new segment, which continues the log or (for a reset) restarts it. */
  async #rollOver(
    start: Pick<SegmentHeader, "previous" | "hardState" | "firstFrame" | "chain">,
  ): Promise<SegmentName> {
    const isPreallocated = this.#preallocator.isReady;
    const file = await this.#preallocator.take();
    const { header } = this.#tail;
    const next: SegmentHeader = {
      ...header,
      ...start,
      sequence: header.sequence + 1,
      salt: newSalt(this.#random),
    };
    const name = { sequence: next.sequence, firstIndex: next.previous.index + 1 };
    const path = join(this.#folder, formatSegmentName(name));
    await publishSegment(
      this.#disk,
      { file, from: this.#preallocator.path, path, folder: this.#folder },
      next,
    );
    await this.#tail.file.close();
    this.#segments.push(name);
    this.#tail = {
      file,
      path,
      header: next,
      position: SECTOR_BYTES,
      frameNumber: next.firstFrame,
      chain: next.chain,
      last: next.previous,
      hardState: next.hardState,
      segments: this.#segments,
      isPreallocated,
    };
    return name;
  }

  async #close(): Promise<void> {
    try {
      await this.#preallocator.close();
    } finally {
      await this.#tail.file.close();
    }
  }
}
