import { join } from "node:path";
import { errorCode } from "../../../../base/errors.ts";
import type { Disk } from "../../../../base/fs/disk.ts";
import { frameAt, messagesOf, nextFrameFrom, type StoredMessage, seedOf, untornBytes } from "./frame.ts";

const NAME = /^(\d{16})-([0-9a-z]+)\.seg$/;
const READ_BYTES = 256 * 1024;
/** No frame is longer: it has one message more than a full one. */
const FRAME_BYTES_MAX = 1280 * 1024;

/** One file of a buffer. A position counts all bytes that the buffer has ever taken. */
export interface Segment {
  readonly name: string;
  /** Of the run that wrote it. A position that a crash has freed is used again, but never under the same id. */
  readonly id: string;
  /** The position of its first byte. */
  readonly base: number;
  /** The position behind its last synced byte. */
  end: number;
}

export interface BufferPlace {
  readonly disk: Disk;
  readonly folder: string;
}

/** What is at a position, up to the position `to`. */
export type Reading =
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

/** Oldest first. Cuts a torn end. What it returns is durable. `syncedTo` is a position that is known to have been synced. */
export async function recoverSegments(place: BufferPlace, syncedTo: number): Promise<Segment[]> {
  const { disk, folder } = place;
  const segments = (await disk.list(folder)).flatMap((name) => {
    const [, base, id] = NAME.exec(name) ?? [];
    return id === undefined ? [] : [newSegment({ id, base: Number(base) })];
  });
  segments.forEach((segment, index) => {
    segment.end = segments[index + 1]?.base ?? segment.base;
  });
  const newest = segments.at(-1);
  if (newest !== undefined)
    newest.end += await cutTornEnd(place, newest, Math.max(0, syncedTo - newest.base));
  // The next segment begins where an empty one does.
  for (const { name, base, end } of segments) if (end === base) await disk.remove(join(folder, name));
  await disk.syncFolder(folder);
  return segments.filter(({ base, end }) => end > base);
}

/** Reads the next frames. `from` is the position of a frame, or of damage. */
export async function readSegment(place: BufferPlace, segment: Segment, from: number): Promise<Reading> {
  const { id, base, end } = segment;
  const offset = from - base;
  const seed = seedOf(segment.name);
  const read = async (bytesMax: number) => {
    const bytes = await readPart(place, segment, { offset, length: Math.min(bytesMax, end - from) });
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
async function cutTornEnd(
  { disk, folder }: BufferPlace,
  segment: Segment,
  syncedBytes: number,
): Promise<number> {
  const file = await disk.open(join(folder, segment.name), { create: false });
  try {
    const bytes = Buffer.allocUnsafe(await file.size());
    const size = await file.read(bytes, 0);
    const length = untornBytes(
      { bytes: bytes.subarray(0, size), offset: 0, seed: seedOf(segment.name) },
      syncedBytes,
    );
    if (length < size) await file.truncate(length);
    // A process that was killed may have left its last write in the page cache.
    await file.sync();
    return length;
  } finally {
    await file.close();
  }
}

/** A file that somebody has removed has no bytes. */
async function readPart(
  { disk, folder }: BufferPlace,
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
