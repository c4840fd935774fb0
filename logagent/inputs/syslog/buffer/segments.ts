import { join } from "node:path";
import { errorCode } from "../../../../base/errors.ts";
import type { Disk, DiskFile } from "../../../../base/fs/disk.ts";
import {
  type FrameBatch,
  frameAt,
  messagesOf,
  nextFrameFrom,
  recoverableBytes,
  type StoredMessage,
  seedOf,
} from "./frame.ts";

/** `<base>-<id>.seg` */
export const SEGMENT_NAME = /^(\d{16})-([0-9a-z]+)\.seg$/;
const READ_BYTES = 256 * 1024;
/** An upper bound: a full frame plus one message of the maximum size. */
const FRAME_BYTES_MAX = 1280 * 1024;

/** One file of a buffer. A position is a byte offset in the sequence of all segments ever written. */
export interface Segment {
  readonly name: string;
  /** Identifies the run that wrote it. Positions may be reused after a crash, but never with the same ID. */
  readonly id: string;
  /** The position of its first byte. */
  readonly base: number;
  /** The position after its last synced byte. */
  end: number;
}

export interface BufferLocation {
  readonly disk: Disk;
  readonly folder: string;
}

/** The messages or the corrupt range at a position, ending at position `to`. */
export type ReadResult =
  | {
      readonly kind: "messages";
      readonly id: string;
      readonly messages: readonly StoredMessage[];
      readonly to: number;
    }
  | { readonly kind: "damaged"; readonly id: string; readonly to: number };

function newSegment({ id, base }: Pick<Segment, "id" | "base">): Segment {
  return { name: `${String(base).padStart(16, "0")}-${id}.seg`, id, base, end: base };
}

/** Returns the durable segments, oldest first, after truncating a torn tail. `syncedTo` is known to be synced. */
export async function recoverSegments(location: BufferLocation, syncedTo: number): Promise<Segment[]> {
  const { disk, folder } = location;
  const segments = (await disk.list(folder)).flatMap((name) => {
    const [, base, id] = SEGMENT_NAME.exec(name) ?? [];
    return id === undefined ? [] : [newSegment({ id, base: Number(base) })];
  });
  segments.forEach((segment, index) => {
    segment.end = segments[index + 1]?.base ?? segment.base;
  });
  const newest = segments.at(-1);
  if (newest !== undefined)
    newest.end += await truncateTornTail(location, newest, Math.max(0, syncedTo - newest.base));
  // Delete empty segments, because the next segment would have the same base.
  for (const { name, base, end } of segments) if (end === base) await disk.remove(join(folder, name));
  await disk.syncFolder(folder);
  return segments.filter(({ base, end }) => end > base);
}

/** Reads the next frames. `from` is the start of a frame or of a corrupt range. */
export async function readSegment(
  location: BufferLocation,
  segment: Segment,
  from: number,
): Promise<ReadResult> {
  const { id, base, end } = segment;
  const offset = from - base;
  const seed = seedOf(segment.name);
  const read = async (bytesMax: number) => {
    const bytes = await readPart(location, segment, { offset, length: Math.min(bytesMax, end - from) });
    return { bytes, offset, seed };
  };
  let part = await read(READ_BYTES);
  if (frameAt(part, offset) === undefined) part = await read(2 * FRAME_BYTES_MAX);
  const frames: StoredMessage[][] = [];
  let at = offset;
  for (let frame = frameAt(part, at); frame !== undefined; frame = frameAt(part, at)) {
    frames.push(messagesOf({ ...part, base }, at));
    at = frame.end;
  }
  if (at > offset) return { kind: "messages", id, messages: frames.flat(), to: base + at };
  const next = nextFrameFrom(part, offset);
  if (next !== undefined) return { kind: "damaged", id, to: base + next };
  const isAll = part.bytes.length < 2 * FRAME_BYTES_MAX;
  return { kind: "damaged", id, to: isAll ? end : from + FRAME_BYTES_MAX };
}

/** Returns the length of the segment. */
async function truncateTornTail(
  { disk, folder }: BufferLocation,
  segment: Segment,
  syncedBytes: number,
): Promise<number> {
  const file = await disk.open(join(folder, segment.name), { create: false });
  try {
    const bytes = Buffer.allocUnsafe(await file.size());
    const size = await file.read(bytes, 0);
    const length = recoverableBytes(
      { bytes: bytes.subarray(0, size), offset: 0, seed: seedOf(segment.name) },
      syncedBytes,
    );
    if (length < size) await file.truncate(length);
    // A killed process may have left its last write only in the page cache.
    await file.sync();
    return length;
  } finally {
    await file.close();
  }
}

/** A deleted file reads as empty. */
async function readPart(
  { disk, folder }: BufferLocation,
  { name }: Segment,
  { offset, length }: { readonly offset: number; readonly length: number },
): Promise<Buffer> {
  const file = await disk.open(join(folder, name), { create: false }).catch((error: unknown) => {
    if (errorCode(error) !== "ENOENT") throw error;
  });
  if (file === undefined) return Buffer.alloc(0);
  try {
    const bytes = Buffer.allocUnsafe(length);
    return bytes.subarray(0, await file.read(bytes, offset));
  } finally {
    await file.close();
  }
}

/** Appends to the newest segment, one write at a time. It never appends to a segment of a previous run. */
export class SegmentWriter {
  readonly #location: BufferLocation;
  #id: string;
  #shouldRoll = false;
  #open: { readonly segment: Segment; readonly file: DiskFile } | undefined;

  constructor(location: BufferLocation, id: string) {
    this.#location = location;
    this.#id = id;
  }

  /** The active segment. */
  get segment(): Segment | undefined {
    return this.#open?.segment;
  }

  /** Makes the next write start a new segment. */
  roll(): void {
    this.#shouldRoll = true;
  }

  /** Makes the next write start a new segment with this ID. */
  changeId(id: string): void {
    this.#id = id;
    this.roll();
  }

  /**
   * Writes and syncs the batch at position `at`, and returns its segment. After a failed write or sync, the file's
   * contents beyond `at` are undefined. So a sync is never retried: the next call rewrites the whole batch to a new
   * segment.
   */
  async write(
    batch: FrameBatch,
    { at, segmentBytes }: { readonly at: number; readonly segmentBytes: number },
  ): Promise<Segment> {
    const shouldRoll = this.#shouldRoll || at - (this.segment?.base ?? at) >= segmentBytes;
    this.#shouldRoll = false;
    if (shouldRoll) await this.close();
    this.#open ??= await this.#create(at);
    const { segment, file } = this.#open;
    const offset = at - segment.base;
    try {
      await file.write([batch.seal({ offset, seed: seedOf(segment.name) })], offset);
      await file.sync();
      return segment;
    } catch (error) {
      // Best effort, only to free the space. Readers end a segment where the next one starts.
      await file.truncate(offset).catch(() => undefined);
      await this.close();
      throw error;
    }
  }

  /** Closes the active segment. Never rejects, because its data is already synced. */
  async close(): Promise<void> {
    const file = this.#open?.file;
    this.#open = undefined;
    await file?.close().catch(() => undefined);
  }

  async #create(base: number): Promise<{ readonly segment: Segment; readonly file: DiskFile }> {
    const { disk, folder } = this.#location;
    const segment = newSegment({ id: this.#id, base });
    // The folder may have been deleted while the agent runs.
    await disk.makeFolder(folder);
    const file = await disk.open(join(folder, segment.name), { create: true });
    try {
      await disk.syncFolder(folder);
      return { segment, file };
    } catch (error) {
      await file.close();
      throw error;
    }
  }
}
