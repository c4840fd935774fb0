// The checksums of a copy in the disk buffer. They have a file of their own, so the copy keeps its stream's offsets, and 0.4.0
// can read it. Slot N of that file describes block N of the copy. See logagent/state/README.md.
//
// A slot is written only after its bytes are synced, and has a checksum itself. So neither a crash nor a damaged slot makes
// intact bytes look damaged. Bytes without a valid slot are unverified, and are shipped.

import { closeSync, openSync } from "node:fs";
import { crc32 } from "node:zlib";
import type { ByteRange } from "../../../../base/byte-ranges.ts";
import { ignoreMissing } from "../../../../base/errors.ts";
import type { DiskFile } from "../../../../base/fs/disk.ts";
import { bytesAt } from "../../../files/probe.ts";

/** A page, which is what a disk or a file system usually damages. */
export const BLOCK_BYTES = 4096;
const SLOT_BYTES = 12;
const BLOCKS_PER_READ = 256;

/** The CRC-32 of the first `length` bytes of a block. */
interface Slot {
  readonly length: number;
  readonly crc: number;
}

const EMPTY_SLOT: Slot = { length: 0, crc: 0 };

/** An open copy, and the path of its checksums. */
export interface ChecksummedFile {
  readonly fd: number;
  readonly checksumsPath: string;
}

/** Adds the checksums that a range of a synced copy lacks at its end. Throws disk errors. */
export async function extendChecksums(
  { copy, checksums }: Readonly<Record<"copy" | "checksums", DiskFile>>,
  [from, to]: ByteRange,
): Promise<void> {
  const lastBlock = Math.floor((await checksums.size()) / SLOT_BYTES) - 1;
  for (let first = Math.max(lastBlock, blockAt(from)); first * BLOCK_BYTES < to; first += BLOCKS_PER_READ) {
    const buffer = Buffer.allocUnsafe(Math.min(BLOCKS_PER_READ * BLOCK_BYTES, to - first * BLOCK_BYTES));
    const bytes = buffer.subarray(0, await copy.read(buffer, first * BLOCK_BYTES));
    const slots = Buffer.alloc(Math.ceil(bytes.length / BLOCK_BYTES) * SLOT_BYTES);
    if (first === lastBlock) await checksums.read(slots, first * SLOT_BYTES);
    for (let index = 0; index * BLOCK_BYTES < bytes.length; index += 1) {
      const slot = slots.subarray(index * SLOT_BYTES);
      // Continuing the old checksum keeps damage to the old bytes visible.
      const { length, crc } = decodeSlot(slot, first + index);
      const added = bytes.subarray(index * BLOCK_BYTES + length, (index + 1) * BLOCK_BYTES);
      encodeSlot(slot, first + index, { length: length + added.length, crc: crc32(added, crc) });
    }
    await checksums.write([slots], first * SLOT_BYTES);
  }
}

/** The first block in a range that fails its checksum. Throws disk errors. */
export function findDamagedBlock(file: ChecksummedFile, range: ByteRange): ByteRange | undefined {
  const slots = readSlots(file, range);
  if (slots.length === 0) return undefined;
  const base = blockAt(range[0]) * BLOCK_BYTES;
  const bytes = bytesAt(file.fd, base, slots.length * BLOCK_BYTES);
  for (const [index, { length, crc }] of slots.entries()) {
    const at = index * BLOCK_BYTES;
    let block = bytes.subarray(at, at + length);
    // A short read means a truncated copy or an unreadable page. For the latter, this read throws.
    if (block.length < length) block = bytesAt(file.fd, base + at, length);
    if (crc32(block) !== crc) return [base + at, base + at + BLOCK_BYTES];
  }
  return undefined;
}

/** Whether the byte before `end` has a checksum. Throws disk errors. */
export function hasChecksumBefore(file: ChecksummedFile, end: number): boolean {
  const [slot = EMPTY_SLOT] = readSlots(file, [Math.max(0, end - 1), end]);
  return end > 0 && slot.length > (end - 1) % BLOCK_BYTES;
}

function readSlots({ checksumsPath }: ChecksummedFile, [from, to]: ByteRange): readonly Slot[] {
  if (from >= to) return [];
  const first = blockAt(from);
  let fd: number | undefined;
  try {
    fd = openSync(checksumsPath, "r");
    const wanted = (blockAt(to - 1) + 1 - first) * SLOT_BYTES;
    const bytes = bytesAt(fd, first * SLOT_BYTES, wanted);
    // This throws if an unreadable page has ended the read early.
    if (bytes.length < wanted) bytesAt(fd, first * SLOT_BYTES + bytes.length, 1);
    return Array.from({ length: Math.floor(bytes.length / SLOT_BYTES) }, (_, index) =>
      decodeSlot(bytes.subarray(index * SLOT_BYTES), first + index),
    );
  } catch (error) {
    ignoreMissing(error);
    return [];
  } finally {
    if (fd !== undefined) closeSync(fd);
  }
}

function blockAt(offset: number): number {
  return Math.floor(offset / BLOCK_BYTES);
}

function encodeSlot(slot: Buffer, block: number, { length, crc }: Slot): void {
  slot.writeUInt32LE(length, 0);
  slot.writeUInt32LE(crc, 4);
  slot.writeUInt32LE(crcOfSlot(slot, block), 8);
}

function decodeSlot(slot: Buffer, block: number): Slot {
  const length = slot.readUInt32LE(0);
  const isValid = length <= BLOCK_BYTES && slot.readUInt32LE(8) === crcOfSlot(slot, block);
  return isValid ? { length, crc: slot.readUInt32LE(4) } : EMPTY_SLOT;
}

function crcOfSlot(slot: Buffer, block: number): number {
  return crc32(slot.subarray(0, 8), block >>> 0);
}
