// The record batch of Kafka's message format 2, without compression.
import { crc32c } from "@node-rs/crc32";
import { hold } from "../../../support/simulation/violation.ts";
import type { Cursor } from "./fields.ts";
import { int8, int16, int32, int64, PLAIN, readVarint, take, writeVarint } from "./fields.ts";

export interface LogRecord {
  /** From the base offset of its batch. */
  readonly delta: number;
  readonly key: Buffer | undefined;
  /** Undefined: a tombstone. */
  readonly value: Buffer | undefined;
}

export interface Identity {
  readonly producerId: number;
  readonly epoch: number;
}

export interface RecordBatch extends Identity {
  readonly firstSequence: number;
  /** Compaction does not change it. */
  readonly lastDelta: number;
  readonly isTransactional: boolean;
  /** Its one record ends a transaction. */
  readonly isControl: boolean;
  readonly records: readonly LogRecord[];
}

const TRANSACTIONAL = 0x10;
const CONTROL = 0x20;
const COMPRESSION = 0x07;
const AT = { length: 8, crc: 17, attributes: 21, lastDelta: 23, producerId: 43 };

export function readBatch(bytes: Buffer): RecordBatch {
  const attributes = bytes.readInt16BE(AT.attributes);
  const isSound =
    bytes.readInt32BE(AT.length) === bytes.length - AT.length - 4 &&
    bytes.readUInt32BE(AT.crc) === crc32c(bytes.subarray(AT.attributes)) &&
    (attributes & (COMPRESSION | CONTROL)) === 0;
  hold("a batch is well formed", isSound, () => bytes.toString("hex"));
  const from = { ...PLAIN, bytes, at: AT.producerId };
  return {
    producerId: int64.read(from),
    epoch: int16.read(from),
    firstSequence: int32.read(from),
    lastDelta: bytes.readInt32BE(AT.lastDelta),
    isTransactional: (attributes & TRANSACTIONAL) !== 0,
    isControl: false,
    records: Array.from({ length: int32.read(from) }, () => readRecord(from)),
  };
}

export function writeBatch(batch: RecordBatch, baseOffset: number): Buffer {
  const to: number[] = [];
  const header = [
    [int64, baseOffset],
    [int32, 0], // length
    [int32, 0], // epoch of the leader
    [int8, 2], // format
    [int32, 0], // checksum
    [int16, (batch.isTransactional ? TRANSACTIONAL : 0) | (batch.isControl ? CONTROL : 0)],
    [int32, batch.lastDelta],
    [int64, 0], // first time
    [int64, 0], // last time
    [int64, batch.producerId],
    [int16, batch.epoch],
    [int32, batch.firstSequence],
    [int32, batch.records.length],
  ] as const;
  for (const [field, value] of header) field.write(to, value, PLAIN);
  for (const record of batch.records) writeSized(to, recordBytes(record));
  const bytes = Buffer.from(to);
  bytes.writeInt32BE(bytes.length - AT.length - 4, AT.length);
  bytes.writeUInt32BE(crc32c(bytes.subarray(AT.attributes)), AT.crc);
  return bytes;
}

export function markerOf({ producerId, epoch }: Identity, isCommit: boolean): RecordBatch {
  const records = [{ delta: 0, key: Buffer.from([0, 0, 0, Number(isCommit)]), value: Buffer.alloc(6) }];
  return {
    producerId,
    epoch,
    firstSequence: -1,
    lastDelta: 0,
    isTransactional: true,
    isControl: true,
    records,
  };
}

function readRecord(batch: Cursor): LogRecord {
  const from = { ...PLAIN, bytes: take(batch, readVarint(batch) / 2), at: 1 };
  readVarint(from); // time
  return { delta: readVarint(from) / 2, key: readSized(from), value: readSized(from) };
}

function recordBytes({ delta, key, value }: LogRecord): readonly number[] {
  const to = [0, 0]; // attributes and time
  writeVarint(to, 2 * delta);
  writeSized(to, key);
  writeSized(to, value);
  to.push(0); // headers
  return to;
}

/** Lengths are zigzag numbers, so 1 stands for -1. */
function readSized(from: Cursor): Buffer | undefined {
  const length = readVarint(from);
  return length === 1 ? undefined : take(from, length / 2);
}

function writeSized(to: number[], bytes: Buffer | readonly number[] | undefined): void {
  writeVarint(to, bytes === undefined ? 1 : 2 * bytes.length);
  for (const byte of bytes ?? []) to.push(byte);
}
