import { dirname, join } from "node:path";
import { errorMessage } from "../../base/errors.ts";
import type { Disk, DiskFile } from "../../base/fs/disk.ts";
import { invariant } from "../../base/invariant.ts";
import type { Logger } from "../../base/log/logger.ts";
import type { Random } from "../../base/random.ts";
import type { Entry, EntryId, HardState, KeptEntries } from "../raft/types.ts";
import { corrupt, SECTOR_BYTES, WalError } from "./format.ts";
import { FrameEncoder } from "./frame.ts";
import { SegmentPreallocator } from "./preallocator.ts";
import { Replay } from "./replay.ts";
import {
  decodeSegmentHeader,
  formatSegmentName,
  NEXT_SEGMENT,
  newSalt,
  parseSegmentName,
  publishSegment,
  type SegmentHeader,
  type SegmentName,
} from "./segment.ts";
import { SegmentReader } from "./segment-reader.ts";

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

const NONE_KEPT: KeptEntries = { entries: 0, bytes: 0 };

/** If the current segment isn't preallocated, start preallocating the next one after this many bytes. */
const EARLY_PREALLOCATE_BYTES = 256 * 1024;

/**
 * The write-ahead log: Raft hard state and entries in segment files (logagent/state/README.md). Each batch takes one write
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

interface OpenedLog {
  readonly end: WalTail;
  readonly entries: readonly Entry[];
  readonly compacted: EntryId;
}

/** Replays and verifies the whole WAL, or creates an empty one. */
async function openLog(options: WalOptions): Promise<OpenedLog> {
  const { disk, folder } = options;
  await disk.makeFolder(folder);
  await disk.syncFolder(dirname(folder));
  const names = await disk.list(folder);
  if (names.includes(NEXT_SEGMENT)) {
    await disk.remove(join(folder, NEXT_SEGMENT));
    await disk.syncFolder(folder);
  }
  const segments = segmentsOf(names);
  if (segments.length === 0) return createLog(options);
  // The previous process may have been killed between a rename and the directory sync.
  await disk.syncFolder(folder);
  const first = await findFirstSegment(disk, folder, segments);
  const opened = await readLog(options, segments.slice(first.position));
  await removeSegments(options, segments.slice(0, first.position));
  return opened;
}

/** Where a WAL starts, according to its first segment. */
export interface WalStart {
  /** The entry before the first one in the WAL. Index 0 if the WAL has the full history. */
  readonly after: EntryId;
  readonly logId: bigint;
  readonly memberId: bigint;
  readonly hasEntries: boolean;
}

/** Reads only as far as the first entry. Returns undefined if there is no WAL. Throws WalError like `Wal.open`. */
export async function readWalStart({
  disk,
  folder,
}: Pick<WalOptions, "disk" | "folder">): Promise<WalStart | undefined> {
  await disk.makeFolder(folder);
  const segments = segmentsOf(await disk.list(folder));
  if (segments.length === 0) return undefined;
  const { position, header } = await findFirstSegment(disk, folder, segments);
  const path = join(folder, formatSegmentName(segments[position] as SegmentName));
  const hasMoreSegments = position < segments.length - 1;
  const hasEntries = hasMoreSegments || (await hasEntry(disk, path, header));
  return { after: header.previous, logId: header.logId, memberId: header.memberId, hasEntries };
}

/** Whether a single-segment WAL has an entry. Corruption counts as one, so that `openLog` reports it. */
async function hasEntry(disk: Disk, path: string, header: SegmentHeader): Promise<boolean> {
  const file = await disk.open(path, { create: false });
  try {
    const reader = new SegmentReader(file);
    const context = { number: header.firstFrame, chain: header.chain, salt: header.salt };
    for (let position = SECTOR_BYTES; ;) {
      const read = await reader.frame(position, context);
      if (read.kind !== "frame") return read.kind === "damaged";
      if (read.header.entryCount > 0) return true;
      context.number += 1;
      context.chain = read.header.chain;
      position = read.end;
    }
  } finally {
    await file.close();
  }
}

