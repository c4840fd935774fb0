import { join } from "node:path";
import { errorCode } from "../../../../base/errors.ts";
import type { Disk } from "../../../../base/fs/disk.ts";
import { frameAt, messagesOf, nextFrameFrom, recoverableBytes, type StoredMessage, seedOf } from "./frame.ts";

const NAME = /^(\d{16})-([0-9a-z]+)\.seg$/;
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

export function newSegment({ id, base }: Pick<Segment, "id" | "base">): Segment {
  return { name: `${String(base).padStart(16, "0")}-${id}.seg`, id, base, end: base };
}

/** Returns the durable segments, oldest first, after truncating a torn tail. `syncedTo` is known to be synced. */
export async function recoverSegments(location: BufferLocation, syncedTo: number): Promise<Segment[]> {
  const { disk, folder } = location;
  const segments = (await disk.list(folder)).flatMap((name) => {
    const [, base, id] = NAME.exec(name) ?? [];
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
