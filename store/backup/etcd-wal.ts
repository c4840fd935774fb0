import { crc32c } from "@node-rs/crc32";
import { errorCode } from "../../base/errors.ts";
import { BinaryReader } from "../proto/binary-reader.ts";
import { damaged } from "./content.ts";
import { ProtoFields } from "./proto-fields.ts";
import type { ReadOnlyFile } from "./read-only-file.ts";

/** Record types (etcd's server/storage/wal). `crc` starts a file and carries over the previous file's CRC. */
export const RECORD_KIND = { metadata: 1, entry: 2, state: 3, crc: 4, snapshot: 5 } as const;

/** Each record's prefix: a 7-byte little-endian length, and one byte with the size of the padding. */
const LENGTH_BYTES = 8;
/** Type, CRC and data. */
const RECORD_FIELDS = 3;
const SECTOR_BYTES = 512;
const READ_BYTES = 1024 * 1024;
/** A record is read into memory at once. etcd advises against requests above 10 MiB. */
const RECORD_BYTES_MAX = 256 * 1024 * 1024;

export interface WalRecord {
  readonly kind: number;
  /** A view of a larger buffer. Copy it to keep it. */
  readonly data: Buffer;
}

/** Reads etcd's WAL segments in order, and verifies the CRC that is chained across them. */
export class EtcdWalReader {
  #crc: number | undefined;
  /** The offset of the last record if a crash tore it. Such a record was never acknowledged. */
  tornAt: number | undefined;

  /**
   * Throws CodedError EDAMAGED with the file and offset. Only the last file may end in a torn record. Only zeros may
   * follow the end; etcd itself would silently drop any data there.
   */
  async *records(file: ReadOnlyFile, { isLast }: { readonly isLast: boolean }): AsyncGenerator<WalRecord> {
    const read = readingAhead(file);
    let at = 0;
    while (at + LENGTH_BYTES <= file.bytes) {
      const head = await read(at, LENGTH_BYTES);
      if (isZero(head)) break;
      const length = head.readUIntLE(0, 6) + head.readUInt8(6) * 2 ** 48;
      const padded = length + (head.readUInt8(7) & 0x07);
      const start = at + LENGTH_BYTES;
      const lengthMax = Math.min(RECORD_BYTES_MAX, file.bytes - start);
      if (padded > lengthMax) {
        throw damaged(
          file.path,
          `the record at byte ${at} has ${padded} bytes, expected ${lengthMax} at most`,
        );
      }
      const bytes = await read(start, padded);
      const record = this.#check(bytes.subarray(0, length));
      if (record === undefined) {
        if (!isLast || !hasZeroSector(bytes, start) || this.#beginsWithRecord(bytes)) {
          throw damaged(file.path, `the record at byte ${at} does not match its CRC`);
        }
        this.tornAt = at;
        return await requireZeros(file, start + padded);
      }
      yield record;
      at = start + padded;
    }
    await requireZeros(file, at);
  }

  /** A corrupt length can reach over later records into the zeros and look torn. The record itself is then intact. */
  #beginsWithRecord(bytes: Buffer): boolean {
    const reader = new BinaryReader(bytes);
    try {
      for (let field = 0; field < RECORD_FIELDS; field += 1) reader.skip(reader.uint32());
    } catch (error) {
      if (errorCode(error) !== "PROTO_MALFORMED") throw error;
      return false;
    }
    return this.#check(bytes.subarray(0, reader.pos)) !== undefined;
  }

  #check(bytes: Buffer): WalRecord | undefined {
    let fields: ProtoFields;
    try {
      fields = new ProtoFields(bytes);
    } catch (error) {
      if (errorCode(error) !== "PROTO_MALFORMED") throw error;
      return undefined;
    }
    const [kind, crc, data] = [fields.number(1), fields.number(2), fields.bytes(3)];
    if (kind < RECORD_KIND.metadata || kind > RECORD_KIND.snapshot || crc >= 2 ** 32) return undefined;
    const expected = kind === RECORD_KIND.crc ? (this.#crc ?? crc) : crc32c(data, this.#crc ?? 0);
    if (crc !== expected) return undefined;
    this.#crc = crc;
    return { kind, data };
  }
}

/** Buffers reads, since records are small and sequential. */
function readingAhead(file: ReadOnlyFile): (position: number, length: number) => Promise<Buffer> {
  let window: Buffer = Buffer.alloc(0);
  let windowAt = 0;
  return async (position, length) => {
    if (position + length > windowAt + window.length) {
      window = await file.read(position, Math.min(Math.max(length, READ_BYTES), file.bytes - position));
      windowAt = position;
    }
    return window.subarray(position - windowAt, position - windowAt + length);
  };
}

async function requireZeros(file: ReadOnlyFile, end: number): Promise<void> {
  for (let at = end; at < file.bytes; at += READ_BYTES) {
    if (isZero(await file.read(at, Math.min(READ_BYTES, file.bytes - at)))) continue;
    throw damaged(file.path, `its records end at byte ${end} and more data follows, expected zeros`);
  }
}

/** Segments are preallocated with zeros, so an all-zero sector indicates a torn write. */
function hasZeroSector(bytes: Buffer, position: number): boolean {
  for (let at = 0; at < bytes.length;) {
    const end = at + SECTOR_BYTES - ((position + at) % SECTOR_BYTES);
    if (isZero(bytes.subarray(at, end))) return true;
    at = end;
  }
  return false;
}

/** Compares the buffer with itself shifted by one byte, because a native comparison is fastest. */
function isZero(bytes: Buffer): boolean {
  return bytes[0] === 0 && bytes.compare(bytes, 1, bytes.length, 0, bytes.length - 1) === 0;
}
