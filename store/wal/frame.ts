import { crc32c } from "@node-rs/crc32";
import type { Entry, EntryKind, HardState } from "../raft/types.ts";
import {
  countZeroSectors,
  readSafeUint64,
  roundUpToSector,
  SECTOR_BYTES,
  writeSafeUint64,
} from "./format.ts";

/** The content of one frame, made durable by one write and one `fdatasync`. */
export interface WalBatch {
  readonly hardState: HardState;
  /** Contiguous, and possibly empty. */
  readonly entries: readonly Entry[];
}

/** A frame's first 64 bytes (logagent/state/README.md). */
export interface FrameHeader {
  /** CRC32C of the header, including `payloadCrc`. It seeds the next frame's payload CRC, which chains the frames. */
  readonly chain: number;
  /** Sequence number, continuous across segments. */
  readonly number: number;
  readonly payloadBytes: number;
  readonly payloadCrc: number;
  readonly entryCount: number;
  /** All-zero sectors in the frame as written. Finding more than this indicates a torn write. */
  readonly zeroSectors: number;
  readonly hardState: HardState;
}

/** What a frame depends on from its position in the log: its sequence number and its CRC seeds. */
export interface FrameContext {
  readonly number: number;
  readonly chain: number;
  readonly salt: number;
}

export const FRAME_HEADER_BYTES = 64;
const ENTRY_HEADER_BYTES = 24;
const MAGIC = 0x6d617266;
const KINDS: readonly EntryKind[] = ["normal", "confChange"];
/** A larger scratch buffer is released instead of being reused. */
const KEPT_SCRATCH_BYTES = 4 * 1024 * 1024;

/** Encodes batches into a reused buffer. A frame's bytes are valid until the next `encode`. */
export class FrameEncoder {
  #scratch = Buffer.alloc(0);

  encode(batch: WalBatch, context: FrameContext): { readonly bytes: Buffer; readonly chain: number } {
    const payloadBytes = batch.entries.reduce(
      (sum, entry) => sum + ENTRY_HEADER_BYTES + entry.data.length,
      0,
    );
    const frameBytes = FRAME_HEADER_BYTES + payloadBytes;
    const bytes = this.#take(roundUpToSector(frameBytes));
    let at = FRAME_HEADER_BYTES;
    for (const entry of batch.entries) at = writeEntry(bytes, entry, at);
    bytes.fill(0, frameBytes);
    writeHeader(bytes, batch, { context, payloadBytes });
    return { bytes, chain: bytes.readUInt32LE(4) };
  }

  #take(length: number): Buffer {
    if (this.#scratch.length > KEPT_SCRATCH_BYTES) this.#scratch = Buffer.alloc(0);
    if (this.#scratch.length < length) {
      this.#scratch = Buffer.allocUnsafeSlow(Math.max(length, 2 * this.#scratch.length));
    }
    return this.#scratch.subarray(0, length);
  }
}

/** Returns undefined if the magic or the CRC is wrong for this segment's `salt`. */
export function decodeFrameHeader(sector: Buffer, salt: number): FrameHeader | undefined {
  if (sector.length < FRAME_HEADER_BYTES || sector.readUInt32LE(0) !== MAGIC) return undefined;
  const chain = sector.readUInt32LE(4);
  if (headerCrc(sector, salt) !== chain) return undefined;
  return {
    chain,
    number: readSafeUint64(sector, 8),
    payloadBytes: sector.readUInt32LE(16),
    payloadCrc: sector.readUInt32LE(20),
    entryCount: sector.readUInt32LE(24),
    zeroSectors: sector.readUInt32LE(28),
    hardState: {
      term: readSafeUint64(sector, 32),
      vote: sector.readBigUInt64LE(40),
      commit: readSafeUint64(sector, 48),
    },
  };
}

/** Decodes a CRC-checked payload into views of it. Returns undefined unless it has exactly `entryCount` entries. */
export function decodeEntries(payload: Buffer, entryCount: number): Entry[] | undefined {
  const entries: Entry[] = [];
  let at = 0;
  while (entries.length < entryCount && at + ENTRY_HEADER_BYTES <= payload.length) {
    const end = at + ENTRY_HEADER_BYTES + payload.readUInt32LE(at);
    const kind = KINDS[payload.readUInt32LE(at + 4)];
    const term = readSafeUint64(payload, at + 8);
    if (kind === undefined || !Number.isSafeInteger(term)) return undefined;
    const data = payload.subarray(at + ENTRY_HEADER_BYTES, end);
    entries.push({ term, index: readSafeUint64(payload, at + 16), kind, data });
    at = end;
  }
  return entries.length === entryCount && at === payload.length ? entries : undefined;
}

/** `chain` is the previous frame's header CRC. */
export function payloadCrc(payload: Uint8Array, chain: number): number {
  return crc32c(payload, chain);
}

/** The size of a frame on disk. */
export function paddedFrameBytes(payloadBytes: number): number {
  return roundUpToSector(FRAME_HEADER_BYTES + payloadBytes);
}

/** Whether `sector` starts with a valid frame header of this segment. */
export function startsFrame(sector: Buffer, salt: number): boolean {
  return sector.length === SECTOR_BYTES && decodeFrameHeader(sector, salt) !== undefined;
}

function writeEntry(target: Buffer, entry: Entry, at: number): number {
  target.writeUInt32LE(entry.data.length, at);
  target.writeUInt32LE(KINDS.indexOf(entry.kind), at + 4);
  writeSafeUint64(target, entry.term, at + 8);
  writeSafeUint64(target, entry.index, at + 16);
  target.set(entry.data, at + ENTRY_HEADER_BYTES);
  return at + ENTRY_HEADER_BYTES + entry.data.length;
}

function writeHeader(
  bytes: Buffer,
  batch: WalBatch,
  frame: { readonly context: FrameContext; readonly payloadBytes: number },
): void {
  const payload = bytes.subarray(FRAME_HEADER_BYTES, FRAME_HEADER_BYTES + frame.payloadBytes);
  bytes.fill(0, 0, FRAME_HEADER_BYTES);
  bytes.writeUInt32LE(MAGIC, 0);
  writeSafeUint64(bytes, frame.context.number, 8);
  bytes.writeUInt32LE(frame.payloadBytes, 16);
  bytes.writeUInt32LE(payloadCrc(payload, frame.context.chain), 20);
  bytes.writeUInt32LE(batch.entries.length, 24);
  bytes.writeUInt32LE(countZeroSectors(bytes), 28);
  writeSafeUint64(bytes, batch.hardState.term, 32);
  bytes.writeBigUInt64LE(batch.hardState.vote, 40);
  writeSafeUint64(bytes, batch.hardState.commit, 48);
  bytes.writeUInt32LE(headerCrc(bytes, frame.context.salt), 4);
}

function headerCrc(sector: Buffer, salt: number): number {
  return crc32c(sector.subarray(8, FRAME_HEADER_BYTES), salt);
}