function segmentsOf(names: readonly string[]): readonly SegmentName[] {
  return names.map(parseSegmentName).filter((name) => name !== undefined);
}

/**
 * Finds the newest segment created by a reset (its first frame is 0), or else the oldest segment. Any earlier segments
 * are leftovers of an interrupted reset.
 */
async function findFirstSegment(
  disk: Disk,
  folder: string,
  segments: readonly SegmentName[],
): Promise<{ readonly position: number; readonly header: SegmentHeader }> {
  for (let position = segments.length - 1; ; position -= 1) {
    const path = join(folder, formatSegmentName(segments[position] as SegmentName));
    const file = await disk.open(path, { create: false });
    try {
      const bytes = Buffer.alloc(SECTOR_BYTES);
      const header = decodeSegmentHeader(bytes.subarray(0, await file.read(bytes, 0)), path);
      if (position === 0 || header.firstFrame === 0) return { position, header };
    } finally {
      await file.close();
    }
  }
}

async function removeSegments(
  { disk, folder }: Pick<WalOptions, "disk" | "folder">,
  segments: readonly SegmentName[],
): Promise<void> {
  for (const name of segments) await disk.remove(join(folder, formatSegmentName(name)));
  if (segments.length > 0) await disk.syncFolder(folder);
}

async function createLog(options: WalOptions): Promise<OpenedLog> {
  const { disk, folder, identity, after } = options;
  if (after.index > 0) {
    throw new WalError(
      "EWALMISMATCH",
      `Cannot read WAL in ${folder}: no segment found, but the backend has applied entry ${after.index}`,
    );
  }
  const hardState = { term: 0, vote: 0n, commit: 0 };
  const header: SegmentHeader = {
    ...identity,
    sequence: 0,
    firstFrame: 0,
    chain: 0,
    salt: newSalt(options.random),
    previous: after,
    hardState,
    logId: options.logId ?? options.random.uint64(),
  };
  const name = { sequence: 0, firstIndex: 1 };
  const from = join(folder, NEXT_SEGMENT);
  const path = join(folder, formatSegmentName(name));
  const file = await disk.open(from, { create: true });
  await file.truncate(0);
  await publishSegment(disk, { file, from, path, folder }, header);
  const end: WalTail = {
    file,
    path,
    header,
    position: SECTOR_BYTES,
    frameNumber: 0,
    chain: 0,
    last: after,
    hardState,
    segments: [name],
    isPreallocated: false,
  };
  return { end, entries: [], compacted: after };
}

async function readLog(options: WalOptions, segments: readonly SegmentName[]): Promise<OpenedLog> {
  const { disk, folder, after, keep = NONE_KEPT } = options;
  let replay: Replay | undefined;
  let before: { readonly path: string; readonly end: number } | undefined;
  for (const [i, name] of segments.entries()) {
    const path = join(folder, formatSegmentName(name));
    const file = await disk.open(path, { create: false });
    const isLast = i === segments.length - 1;
    let keepOpen = false;
    try {
      const reader = new SegmentReader(file);
      const header = decodeSegmentHeader(Buffer.from(await reader.view(0, SECTOR_BYTES)), path);
      requireName(header, name, path);
      requireLogId(header, path, options.logId);
      if (replay === undefined || before === undefined) replay = new Replay(header, path, { after, keep });
      else replay.checkContinuity(header, path, before);
      const position = await readFrames(reader, { replay, path, salt: header.salt });
      if (isLast) {
        const torn = await findTornWrite(reader, { path, position, header, replay });
        // Validate before repairing, so that a rejected WAL stays untouched.
        const kept = replay.finish(folder);
        if (torn !== undefined) await truncateTornWrite({ file, path, position, found: torn }, options);
        // If the writer was killed before its sync, the last frame may be only in the page cache.
        else await file.sync();
        keepOpen = true;
        return { end: await tailOf({ file, path, position, header, replay }, segments, options), ...kept };
      }
      await requireCleanEnd(reader, { path, position, header, replay });
      before = { path, end: position };
    } finally {
      if (!keepOpen) await file.close();
    }
  }
  invariant(false, "a log has a segment");
}

