import { crc32c } from "@node-rs/crc32";
import type { Disk, DiskFile } from "../../base/fs/disk.ts";
import type { Random } from "../../base/random.ts";
import type { EntryId, HardState } from "../raft/types.ts";
import {
  corrupt,
  hex32,
  hex64,
  readSafeUint64,
  SECTOR_BYTES,
  WAL_VERSION,
  WalError,
  writeSafeUint64,
} from "./format.ts";

/** The first sector of a segment: the WAL's identity and the link to the previous segment (logagent/state/README.md). */
export interface SegmentHeader {
  /** The segment's sequence number, from 0. */
  readonly sequence: number;
  readonly clusterId: bigint;
  readonly memberId: bigint;
  /** The number of the segment's first frame. */
  readonly firstFrame: number;
  /** The header CRC of the previous segment's last frame, or 0 at the start of the log. */
  readonly chain: number;
  /** Random seed for the frame header CRCs, so that user data can't be mistaken for a frame. */
  readonly salt: number;
  /** The last entry before this segment. */
  readonly previous: EntryId;
  /** The hard state at the end of the previous segment, so that it survives that segment's removal. */
  readonly hardState: HardState;
  /** A random id that ties a backend to this WAL. 0 if an older release created the WAL. */
  readonly logId: bigint;
}

const MAGIC = Buffer.from("logstwal", "latin1");
const CRC_AT = 92;
const LOG_ID_AT = 96;
const LOG_ID_CRC_AT = 104;

function encodeSegmentHeader(header: SegmentHeader): Buffer {
  const bytes = Buffer.alloc(SECTOR_BYTES);
  MAGIC.copy(bytes, 0);
  bytes.writeUInt32LE(WAL_VERSION, 8);
  bytes.writeUInt32LE(header.salt, 12);
  writeSafeUint64(bytes, header.sequence, 16);
  bytes.writeBigUInt64LE(header.clusterId, 24);
  bytes.writeBigUInt64LE(header.memberId, 32);
  writeSafeUint64(bytes, header.firstFrame, 40);
  writeSafeUint64(bytes, header.previous.index, 48);
  writeSafeUint64(bytes, header.previous.term, 56);
  writeSafeUint64(bytes, header.hardState.term, 64);
  bytes.writeBigUInt64LE(header.hardState.vote, 72);
  writeSafeUint64(bytes, header.hardState.commit, 80);
  bytes.writeUInt32LE(header.chain, 88);
  bytes.writeUInt32LE(crc32c(bytes.subarray(0, CRC_AT)), CRC_AT);
  bytes.writeBigUInt64LE(header.logId, LOG_ID_AT);
  bytes.writeUInt32LE(crc32c(bytes.subarray(LOG_ID_AT, LOG_ID_CRC_AT)), LOG_ID_CRC_AT);
  return bytes;
}

/**
 * Throws WalError EWALVERSION for a newer format, and EWALCORRUPT for any other invalid header. A header can't be torn,
 * because it is synced before the file is renamed into place.
 */
export function decodeSegmentHeader(bytes: Buffer, path: string): SegmentHeader {
  if (bytes.length < SECTOR_BYTES) {
    throw corrupt(path, 0, `the file ends after ${bytes.length} bytes, expected a header of ${SECTOR_BYTES}`);
  }
  if (!bytes.subarray(0, MAGIC.length).equals(MAGIC)) {
    throw corrupt(
      path,
      0,
      `the magic number is ${bytes.toString("hex", 0, 8)}, expected ${MAGIC.toString("hex")}`,
    );
  }
  requireKnownVersion(bytes.readUInt32LE(8), path);
  requireCrc(bytes.subarray(0, CRC_AT), bytes.readUInt32LE(CRC_AT), path);
  const numberAt = (at: number): number => {
    const number = readSafeUint64(bytes, at);
    if (Number.isSafeInteger(number)) return number;
    throw corrupt(path, at, `the header has the number ${number}, expected less than 2^53`);
  };
  return {
    salt: bytes.readUInt32LE(12),
    sequence: numberAt(16),
    clusterId: bytes.readBigUInt64LE(24),
    memberId: bytes.readBigUInt64LE(32),
    firstFrame: numberAt(40),
    previous: { index: numberAt(48), term: numberAt(56) },
    hardState: {
      term: numberAt(64),
      vote: bytes.readBigUInt64LE(72),
      commit: numberAt(80),
    },
    chain: bytes.readUInt32LE(88),
    logId: decodeLogId(bytes, path),
  };
}

/** Older releases left the id and its CRC as zeros. */
function decodeLogId(bytes: Buffer, path: string): bigint {
  const id = bytes.readBigUInt64LE(LOG_ID_AT);
  const crc = bytes.readUInt32LE(LOG_ID_CRC_AT);
  if (id !== 0n || crc !== 0) requireCrc(bytes.subarray(LOG_ID_AT, LOG_ID_CRC_AT), crc, path);
  return id;
}

function requireCrc(covered: Buffer, expected: number, path: string): void {
  const actual = crc32c(covered);
  if (actual === expected) return;
  throw corrupt(path, 0, `the header's CRC32C is ${hex32(actual)}, expected ${hex32(expected)}`);
}

function requireKnownVersion(version: number, path: string): void {
  if (version === WAL_VERSION) return;
  if (version > WAL_VERSION) {
    throw new WalError(
      "EWALVERSION",
      `Cannot read WAL segment ${path}: format version ${version}, expected ${WAL_VERSION} or less`,
    );
  }
  throw corrupt(path, 8, `the format version is ${version}, expected ${WAL_VERSION}`);
}

/** A segment's file name. Both numbers are written as 16 hex digits, so names sort in log order. */
export interface SegmentName {
  readonly sequence: number;
  readonly firstIndex: number;
}

/** The temporary name of the segment that is being preallocated. */
export const NEXT_SEGMENT = "next.tmp";

export function formatSegmentName(name: SegmentName): string {
  return `${hex64(name.sequence)}-${hex64(name.firstIndex)}.wal`;
}

/** Returns undefined if `name` isn't a segment name. */
export function parseSegmentName(name: string): SegmentName | undefined {
  const match = /^([0-9a-f]{16})-([0-9a-f]{16})\.wal$/.exec(name);
  if (match === null) return undefined;
  return {
    sequence: Number.parseInt(match[1] ?? "", 16),
    firstIndex: Number.parseInt(match[2] ?? "", 16),
  };
}

/** An open file at the temporary path `from`, to become the segment `path` in `folder`. */
export interface NewSegment {
  readonly file: DiskFile;
  readonly from: string;
  readonly path: string;
  readonly folder: string;
}

/**
 * Durably writes a segment's header and renames the file into place. The rename comes last, so a segment never has a
 * torn header.
 */
export async function publishSegment(disk: Disk, segment: NewSegment, header: SegmentHeader): Promise<void> {
  await segment.file.write([encodeSegmentHeader(header)], 0);
  await segment.file.sync();
  await disk.rename(segment.from, segment.path);
  await disk.syncFolder(segment.folder);
}

export function newSalt(random: Random): number {
  return Math.floor(random.next() * 2 ** 32);
}
