import { crc32c } from "@node-rs/crc32";
import { errorCode } from "../../base/errors.ts";
import { BinaryReader } from "../proto/binary-reader.ts";
import { damaged } from "./damaged.ts";
import { ProtoFields } from "./proto-fields.ts";
import type { ReadOnlyFile } from "./read-only-file.ts";

/** The kinds of records (etcd server/storage/wal). `crc` begins a file, and hands on the CRC of the one before. */
export const RECORD_KIND = { metadata: 1, entry: 2, state: 3, crc: 4, snapshot: 5 } as const;

/** Before each record: its length in 7 bytes, little-endian, and a byte that tells the padding behind it. */
const LENGTH_BYTES = 8;
/** Kind, CRC and data. */
const RECORD_FIELDS = 3;
const SECTOR_BYTES = 512;
const READ_BYTES = 1024 * 1024;
/** A record is read whole. etcd advises against requests above 10 MiB. */
const RECORD_BYTES_MAX = 256 * 1024 * 1024;

export interface WalRecord {
  readonly kind: number;
  /** A view of a larger buffer. Who keeps it copies it. */
  readonly data: Buffer;
}

/** Reads the files of etcd's write-ahead log, one after the other, and checks the CRC that runs through all of them. */
export class EtcdWalReader {
  #crc: number | undefined;
  /** Where the last record begins, if a crash has torn it. It was never acknowledged. */
  tornAt: number | undefined;

  /**
   * Throws CodedError EDAMAGED, naming file and offset. Only the last file may end in a torn record, and only zeros may follow the
   * end: etcd itself would drop what is behind it without a word.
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

  /** A length that damage has raised reaches over later records into the zeros. The record itself is then whole. */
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

/** Records are small, and are read in order. */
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

/** The file is filled with zeros beforehand. A sector that a crash kept from the disk still has them. */
function hasZeroSector(bytes: Buffer, position: number): boolean {
  for (let at = 0; at < bytes.length; ) {
    const end = at + SECTOR_BYTES - ((position + at) % SECTOR_BYTES);
    if (isZero(bytes.subarray(at, end))) return true;
    at = end;
  }
  return false;
}

/** Each byte equals its neighbour, which a native comparison tells fastest. */
function isZero(bytes: Buffer): boolean {
  return bytes[0] === 0 && bytes.compare(bytes, 1, bytes.length, 0, bytes.length - 1) === 0;
}