/** Replays frames, and returns the offset after the last valid one. */
async function readFrames(
  reader: SegmentReader,
  segment: { readonly replay: Replay; readonly path: string; readonly salt: number },
): Promise<number> {
  let position = SECTOR_BYTES;
  for (;;) {
    const read = await reader.frame(position, segment.replay.frameContext(segment.salt));
    if (read.kind !== "frame") return position;
    segment.replay.accept(read.header, read.payload, { path: segment.path, offset: position });
    position = read.end;
  }
}

interface SegmentEnd {
  readonly path: string;
  readonly position: number;
  readonly header: SegmentHeader;
  readonly replay: Replay;
}

/** Only the last segment can have a torn write, because a segment is synced before its successor is created. */
async function requireCleanEnd(reader: SegmentReader, end: SegmentEnd): Promise<void> {
  const read = await reader.frame(end.position, end.replay.frameContext(end.header.salt));
  if (read.kind === "torn" || read.kind === "damaged") throw corrupt(end.path, end.position, read.found);
}

/**
 * Describes the torn write at the end of the WAL, or returns undefined if only zeros follow. At most one write is in
 * flight at a crash, so a valid frame after a torn one means corruption.
 */
async function findTornWrite(reader: SegmentReader, end: SegmentEnd): Promise<string | undefined> {
  const { path, position } = end;
  const read = await reader.frame(position, end.replay.frameContext(end.header.salt));
  if (read.kind === "frame" || read.kind === "damaged") {
    throw corrupt(path, position, read.kind === "damaged" ? read.found : "a frame appeared while reading");
  }
  const rest = await reader.scan(position + (read.kind === "torn" ? SECTOR_BYTES : 0), end.header.salt);
  const found = read.kind === "torn" ? read.found : "the frame's first sector is all zeros";
  if (rest.frame !== undefined) {
    throw corrupt(path, position, `${found}, and another frame follows at offset ${rest.frame}`);
  }
  return read.kind === "blank" && rest.data === undefined ? undefined : found;
}

/** Zeroes everything from the torn frame on, and keeps the file size. */
async function truncateTornWrite(
  end: { readonly file: DiskFile; readonly path: string; readonly position: number; readonly found: string },
  { logger }: WalOptions,
): Promise<void> {
  const { file, path, position, found } = end;
  logger.warn({ path, offset: position, found }, "truncated a torn frame at the end of the WAL");
  const length = await file.size();
  await file.truncate(position);
  await file.truncate(length);
  await file.sync();
}

async function tailOf(
  end: SegmentEnd & { readonly file: DiskFile },
  segments: readonly SegmentName[],
  options: WalOptions,
): Promise<WalTail> {
  const context = end.replay.frameContext(end.header.salt);
  return {
    file: end.file,
    path: end.path,
    header: end.header,
    position: end.position,
    frameNumber: context.number,
    chain: context.chain,
    last: end.replay.last,
    hardState: end.replay.hardState,
    segments,
    isPreallocated: (await end.file.size()) >= options.segmentBytes,
  };
}

/** Verifies that the backend belongs to this WAL. */
function requireLogId(header: SegmentHeader, path: string, expected: bigint | undefined): void {
  if (expected === undefined || expected === header.logId) return;
  throw new WalError(
    "EWALMISMATCH",
    `Cannot read WAL segment ${path}: it belongs to log ${header.logId.toString(16)}, but the backend belongs to log ${expected.toString(16)}`,
  );
}

/** Verifies that a segment's file name matches its header. */
function requireName(header: SegmentHeader, name: SegmentName, path: string): void {
  if (header.sequence === name.sequence && header.previous.index + 1 === name.firstIndex) return;
  const found = `the header is for segment ${header.sequence} from entry ${header.previous.index + 1}`;
  throw corrupt(path, 0, `${found}, expected segment ${name.sequence} from entry ${name.firstIndex}`);
}
